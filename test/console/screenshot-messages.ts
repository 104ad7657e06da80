// Makes the README's picture: a topic's messages in Avro, decoded by a real broker, with one of them opened.
//
//   node test/console/screenshot-messages.ts docs/console-messages.png
//
// `pngquant --force --ext .png docs/console-messages.png` then makes the file smaller.

import { startBroker } from './broker.ts'
import { createOrders } from './orders.ts'
import { launchChromium, Visitor } from './visitor.ts'

const path = process.argv[2]
if (path === undefined) throw new Error('usage: node test/console/screenshot-messages.ts FILE.png')
const broker = await startBroker()
try {
  await createOrders(broker, 'orders', 12_480)
  const browser = await launchChromium()
  const visitor = await Visitor.arrive(browser, broker.url)
  await visitor.logIn('admin', '/topics/orders/messages')
  await visitor.sees(/"status":"PAID"/)
  await visitor.sees(/^50 messages/)
  await visitor.page.getByRole('table', { name: 'Messages' }).getByRole('link').first().click()
  await visitor.sees(/^Avro/)
  await visitor.page.screenshot({ path })
  await browser.close()
} finally {
  await broker.stop()
}
