// The tools for an incident in a queue: pausing a group, postponing a message, cancelling, and a job's result.

import assert from 'node:assert/strict'
import type { Flow } from '../flow.ts'

export const flow: Flow = async ({ broker, visit, step }) => {
  const { id } = await broker.rest('POST', '/v2/{project}/queues', { name: 'jobs-mail', groups: [{ name: 'workers' }] })
  const url = `/v2/{project}/queues/${id}`
  const messages = [{ body: 'welcome' }, { body: 'reminder', delay_time: 3_600_000 }]
  const sent = await broker.rest('POST', `${url}/messages`, { messages, return_id: true })
  const admin = await visit('admin', `/queues/${id}/groups`)
  const { page } = admin
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const tab = (name: string) => page.getByLabel('Views of the queue').getByRole('link', { name }).click()

  await step('pauses a group, says so on every tab, and resumes it', async () => {
    await click('Pause')
    await admin.sees('The group workers is paused')
    assert.equal((await broker.rest('GET', `${url}/groups`)).groups[0].paused, true)
    await admin.inspect('paused')
    await tab('Receive')
    await page.locator('.notice').getByRole('button', { name: 'Resume' }).click()
    await admin.sees('You hold no messages')
    await admin.sees('Resumed the group workers')
  })

  await step('sets the limits of a group, and refuses a bad rate', async () => {
    await tab('Groups')
    await click('Actions for workers')
    await page.getByRole('menuitem', { name: 'Set limits' }).click()
    await page.getByLabel('Rate', { exact: true }).fill('10')
    await admin.sees('A rate is a count and a period')
    await page.getByLabel('Rate', { exact: true }).fill('10/s')
    await page.getByLabel('Concurrency per key').fill('2')
    await admin.inspect('limits')
    await click('Save')
    await admin.sees('Limits: rate 10/s, concurrency per key 2')
    await admin.inspect('limited')
    await tab('Receive')
  })

  await step('postpones a message', async () => {
    await click('Receive')
    await page.getByText('Delay and reason').click()
    await page.getByLabel('Retry after').fill('1h')
    await admin.inspect('postpone')
    await click('Postpone')
    await admin.sees('The message comes again after its delay')
  })

  await step('cancels one message by its id, and a delayed one from its panel', async () => {
    await admin.open(`/queues/${id}/receive?cancel=unknown`)
    await click('Never deliver it')
    await admin.sees('No waiting or recent message has this id')
    await admin.inspect('cancel')
    await click('Keep it')
    await page.getByLabel('Find a job by its id').fill(sent.messages[0].id)
    await page.keyboard.press('Enter')
    await click('Cancel this job')
    await click('Never deliver it')
    await admin.sees('Cancelled the message')
    await tab('Delayed')
    await page.getByText('"reminder"').click()
    await admin.sees('Cancel this message')
    await admin.inspect('delayed')
    await click('Cancel this message')
    await click('Never deliver it')
    await page.getByRole('dialog').waitFor({ state: 'detached' })
    const queue = await broker.rest('GET', url)
    assert.deepEqual([queue.cancelled_messages, queue.delayed_messages], [2, 0])
  })

  await step("shows a job's progress and then its result, as text", async () => {
    const { messages } = await broker.rest('POST', `${url}/messages`, {
      messages: [{ body: 'report' }],
      return_id: true,
    })
    const [{ handler }] = await broker.rest('GET', `${url}/groups/workers/messages`)
    const answer = (fields: object) =>
      broker.rest('POST', `${url}/groups/workers/ack`, { message: [{ handler, ...fields }] })
    await answer({ status: 'renew', progress: 'page 3 of 9' })
    await admin.open(`/queues/${id}/groups?job=${messages[0].id}`)
    await admin.sees('page 3 of 9')
    await answer({ status: 'success', result: { file: '<b>sales.pdf</b>' } })
    await admin.sees('<b>sales.pdf</b>')
    await admin.inspect('result')
    await page.close()
    await broker.rest('DELETE', url)
  })
}
