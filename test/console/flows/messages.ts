// Browsing, searching, tailing, sending, exporting and importing the messages of a topic.

import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import type { Flow } from '../flow.ts'

const ORDERS = 'messages-orders'
/** It stays short, because the accessibility check is slow on long tables. */
const TOPIC = 'messages-notes'
const COPY = 'messages-copy'
const SCRIPT = '<script>document.title="owned"</script><img src=x onerror=alert(1)>'
const BINARY = Buffer.from([0xff, 0, 0x41])

const order = (index: number) => ({
  key: Buffer.from(`order-${index}`),
  value: Buffer.from(
    `{"id":9007199254740${String(index).padStart(3, '0')},"price":1.10,"items":[{"sku":"A-${index}"}]}`,
  ),
  headers: [{ key: 'dms.tag', value: Buffer.from(index % 40 === 0 ? 'express' : 'standard') }],
  partition: index % 2,
  timestamp: BigInt(Date.now() - 3_600_000 + index * 1000),
})

export const flow: Flow = async ({ broker, visit, step }) => {
  const { kafka } = broker
  await createTopic(kafka, { name: TOPIC, partitions: 2, configs: { 'milena.delay.enable': 'true' } })
  await createTopic(kafka, { name: ORDERS, partitions: 2 })
  await createTopic(kafka, { name: COPY, partitions: 2 })
  await produceRecords(
    kafka,
    ORDERS,
    Array.from({ length: 70 }, (_, index) => order(index)),
  )
  const stored = async (topic: string) =>
    (await Array.fromAsync(readRecords(kafka, topic)))
      .map(({ topic: _, ...record }) => record)
      .sort((a, b) => a.partition - b.partition || Number(a.offset - b.offset))

  await broker.createUser('messages-ada', 'user', 'domain')
  const ada = await visit('messages-ada', `/topics/${ORDERS}`)
  const { page } = ada
  const dialog = page.getByRole('dialog')
  const rows = page.getByRole('table', { name: 'Messages' }).locator('tbody tr')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const seesFirst = (text: string) => rows.first().getByText(text).first().waitFor()
  const show = (topic: string, query = '') => ada.open(`/topics/${topic}/messages?${query}`)
  const download = async (button: string) => {
    const [file] = await Promise.all([
      page.waitForEvent('download'),
      dialog.getByRole('button', { name: button }).click(),
    ])
    return readFileSync(await file.path())
  }

  await step('the newest come first, more are loaded, and an offset is a start in both directions', async () => {
    await seesFirst('order-69')
    await click('Load more')
    await ada.sees('70 messages')
    await show(ORDERS, 'partition=1&offset=3')
    await ada.sees(/^4 messages$/)
    await seesFirst('order-7')
    await page.getByRole('radiogroup', { name: 'Order' }).getByText('Oldest first').click()
    await ada.sees(/^32 messages$/)
    await seesFirst('order-7')
  })

  await step('a JSON field is found, and shown with all its digits', async () => {
    await show(ORDERS)
    await click('Filters')
    await page.getByLabel('JSON field').fill('id')
    await page.getByLabel('Field equals').fill('9007199254740041')
    await page.keyboard.press('Enter')
    await ada.sees('1 message · searched 70 of 70 offsets')
    await ada.inspect('search')
    await rows.getByRole('link').click()
    await ada.sees(/"id": 9007199254740041,\s+"price": 1\.10,/)
    await ada.inspect('message')
    await page.keyboard.press('Escape')
    await click('Clear')
    await seesFirst('order-69')
    await click('Filters')
  })

  await step('a search is stopped, and goes on', async () => {
    const released = Promise.withResolvers<void>()
    await page.route('**/search', (route) => released.promise.then(() => route.continue()), { times: 1 })
    await Promise.all([page.waitForRequest('**/search'), page.getByLabel('Search messages').fill('EXPRESS')])
    await click('Stop')
    await ada.sees('No match so far')
    released.resolve()
    await click('Continue')
    await ada.sees('2 messages · searched 70 of 70 offsets')
  })

  await step('markup in a value, a key and a header stays text', async () => {
    await show(TOPIC)
    await ada.sees('No messages yet')
    await click('Send message')
    await dialog.getByLabel('Value', { exact: true }).fill(SCRIPT)
    await dialog.getByLabel('Key', { exact: true }).fill(SCRIPT)
    await dialog.getByLabel('Labels').fill('urgent, eu')
    await dialog.getByLabel('Partition').selectOption('Partition 1')
    await click('Add header')
    await dialog.getByLabel('Name of header 1').fill(SCRIPT)
    await dialog.getByLabel('Value of header 1').fill(SCRIPT)
    await ada.inspect('send')
    await click('Send')
    await ada.sees('Sent to partition 1, offset 0')
    await seesFirst(SCRIPT)
    await rows.first().getByRole('link').click()
    await dialog.getByText('urgent').first().waitFor()
    assert.equal(await dialog.getByText(SCRIPT, { exact: true }).count(), 4)
    assert.equal(await page.locator('main script, main img').count(), 0)
    await page.keyboard.press('Escape')
  })

  await step('the tail shows new and delayed messages, and after a pause those that it missed', async () => {
    await click('Live')
    await click('Send message')
    await dialog.getByLabel('Value', { exact: true }).fill('was delayed')
    await dialog.getByLabel('Delay in seconds').fill('0.2')
    await click('Send')
    await seesFirst('was delayed')
    await click('Pause')
    const headers = [
      { key: 'bytes', value: BINARY },
      { key: 'none', value: null },
    ]
    await produceRecords(kafka, TOPIC, [{ key: BINARY, value: BINARY, headers, partition: 0 }])
    await click('Live')
    await seesFirst('ff 00 41')
    assert.equal(await rows.count(), 3)
    await ada.inspect('live')
    await click('Pause')
  })

  await step('a resent message keeps the bytes that were not edited', async () => {
    await rows.first().getByRole('link').click()
    await ada.sees(/00000000\s+ff 00 41\s+\.\.A/)
    await click('Edit and resend')
    await dialog.getByLabel('Format of the value').selectOption('Hex')
    await dialog.getByLabel('Value', { exact: true }).fill('fe 01')
    await click('Send')
    await seesFirst('fe 01')
    const [original, copy] = (await stored(TOPIC)).filter(({ key }) => key && BINARY.equals(key))
    assert.deepEqual(copy!.headers, original!.headers)
  })

  await step('a large value is cut on the page, and whole in its download', async () => {
    const value = Buffer.from('0123456789'.repeat(70_000))
    const [place] = await produceRecords(kafka, TOPIC, [{ value }, { value }])
    await show(TOPIC, `message=${place!.partition}:${place!.offset}`)
    await ada.sees('Only the beginning is shown')
    assert.ok(value.equals(await download('Download the value')))
    await page.keyboard.press('Escape')
  })

  await step('an import with a bad last line sends nothing, and that of an export loses nothing', async () => {
    await click('Export')
    const lines = (await download('Export')).toString()
    const importFile = async (text: string) => {
      const file = { name: 'orders.jsonl', mimeType: 'application/jsonl', buffer: Buffer.from(text) }
      await dialog.locator('input[type=file]').setInputFiles(file)
      await dialog.getByRole('button', { name: 'Import' }).click()
    }
    await show(COPY)
    await ada.sees('No messages yet')
    await click('Import')
    ada.expectStatus(400)
    await importFile(`${lines}{"valeu": 1}`)
    await ada.sees(/Line 7: .* Nothing was sent/)
    await ada.inspect('import')
    assert.deepEqual(await stored(COPY), [])
    await importFile(`\ufeff${lines.replaceAll('\n', '\r\n\r\n')}`)
    await ada.sees('Imported 6 messages')
    assert.deepEqual(await stored(COPY), await stored(TOPIC))
    assert.equal((await broker.rest('GET', `/milena/v1/groups?topic=${ORDERS}`)).total, 0)
  })
}
