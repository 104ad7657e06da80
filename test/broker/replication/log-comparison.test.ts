// Replica 1 has been elected. Replica 2 was eligible until it crashed, and replica 3 was not.

import t from 'tap'
import { decide } from '../../../broker/replication/log-comparison.ts'

const state = { replicas: [1, 2, 3], isr: [1], eligibleLeaderReplicas: [], lastKnownElr: [2] }
const own = { lastEpoch: 1, endOffset: 10 }

const log = (brokerId, lastEpoch, endOffset, more = {}) => {
  return { brokerId, lastEpoch, endOffset, highWatermark: 0, isSuperset: false, hasLoss: false, ...more }
}

/** `lead`, the id of the source, or the risk of the wait. */
function verdictOn(responses, silent = [], more = {}) {
  const known = { doubt: 'crashed', sources: new Set(), knownEndOffset: 0, isControllerKafka: false }
  const verdict = decide({ state, own, responses, silent, ...known, ...more })
  return verdict.source?.brokerId ?? verdict.risk ?? verdict.action
}

await t.test('the log to copy', async (t) => {
  t.equal(verdictOn([log(2, 1, 10), log(3, 1, 9)]), 'lead', 'none is ahead')
  t.equal(verdictOn([log(2, 2, 8)]), 2, 'an eligible replica in a later epoch, although it is shorter')
  t.equal(verdictOn([log(2, 0, 20)]), 'lead', 'not one in an earlier epoch')
  t.equal(verdictOn([log(3, 2, 20)]), 'lead', 'not a diverged replica that is not eligible')
  t.equal(verdictOn([log(2, 2, 20, { hasLoss: true })]), 'lead', 'not a diverged replica that has lost records')
  t.equal(verdictOn([log(3, 1, 11, { isSuperset: true })]), 3, 'any replica that only adds records')
  t.equal(verdictOn([log(3, 2, 20, { highWatermark: 11 })]), 3, 'any replica with more committed records')
  t.equal(verdictOn([log(3, 2, 8, { highWatermark: 8 })]), 3, 'any replica that has committed in a later epoch')
  t.equal(verdictOn([log(3, -1, 20, { highWatermark: 20 })]), 3, 'a replica whose later records are all deleted')
  t.equal(verdictOn([log(3, 2, 20, { isSuperset: true }), log(2, 1, 11)]), 2, 'an eligible replica first')
  t.equal(verdictOn([log(3, 2, 20)], [], { doubt: 'lost' }), 3, 'the latest log if no replica is known to be complete')
})

await t.test('the wait for replicas that do not respond', async (t) => {
  const equal = log(3, 1, 10, { isSuperset: true })
  t.equal(verdictOn([log(2, 1, 10)], [3]), 'lead', 'one eligible replica is enough')
  t.equal(verdictOn([equal], [2]), 'likely', 'another one is not')
  t.equal(verdictOn([equal], [4]), 'unlikely', 'even if no silent replica is eligible')
  t.equal(verdictOn([log(3, 1, 12, { isSuperset: true })], [4]), 'unlikely', 'nor if it has more than the own log')
  t.equal(verdictOn([], [3]), 'unlikely', 'a replica that was not eligible may still have more')
  t.equal(verdictOn([], [3], { doubt: 'damaged' }), 'possible', 'all the more if the own log is damaged')
  t.equal(verdictOn([], [3], { isControllerKafka: true }), 'possible', "or under Kafka's controllers")
  t.equal(verdictOn([], [3], { sources: new Set([3]) }), 'likely', 'a source is awaited like an eligible replica')
  t.equal(verdictOn([], [3], { doubt: 'lost' }), 'certain', 'the checkpoints prove a loss')
  const known = { knownEndOffset: 20 }
  t.equal(verdictOn([log(2, 1, 15)], [3], known), 'certain', 'a source has had more committed records')
  t.equal(verdictOn([log(2, 1, 15), log(4, 1, 20, { isSuperset: true })], [3], known), 2, 'which another one has too')
})

await t.test('nobody waits once every replica has responded', async (t) => {
  t.equal(verdictOn([log(2, 1, 5), log(3, 1, 5)], [], { doubt: 'lost', knownEndOffset: 20 }), 'lead')
})
