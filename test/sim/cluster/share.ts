// A share group (share-workload.ts): each record is accepted once or becomes a dead letter. The source partition, the
// share state, the group and the dead letters change leaders independently.

import { strict as assert } from 'node:assert'
import { DEAD_LETTERS, ShareWorkload } from '../../broker/delivery/share/share-workload.ts'
import { fetchedRecords } from '../fetched.ts'
import { createTopics, type Stage, type StartWorkload, type Workload } from './workload.ts'

const RECORDS = 150
const DRAIN_LIMIT_MS = 50_000

/** A run has too few acknowledgements to reach a snapshot of the share state by default. */
export const FREQUENT_SNAPSHOTS = { 'share.coordinator.snapshot.update.records.per.snapshot': '2' }

export const startShareGroup: StartWorkload = Object.assign(start, { properties: FREQUENT_SNAPSHOTS })

async function start(stage: Stage): Promise<Workload> {
  const { cluster, placement, pace } = stage
  await createTopics(stage, { __consumer_offsets: 1, __share_group_state: 1 })
  // One partition, because the routing client does not split a ShareFetch among leaders.
  const size = { partitionCount: 1, workerCount: 2, pace }
  const group = new ShareWorkload(cluster.clientHost, cluster.bootstrap, cluster.simulation.random.fork(), size)
  await cluster.runUntilSettled(group.start(placement))
  await cluster.runUntilSettled(group.produce(RECORDS))
  await cluster.runUntil(() => group.deliveries > 0)
  const check = () => assert.deepEqual(group.faults, [], 'share acknowledgements are kept')
  return {
    check,
    drain: () => cluster.runUntilSettled(group.drain(DRAIN_LIMIT_MS)),
    verify(logs) {
      const letters = fetchedRecords(logs.get(`${DEAD_LETTERS}-0`)).map(({ value }) => String(Buffer.from(value ?? [])))
      const { accepted, deadLetters } = group.report(letters)
      check()
      return { accepted, deadLetters }
    },
  }
}
