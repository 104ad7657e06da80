// What a leader may conclude from each way in which its proposal to the controller can end.

import t from 'tap'
import { Isr } from '../../../broker/replication/leader/isr.ts'
import { IsrChanges } from '../../../broker/replication/leader/isr-changes.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'

const decided = (errorCode: number) => async () => ({
  errorCode: ErrorCode.NONE,
  topics: [{ topicId: 'id', partitions: [{ partitionIndex: 0, errorCode }] }],
})
const REFUSED = decided(ErrorCode.INELIGIBLE_REPLICA)

const IN_DOUBT = {
  'no response': () => Promise.reject(new Error('timed out')),
  'an error of the whole request': async () => ({ errorCode: ErrorCode.NOT_CONTROLLER, topics: [] }),
  'a response without the partition': async () => ({ errorCode: ErrorCode.NONE, topics: [] }),
  'an unexpected error': decided(ErrorCode.UNKNOWN_SERVER_ERROR),
}

/** Whether the high watermark still waits for a joining follower after these attempts to add it. */
async function isAwaitedAfter(...attempts: (() => Promise<unknown>)[]): Promise<boolean> {
  const simulation = simulate(1)
  const isr = new Isr(1, { leaderEpoch: 0, partitionEpoch: 0, replicas: [1, 2], isr: [1] }, 0, 0)
  isr.onFetch({ brokerId: 2, brokerEpoch: 0n, fetchOffset: 0, logStartOffset: 0 }, 0, 0, 0, () => 0n)
  const changes = new IsrChanges({
    host: simulation.node('a').host,
    sender: () => ({ brokerId: 1, brokerEpoch: 0n }),
    send: () => attempts.shift()?.() ?? new Promise(() => {}),
    prepare: () => null,
  })
  changes.submit({
    ...{ topic: 't', topicId: 'id', index: 0 },
    get proposal() {
      return isr.proposal
    },
    onProposalRefused: (proposal) => isr.onRefused(proposal, 0),
    onProposalNoResponse: (proposal) => isr.onNoResponse(proposal),
  })
  await simulation.run(1000)
  changes.stop()
  return isr.isAwaited(2)
}

t.test('a refusal of the only attempt ends the wait for the follower', async (t) => {
  t.notOk(await isAwaitedAfter(REFUSED))
})

t.test('a refused retry does not, since the attempt before it may yet be applied', async (t) => {
  for (const [name, attempt] of Object.entries(IN_DOUBT)) t.ok(await isAwaitedAfter(attempt, REFUSED), name)
})

t.test('nor does a change at the controller that has not arrived as metadata', async (t) => {
  t.ok(await isAwaitedAfter(decided(ErrorCode.INVALID_UPDATE_VERSION)))
})
