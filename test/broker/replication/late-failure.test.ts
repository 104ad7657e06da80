// The fsync of a copy can fail after the copy was discarded, when the fetcher has come to take its partition for idle.

import t from 'tap'
import { ReplicaFetcher } from '../../../broker/replication/follower/replica-fetcher.ts'
import { Watchers } from '../../../broker/replication/waiting/watchers.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { seed } from '../../host/implementations.ts'

t.test('a partition is fetched again after a failure that is reported while it is idle', async (t) => {
  const simulation = simulate(seed)
  const { host } = simulation.node('follower')
  let reportSettled = null
  let positionCount = 0
  const follower = {
    ...{ topic: 'orders', topicId: 'id', index: 0, leaderEpoch: 0, lag: 0, isInSync: false },
    ...{ fetchOffset: 5, acknowledgedOffset: 5, logStartOffset: 0, lastFetchedEpoch: 0 },
    isSettled: false,
    isIdle: false,
    mayFetchAhead: false,
    idleWatchers: new Watchers(),
    whenSettled: (done) => (reportSettled = done),
    prepare: () => null,
    verifyAcknowledgement: () => positionCount++,
  }
  const response = { errorCode: 0, sessionId: 1, responses: [], throttleTimeMs: 0 }
  const sendPooled = () => sleep(host.timers, 100).then(() => ({ response, frame: new Uint8Array(0) }))
  const fetcher = new ReplicaFetcher({
    host,
    leaderId: 1,
    connect: () => ({ sendPooled, abort() {}, close() {} }),
    brokerProof: () => null,
    sender: () => ({ brokerId: 2, brokerEpoch: 1n }),
    settings: () => ({ maxWaitMs: 100, minBytes: 1, maxBytes: 1000, partitionMaxBytes: 1000, maxBackoffMs: 100 }),
    throttle: { delayMs: 0 },
    leaderTakesReports: () => true,
  })
  fetcher.add(follower, false)
  await simulation.run(1000)
  Object.assign(follower, { isSettled: true, isIdle: true })
  await simulation.run(1000)
  t.equal(positionCount, 1)

  reportSettled(false)
  await simulation.run(1000)
  t.equal(positionCount, 2, 'without a position, the responses for the partition would be ignored for ever')
  fetcher.stop()
})
