// A user with the role read-only on the domain: every page that is offered loads, and none offers a change.

import assert from 'node:assert/strict'
import { createTopic } from '../../../client/admin/topics.ts'
import type { Flow } from '../flow.ts'

const CHANGES = /^(Create|Delete|Add|Send|Import|Edit|Reset|Retry|Rebalance|Drain|Save)\b/
/** Users manage their own access keys, whatever their role. */
const OWN_PAGES = ['#/access-keys']

export const flow: Flow = async ({ broker, visit, step }) => {
  await broker.createUser('read-only-rita', 'read-only', 'domain')
  await createTopic(broker.kafka, { name: 'read-only-events' })
  const queue = await broker.admin.createQueue({ name: 'read-only-jobs' })
  const rita = await visit('read-only-rita', '/')
  const { page } = rita

  await step('no page refuses a request or offers a change', async () => {
    const links = await page.getByRole('navigation', { name: 'Main' }).getByRole('link').all()
    const offered = await Promise.all(links.map(async (link) => String(await link.getAttribute('href'))))
    assert.ok(offered.includes('#/topics') && !offered.includes('#/audit'), offered.join(' '))
    for (const target of [...offered.slice(1), '#/topics/read-only-events', `#${queue.path}`]) {
      const previous = await page.locator('h1').elementHandle()
      await rita.open(target.slice(1))
      await previous!.waitForElementState('hidden')
      await page.locator('.loading').first().waitFor({ state: 'detached' })
      assert.doesNotMatch(await page.innerText('main'), /Page not found|Access denied/, target)
      const controls = await page.locator('main .button:enabled, main a.button').allInnerTexts()
      const changes = controls.filter((text) => CHANGES.test(text.trim()))
      if (!OWN_PAGES.includes(target)) assert.deepEqual(changes, [], target)
    }
  })

  await step("an administrator's page names the missing role", async () => {
    await rita.open('/audit')
    await rita.sees('This page needs the role admin')
    await rita.inspect('denied')
  })
}
