// Replica 1 has been elected. Replica 2 was eligible until it crashed, and replica 3 was not.

import t from 'tap'
import { decide } from '../../../broker/replication/elections/log-comparison.ts'

const state = {
  replicas: [1, 2, 3],
  addingReplicas: [],
  leader: 1,
  isr: [1],
  eligibleLeaderReplicas: [],
  lastKnownElr: [2],
}
const own = { lastEpoch: 1, endOffset: 10 }

const log = (brokerId, lastEpoch, endOffset, more = {}) => {
  return { brokerId, lastEpoch, endOffset, highWatermark: 0, isSuperset: false, hasLoss: false, ...more }
}

const NEVER = Number.POSITIVE_INFINITY

function decideOn(facts) {
  const known = { lossReason: 'crashed', knownEndOffset: 0 }
  const others = { responses: [], silent: [], sources: new Set(), damaged: [], copied: new Set() }
  return decide({ state, own, ...known, ...others, isLossAccepted: false, waitedMs: 0, ...facts })
}

/** `lead`, the id of the source, or `wait` if no timer ends the wait. */
function verdictOn(responses, silent = [], more = {}) {
  const { action, source, limitMs } = decideOn({ responses, silent, ...more })
  return action === 'wait' && limitMs < NEVER ? `wait for ${limitMs} ms` : (source?.brokerId ?? action)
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
  t.equal(
    verdictOn([log(3, 2, 20)], [], { lossReason: 'lost' }),
    3,
    'the latest log if no replica is known to be complete',
  )
})

await t.test('the wait for replicas that do not respond', async (t) => {
  const equal = log(3, 1, 10, { isSuperset: true })
  t.equal(verdictOn([log(2, 1, 10)], [3]), 'lead', 'one eligible replica is enough')
  t.equal(verdictOn([equal], [2]), 'wait', 'another one is not')
  t.equal(verdictOn([equal], [4]), 'wait', 'even if no silent replica is eligible')
  t.equal(verdictOn([log(3, 1, 12, { isSuperset: true })], [4]), 'wait', 'nor if it has more than the own log')
  t.equal(verdictOn([], [3]), 'wait', 'a replica that was not eligible may still have more')
  t.equal(verdictOn([], [3], { lossReason: 'damaged' }), 'wait', 'all the more if the own log is damaged')
  t.equal(verdictOn([], [3], { sources: new Set([3]) }), 'wait', 'a source is awaited like an eligible replica')
  t.equal(verdictOn([], [3], { lossReason: 'lost' }), 'wait', 'the checkpoints prove a loss')
  const known = { knownEndOffset: 20 }
  t.equal(verdictOn([log(2, 1, 15)], [3], known), 'wait', 'a source has had more committed records')
  t.equal(verdictOn([log(2, 1, 15), log(4, 1, 20, { isSuperset: true })], [3], known), 2, 'which another one has too')
})

await t.test('nobody waits once every replica has responded', async (t) => {
  t.equal(verdictOn([log(2, 1, 5), log(3, 1, 5)], [], { lossReason: 'lost', knownEndOffset: 20 }), 'lead')
})

const lost = { silent: [2, 3], lossReason: 'lost' }
const accepted = { ...lost, isLossAccepted: true }
const LIMITS = [
  ['the silent replica is not eligible', { silent: [3] }, NEVER],
  ['the own log is damaged', { silent: [3], lossReason: 'damaged' }, NEVER],
  ['the silent replica is eligible', { silent: [2] }, NEVER],
  ['a loss is certain', lost, NEVER],
  ['a loss is accepted', accepted, 0],
  ['a loss is accepted after a failed read', { ...accepted, sources: new Set([3]) }, 12_000],
  ['one silent replica is damaged', { ...lost, damaged: [2] }, NEVER],
  ['all silent replicas are damaged', { ...lost, damaged: [2, 3] }, 0],
  ['damage is accepted', { ...accepted, sources: new Set([2, 3]), damaged: [2, 3] }, 0],
]

for (const [name, facts, limitMs] of LIMITS) {
  await t.test(`a wait lasts exactly until its limit if ${name}`, async (t) => {
    const after = (waitedMs) => decideOn({ ...facts, waitedMs })
    if (limitMs > 0) t.strictSame(after(Math.min(limitMs - 1, Number.MAX_VALUE)), { action: 'wait', limitMs })
    if (limitMs < NEVER) t.strictSame(after(limitMs), { action: 'lead', mayLose: true, limitMs })
  })
}

await t.test('once a loss is accepted, the best log that has responded is copied once', async (t) => {
  const source = log(3, 1, 12, { isSuperset: true })
  const facts = { responses: [source], silent: [2], isLossAccepted: true }
  t.strictSame(decideOn(facts), { action: 'copy', source, limitMs: 0 })
  t.strictSame(decideOn({ ...facts, copied: new Set([3]) }), { action: 'lead', mayLose: true, limitMs: 0 })
})

await t.test('a log is copied again if it has got committed records that the own one lacks', async (t) => {
  const source = log(3, 1, 12, { isSuperset: true })
  const facts = { responses: [source], copied: new Set([3]) }
  t.strictSame(decideOn({ ...facts, knownEndOffset: 12 }), { action: 'copy', source, limitMs: null })
  t.strictSame(decideOn({ ...facts, knownEndOffset: 10 }), { action: 'lead', mayLose: false, limitMs: null })
})

await t.test('without a wait, an election is unclean only if the log lacks committed records', async (t) => {
  t.strictSame(decideOn({ knownEndOffset: 10 }), { action: 'lead', mayLose: false, limitMs: null })
  t.strictSame(decideOn({ knownEndOffset: 11 }), { action: 'lead', mayLose: true, limitMs: null })
})

await t.test('a quorum ends the long wait only if acknowledged records were fsynced', async (t) => {
  const quorum = {
    responses: [log(3, 1, 10)],
    silent: [2],
    state: { ...state, leader: 1, addingReplicas: [] },
    quorumSize: 2,
  }
  t.equal(verdictOn(quorum.responses, quorum.silent, { ...quorum, isFsyncEvidence: true }), 'wait for 2000 ms')
  t.equal(verdictOn(quorum.responses, quorum.silent, { ...quorum, isFsyncEvidence: false }), 'wait')
})

await t.test('a replica that is being added and may be empty does not vouch for a crashed one', async (t) => {
  const moving = { ...state, replicas: [1, 2, 3, 4, 5], addingReplicas: [4, 5] }
  const facts = { state: moving, isFsyncEvidence: true, quorumSize: 2, waitedMs: 2000 }
  t.equal(verdictOn([log(4, -1, 0), log(5, -1, 0)], [2, 3], facts), 'wait')
  t.equal(verdictOn([log(3, 1, 5)], [2, 4, 5], facts), 'lead')
})
