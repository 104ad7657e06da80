// How a replica without a forwarder, such as a follower, learns which delayed records are released.

import t from 'tap'
import { MovedRecords } from '../../../../broker/delivery/delay/moved-records.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { RESTORING } from '../../../../broker/metadata/restore-progress.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { delayed, INLET, MovingCluster } from './moving-cluster.ts'

async function withReleasedRecord() {
  const cluster = await MovingCluster.start([1])
  const dueMs = cluster.nodes.node(1).wallClockMs() + 10
  await cluster.send(INLET, [delayed('released', 10)])
  await cluster.run(60_000)
  const { metadata, replicas, privateCalls: calls } = cluster.nodes.services(1)
  const moved = new MovedRecords({ host: cluster.nodes.node(1).host, metadata, replicas, calls })
  const isReleased = async () => {
    // The first question makes the replica read the progress.
    moved.releasedTest({ topic: INLET, partition: 0 })
    await cluster.run(10_000)
    return moved.releasedTest({ topic: INLET, partition: 0 })({ offset: 0, due: dueMs })
  }
  return { configs: metadata.image.configs, calls, isReleased }
}

t.test('the progress is not read while a restore writes it', async (t) => {
  const { configs, isReleased } = await withReleasedRecord()
  const configsOf = configs.of.bind(configs)
  configs.of = (type, name) =>
    type === RESOURCE.broker && name === '' ? new Map([[RESTORING, 'state:key']]) : configsOf(type, name)
  t.notOk(await isReleased())
  configs.of = configsOf
  t.ok(await isReleased())
})

t.test('a read that fails or gets no response releases nothing, and is repeated', async (t) => {
  const { calls, isReleased } = await withReleasedRecord()
  const { toLeader } = calls
  for (const response of [null, { errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER, entries: [] }]) {
    calls.toLeader = async () => response
    t.notOk(await isReleased())
  }
  calls.toLeader = toLeader
  t.ok(await isReleased())
})
