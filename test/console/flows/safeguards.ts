// What the console says or asks before a change that refuses writes, replaces something or drops edits.

import assert from 'node:assert/strict'
import { createAcls, deleteAcls } from '../../../client/admin/acls.ts'
import { setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { listQuotas } from '../../../client/admin/quotas.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { readRecords } from '../../../client/records/reader.ts'
import type { Flow } from '../flow.ts'

const TOPIC = 'safeguards-orders'
const SUBJECT = `${TOPIC}-value`

export const flow: Flow = async ({ broker, visit, step }) => {
  const { kafka } = broker
  await createTopic(kafka, { name: TOPIC, partitions: 3 })
  await broker.rest('POST', '/milena/v1/registry/subjects/safeguards-other/versions', { schema: '"int"' })
  const admin = await visit('admin', `/topics/${TOPIC}/configs`)
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const stored = (topic: string) => Array.fromAsync(readRecords(kafka, topic))
  admin.expectStatus(400, 404)

  await step('unsaved configs stay unless the user agrees to leave them', async () => {
    const check = page.getByLabel('Schema validation of values')
    const leave = async (answer: 'accept' | 'dismiss', go: () => Promise<unknown>) => {
      await Promise.all([page.waitForEvent('dialog').then((question) => question[answer]()), go()])
    }
    const openPartitions = () => page.getByRole('link', { name: 'Partitions' }).click()
    await check.selectOption('content')
    await leave('dismiss', openPartitions)
    await page.waitForURL(/\/configs$/)
    assert.equal(await check.inputValue(), 'content')
    await leave('accept', openPartitions)
    await page.getByRole('table', { name: 'Partitions' }).waitFor()
  })

  await step('validation has a switch and a badge, and warns of a missing subject', async () => {
    await page.getByRole('link', { name: 'Configs' }).click()
    await page.getByLabel('Schema validation of values').selectOption('content')
    await admin.inspect('switch')
    await click('Review 1 change')
    await dialog.getByText(`Writes to ${TOPIC} will be refused`).waitFor()
    await dialog.getByText(SUBJECT).waitFor()
    await admin.inspect('missing-subject')
    await click('Save')
    await admin.sees('Validated')
  })

  await step('an import with a line that the schema refuses sends nothing', async () => {
    const { id } = await broker.rest('POST', `/milena/v1/registry/subjects/${SUBJECT}/versions`, { schema: '"int"' })
    const lineOf = (at: number) =>
      JSON.stringify({ partition: at % 3, value: at === 4 ? 'bad' : String.fromCharCode(0, 0, 0, 0, id, 2) })
    const buffer = Buffer.from(Array.from({ length: 9 }, (_, at) => lineOf(at)).join('\n'))
    await click('Import')
    await dialog.locator('[type=file]').setInputFiles({ name: 'orders.jsonl', mimeType: 'application/jsonl', buffer })
    await dialog.locator('[type=submit]').click()
    await admin.sees(/Line 5: the value does not begin with a schema id.* Nothing was sent/)
    assert.deepEqual(await stored(TOPIC), [])
    await click('Cancel')
  })

  await step('the dialog that deletes a subject names the topics that validate by it', async () => {
    await admin.open(`/schemas/${SUBJECT}`)
    await click('More actions')
    await page.getByRole('menuitem', { name: 'Delete subject' }).click()
    await dialog.getByText(`validate their messages by this subject: ${TOPIC}.`).waitFor()
    await admin.inspect('used-subject')
    await click('Cancel')
  })

  await step("the registry's topic offers no change", async () => {
    await admin.open('/topics/_schemas/partitions')
    await admin.sees('The registry keeps all')
    await page.getByRole('table', { name: 'Partitions' }).waitFor()
    assert.equal(await page.getByRole('button', { name: /Delete|Import|Send|Add partitions/ }).count(), 0)
  })

  await step('a message that is edited keeps the line ends of its key, its value and its headers', async () => {
    const topic = 'safeguards-lines'
    await createTopic(kafka, { name: topic, partitions: 1 })
    const headers = [{ key: 'trace', value: Buffer.from('h\r\ni\nj') }]
    await produceRecords(kafka, topic, [{ key: Buffer.from('k\r\nl'), value: Buffer.from('a\r\nb\nc'), headers }])
    await admin.open(`/topics/${topic}/messages?message=0:0`)
    await click('Edit and resend')
    for (const label of ['Key', 'Value', 'Value of header 1']) {
      await dialog.getByLabel(label, { exact: true }).press('Control+End')
      await page.keyboard.type('!')
    }
    await click('Send')
    await admin.sees('Sent to partition 0, offset 1')
    const sent = (await stored(topic))[1]!
    assert.deepEqual(
      [sent.key, sent.value, sent.headers[0]!.value].map((bytes) => Buffer.from(bytes!).toString()),
      ['k\r\nl!', 'a\r\nb\nc!', 'h\r\ni\nj!'],
    )
  })

  await step("a job's body of broken JSON is sent only if it is meant as text", async () => {
    const body = '{"order": NaN}'
    const definition = { name: 'safeguards-jobs', groups: [{ name: 'default' }] }
    const { id } = await broker.rest('POST', '/v2/{project}/queues', definition)
    await admin.open(`/queues/${id}`)
    await click('Send message')
    await dialog.getByLabel('Body').fill(body)
    const send = () => dialog.getByRole('button', { name: 'Send', exact: true }).click()
    await send()
    await dialog.getByText('The body is not valid JSON. Correct it').waitFor()
    await dialog.getByLabel('Send it as text').check()
    await send()
    await admin.sees('Sent the message')
    const received = await broker.rest('GET', `/v2/{project}/queues/${id}/groups/default/messages`)
    assert.equal(received.length, 1)
    assert.equal(received[0].message.body, body)
    await broker.rest('DELETE', `/v2/{project}/queues/${id}`)
  })

  await step('a reset whose target has changed needs a new confirmation', async () => {
    const group = { id: 'safeguards-billing', type: 'classic' } as const
    await setGroupOffsets(kafka, group, [{ topic: 'safeguards-lines', partition: 0, offset: 1n }])
    await admin.open(`/groups/${group.id}`)
    await click('Reset offsets')
    await click('Preview')
    await dialog.getByLabel('to confirm').fill(group.id)
    await dialog.getByLabel('Move to').selectOption('The end')
    await click('Preview')
    await admin.sees('skips 1')
    assert.ok(await dialog.getByRole('button', { name: 'Reset', exact: true }).isDisabled())
    await click('Cancel')
  })

  await step('a quota that exists is replaced only after a question', async () => {
    const entity = [{ type: 'client-id', name: 'safeguards' }]
    const change = (rate: number | null) =>
      broker.rest('PATCH', '/milena/v1/quotas', { entity, values: { producer_byte_rate: rate } })
    const valuesOf = async () => (await listQuotas(kafka)).find((one) => one.entity.clientId === 'safeguards')?.values
    await change(1024)
    await admin.open('/quotas')
    await click('Set quota')
    await dialog.getByLabel('Applies to').selectOption('client-id')
    await dialog.getByLabel('Client id', { exact: true }).fill('safeguards')
    await dialog.getByLabel('Produce, bytes per second').fill('2048')
    await click('Save')
    await admin.sees('Do you want to replace Produce 1 KiB/s?')
    assert.deepEqual(await valuesOf(), { producer_byte_rate: 1024 })
    await admin.inspect('quota')
    await click('Replace')
    await admin.sees('Produce 2 KiB/s')
    await change(null)
  })

  await step('a new user gets no scope by default, and the form says what topics need', async () => {
    await admin.open('/users')
    await click('Create user')
    await dialog.getByText('Topics, groups, schemas and brokers need a role on the whole cluster.').waitFor()
    assert.equal(await dialog.locator('select:invalid').count(), 1)
    await click('Cancel')
  })

  await step('a list that ACLs have emptied says so', async () => {
    await broker.createUser('safeguards-rita', 'read-only', 'domain')
    const denial = { principal: 'User:safeguards-rita', host: '*', permission: 'deny', operation: 'all' } as const
    // Describe on the cluster would list all groups.
    const acls = (['group', 'topic', 'cluster'] as const).map((resourceType) => {
      const resourceName = resourceType === 'cluster' ? 'kafka-cluster' : '*'
      return { ...denial, resourceType, resourceName, patternType: 'literal' } as const
    })
    await createAcls(kafka, acls)
    try {
      const rita = await visit('safeguards-rita', '/groups')
      await rita.sees('No groups that you may see')
      await rita.inspect('hidden-groups')
      await rita.open('/topics')
      await rita.sees('ACLs decide which topics are listed for RestUser:safeguards-rita')
    } finally {
      await deleteAcls(kafka, acls)
    }
  })
}
