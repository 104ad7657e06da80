// Groups of all four types: members, lag, resetting and deleting; a read-only user.

import assert from 'node:assert/strict'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { checked } from '../../../client/errors.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { openTransaction } from '../../harness/open-transaction.ts'
import type { Flow } from '../flow.ts'

const TOPIC = 'groups-orders'
const BILLING = { id: 'groups-billing/<script>?#%', type: 'classic' } as const
const BILLING_PATH = `/groups/${encodeURIComponent(BILLING.id)}`
const NO_OTHER_TOPICS = {
  sourceTopicRegex: [],
  stateChangelogTopics: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  copartitionGroups: [],
}

export const flow: Flow = async ({ broker, visit, step }) => {
  const { kafka } = broker
  const timestamp = BigInt(Date.now() - 2 * 3_600_000)
  const send = (count: number) =>
    produceRecords(
      kafka,
      TOPIC,
      Array.from({ length: count }, (_, at) => ({ value: null, partition: at % 2, timestamp })),
    )
  const offsetsOfBilling = async () => (await groupOffsets(kafka, BILLING)).map(({ offset }) => offset)
  await createTopic(kafka, { name: TOPIC, partitions: 2 })
  await send(20)
  const offsets = [0, 1].map((partition) => ({ topic: TOPIC, partition, offset: 4n }))
  await setGroupOffsets(kafka, BILLING, offsets)
  await setGroupOffsets(kafka, { id: 'groups-workers', type: 'share' }, offsets)

  const joining = { memberId: 'member-1', memberEpoch: 0, rebalanceTimeoutMs: 60_000 }
  const consumer = { ...joining, groupId: 'groups-shipping', subscribedTopicNames: [TOPIC], topicPartitions: [] }
  const topology = { epoch: 0, subtopologies: [{ subtopologyId: '0', sourceTopics: [TOPIC], ...NO_OTHER_TOPICS }] }
  const tasks = { activeTasks: [], standbyTasks: [], warmupTasks: [] }
  const streams = {
    ...joining,
    ...tasks,
    groupId: 'groups-totals',
    processId: 'process-1',
    topology,
    endpointInformationEpoch: 0,
    shutdownApplication: false,
  }
  checked(await kafka.toGroupCoordinator(streams.groupId, 'StreamsGroupHeartbeat', streams), 'streams')

  const admin = await visit('admin', '/groups?search=groups-')
  const { page } = admin
  const dialog = page.getByRole('dialog')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const join = async () =>
    checked(await kafka.toGroupCoordinator(consumer.groupId, 'ConsumerGroupHeartbeat', consumer), 'consumer')

  await step('a member is shown with its assignment, and holds back a reset', async () => {
    await join()
    await admin.open(`/groups/${consumer.groupId}/members`)
    await page.getByRole('row', { name: /groups-orders 0, 1 member-1/ }).waitFor()
    await admin.inspect('members')
    // Renews the member's session.
    await join()
    await click('Reset offsets')
    await click('Preview')
    await admin.sees('The group has active members')
    assert.ok(await dialog.getByRole('button', { name: 'Reset', exact: true }).isDisabled())
    await click('Cancel')
  })

  await step('the list has the four types, with their lag', async () => {
    await admin.open('/groups?search=groups-')
    const expected = [
      /billing.* classic Empty groups-orders 0 12/,
      /shipping consumer/,
      /totals streams/,
      /workers share .* 12/,
    ]
    for (const name of expected) await page.getByRole('row', { name }).waitFor()
    await admin.inspect('list')
  })

  await step('the lag is shown in offsets and in time, with its trend', async () => {
    await send(6)
    await page.getByRole('link', { name: BILLING.id }).click()
    await page.getByRole('row', { name: /groups-orders 0 nobody 4 13 9 2 h/ }).waitFor()
    await admin.sees('Growing')
    await admin.inspect('lag')
  })

  await step('a reset of one partition changes nothing until its preview is confirmed', async () => {
    await click('Reset offsets')
    await dialog.getByLabel('Move to').selectOption('The end')
    await dialog.getByLabel('Partitions').fill('1')
    await click('Preview')
    await admin.sees('skips 9')
    assert.deepEqual(await offsetsOfBilling(), [4n, 4n])
    await send(2)
    await dialog.getByLabel('to confirm').fill(BILLING.id)
    await admin.inspect('reset')
    await click('Reset')
    await admin.sees('Reset 1 partition')
    assert.deepEqual(await offsetsOfBilling(), [4n, 13n])
  })

  await step('a read-only user sees the lag, and no control', async () => {
    await broker.createUser('groups-reader', 'read-only', 'domain')
    const reader = await visit('groups-reader', BILLING_PATH)
    await reader.page.getByRole('row', { name: /groups-orders 1 nobody 13 14 1/ }).waitFor()
    assert.equal(await reader.page.getByRole('button', { name: /Reset|Delete/ }).count(), 0)
    await reader.page.close()
  })

  await step('a group is deleted by its name', async () => {
    await click('Delete')
    await dialog.getByRole('textbox').fill(BILLING.id)
    admin.expectStatus(404)
    await click('Delete group')
    await admin.sees('Deleted the group')
    await assert.rejects(broker.rest('GET', `/milena/v1${BILLING_PATH}`), /404/)
  })

  await step('the page names the open transaction, and says when nothing is left to read', async () => {
    const topic = 'groups-payments'
    await createTopic(kafka, { name: topic, partitions: 1 })
    const end = await openTransaction(kafka, 'payments-sink-0-17', topic, 3)
    await setGroupOffsets(kafka, { id: 'groups-ledger', type: 'classic' }, [{ topic, partition: 0, offset: 0n }])
    await admin.open('/groups/groups-ledger')
    await admin.sees(/payments-sink-0-17 of producer \d+ has been open since .* groups-payments-0 from offset 0/)
    await admin.inspect('transaction')
    await end(false)
    await admin.sees('offsets, with nothing to read')
  })
}
