// Dead letters: from the overview's warning back to their queue, and on a laptop's screen. Also the tab Connect.

import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import type { Flow } from '../flow.ts'

const QUEUES = '/v2/{project}/queues'
const ACCESS_KEYS = '/v3.0/OS-CREDENTIAL/credentials'
const KEY = `tenant-${'0123456789'.repeat(12)}`

export const flow: Flow = async ({ broker, visit, step }) => {
  const create = (name: string, settings = {}) =>
    broker.rest('POST', QUEUES, { name, groups: [{ name: 'workers' }], ...settings })
  const createWithLetter = async (name: string, settings = {}) => {
    await create(name, { redrive_policy: 'enable', max_consume_count: 1, ...settings })
    await broker.rest('POST', `${QUEUES}/${name}/messages`, { messages: [{ key: KEY, body: { parcel: 17 } }] })
    const [{ handler }] = await broker.rest('GET', `${QUEUES}/${name}/groups/workers/messages?time_wait=30`)
    const message = [{ handler, status: 'fail', reason: 'The address of the recipient is not known' }]
    await broker.rest('POST', `${QUEUES}/${name}/groups/workers/ack`, { message })
  }
  const target = await create('letters-target')
  await createWithLetter('letters-source', { dead_letter_queue_id: target.id })
  await createWithLetter('letters-own')
  const admin = await visit('admin', '/queues/letters-own/dead-letters')
  const { page } = admin

  await step('a long reason leaves room for the body, and the row opens the letter', async () => {
    await admin.sees('parcel')
    await admin.inspect('long-key')
    const table = page.getByRole('table', { name: 'Messages' })
    assert.ok(await table.evaluate((one) => one.offsetWidth <= one.parentElement.clientWidth + 1))
    assert.ok((await table.locator('td.first').boundingBox())!.width >= 200)
    await table.getByRole('checkbox').last().check()
    assert.doesNotMatch(page.url(), /message=/)
    await table.getByText('Failed').click()
    await page.getByRole('button', { name: 'Retry in workers' }).click()
    await admin.sees('No dead letters in workers')
  })

  await step('the warning about a dead letter queue leads to its letters, which can be moved back', async () => {
    await admin.open('/')
    await page.locator('.problem').getByRole('link', { name: 'letters-target' }).first().click()
    await admin.sees('parcel')
    await admin.inspect('received')
    assert.ok((await page.locator('td.fill').first().boundingBox())!.width >= 200, 'the key leaves room for the body')
    await page.getByRole('button', { name: 'Move all back' }).click()
    await page.getByRole('dialog').getByRole('button', { name: 'Move', exact: true }).click()
    await admin.sees('No dead letters are waiting')
    const [{ message }] = await broker.rest('GET', `${QUEUES}/letters-source/groups/workers/messages?time_wait=30`)
    assert.deepEqual(message.body, { parcel: 17 })
  })

  await step('the tab Connect shows SQS, and its curl commands send and receive', async () => {
    await admin.open('/queues/letters-target/connect')
    await admin.sees(`QUEUE=${broker.url}/${broker.admin.projectId}/letters-target`)
    await admin.sees('/v2/default/queues/letters-target')
    await admin.inspect('connect')
    const { credential } = await broker.rest('POST', ACCESS_KEYS, { credential: {} })
    const shown = await page.locator('pre', { hasText: 'curl -u' }).innerText()
    const script = shown.replace('ID:SECRET', `${credential.access}:${credential.secret}`)
    assert.match(execFileSync('sh', ['-c', script], { encoding: 'utf8', stdio: 'pipe' }), /"order": 1.*"handler"/)
    await broker.rest('DELETE', `${ACCESS_KEYS}/${credential.access}`)
  })

  await page.close()
  for (const name of ['source', 'target', 'own']) await broker.rest('DELETE', `${QUEUES}/letters-${name}`)
}
