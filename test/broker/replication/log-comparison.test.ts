// Replica 1 has been elected. Replica 2 was eligible until it crashed, and replica 3 was not.

import t from 'tap'
import {
  beginCopy,
  knowsOfLoss,
  logAhead,
  possibleSources,
  waitLimitMs,
} from '../../../broker/replication/log-comparison.ts'

const state = { replicas: [1, 2, 3], isr: [1], eligibleLeaderReplicas: [], lastKnownElr: [2] }
const own = { lastEpoch: 1, endOffset: 10 }
const MAX_WAIT_MS = 300_000

const log = (brokerId, lastEpoch, endOffset, more = {}) => {
  return { brokerId, lastEpoch, endOffset, highWatermark: 0, isSuperset: false, hasLoss: false, ...more }
}
const sourceOf = (others, doubt = 'crashed') => logAhead(state, own, doubt, others)?.brokerId

await t.test('the log to copy', async (t) => {
  t.equal(sourceOf([log(2, 1, 10), log(3, 1, 9)]), undefined, 'none is ahead')
  t.equal(sourceOf([log(2, 2, 8)]), 2, 'an eligible replica in a later epoch, although it is shorter')
  t.equal(sourceOf([log(2, 0, 20)]), undefined, 'not one in an earlier epoch')
  t.equal(sourceOf([log(3, 2, 20)]), undefined, 'not a diverged replica that is not eligible')
  t.equal(sourceOf([log(2, 2, 20, { hasLoss: true })]), undefined, 'not a diverged replica that has lost records')
  t.equal(sourceOf([log(3, 1, 11, { isSuperset: true })]), 3, 'any replica that only adds records')
  t.equal(sourceOf([log(3, 2, 20, { highWatermark: 11 })]), 3, 'any replica with more committed records')
  t.equal(sourceOf([log(3, 2, 20, { isSuperset: true }), log(2, 1, 11)]), 2, 'an eligible replica first')
  t.equal(sourceOf([log(3, 2, 20)], 'lost'), 3, 'after a loss, the latest log if no eligible replica is left')
})

function inquiryOf(silentIds, more = {}) {
  const silent = silentIds.map((brokerId) => ({ brokerId, isFenced: true }))
  const given = { copy: null, isControllerKafka: false, acceptsLoss: false, maxWaitMs: MAX_WAIT_MS }
  return { state, own, doubt: 'crashed', answers: [], silent, ...given, ...more }
}

const limitOf = (silentIds, more) => waitLimitMs(inquiryOf(silentIds, more))

await t.test('the wait for replicas that do not respond', async (t) => {
  const inElr = { ...state, eligibleLeaderReplicas: [2], lastKnownElr: [] }
  t.equal(limitOf([3], { answers: [log(2, 1, 10)] }), 0, 'one eligible replica is enough')
  t.equal(limitOf([2], { answers: [log(3, 1, 10, { isSuperset: true })] }), MAX_WAIT_MS, 'another one is not')
  t.equal(limitOf([2, 3], { acceptsLoss: true }), 0, 'an unclean election does not wait')
  t.equal(limitOf([2, 3], { state: inElr }), 2000, 'the controller has waited for the ELR')
  t.equal(limitOf([2, 3], { state: inElr, doubt: 'changed' }), MAX_WAIT_MS, 'but not after a clean stop')
  const copy = { committedEndOffset: 20, formerEndOffset: 10 }
  const unclean = { state: inElr, acceptsLoss: true }
  t.equal(limitOf([3], { state: inElr, copy }), Number.POSITIVE_INFINITY, 'the source has committed records')
  const answers = [log(3, 1, 20, { highWatermark: 20 })]
  t.equal(limitOf([2], { state: inElr, copy, answers }), 2000, 'another replica can supply them')
  t.equal(limitOf([3], { ...unclean, copy }), 0, 'an unclean election gives those up')
  const discarding = { copy: { ...copy, formerEndOffset: 11 } }
  t.equal(limitOf([3], discarding), Number.POSITIVE_INFINITY, 'a compacted log may have discarded committed ones')
  t.equal(limitOf([3], { ...discarding, ...unclean }), MAX_WAIT_MS, 'which an operator can give up')
  const underKafka = { state: inElr, isControllerKafka: true }
  t.equal(limitOf([2, 3], underKafka), 12_000, "under Kafka's controllers any replica may have been eligible")
  t.equal(limitOf([2], { ...underKafka, doubt: 'lost' }), Number.POSITIVE_INFINITY, 'a known loss is never served')
})

const discarded = { copy: { committedEndOffset: 0, formerEndOffset: 20 } }

await t.test('the replicas that can restore discarded records', async (t) => {
  const limitWith = (answer) => limitOf([4], { ...discarded, answers: [answer] })
  t.equal(limitWith(log(3, 1, 30)), Number.POSITIVE_INFINITY, 'not one that is merely long enough')
  t.equal(limitWith(log(3, 1, 30, { highWatermark: 20 })), 2000, 'one that has committed as many')
  const copy = beginCopy(null, own.endOffset, log(4, 2, 30, { highWatermark: 20 }))
  const limitBeside = (more) => limitOf([4], { copy, answers: [log(3, 2, 20, more)] })
  t.equal(limitBeside({ isSuperset: true }), 0, "one that is long enough in the source's epoch")
  t.equal(limitBeside({}), Number.POSITIVE_INFINITY, 'unless the own log diverges from it, so that it is not copied')
  const emptied = { copy, own: { lastEpoch: -1, endOffset: 0 }, answers: [log(3, 2, 25, { isSuperset: true })] }
  t.equal(limitOf([4], emptied), Number.POSITIVE_INFINITY, 'and not while the own log lacks discarded records')
  t.equal(limitWith(log(2, 1, 15)), 0, 'the only eligible one')
  const twoEligible = { ...discarded, state: { ...state, lastKnownElr: [2, 3] } }
  t.equal(limitOf([3], { ...twoEligible, answers: [log(2, 1, 20)] }), 0, 'one of two, if it is long enough')
  t.equal(limitOf([3], { ...twoEligible, answers: [log(2, 1, 15)] }), Number.POSITIVE_INFINITY, 'but not otherwise')
})

await t.test('a replica knows that it lacks records', async (t) => {
  const knows = (more) => knowsOfLoss(inquiryOf([], more))
  const copy = beginCopy(null, own.endOffset, log(2, 1, 30, { highWatermark: 11 }))
  t.ok(knows({ copy }), 'below the high watermark of its source')
  t.ok(knows({ copy: beginCopy(copy, own.endOffset, log(2, 1, 30)) }), 'even if a crash has lowered that')
  t.notOk(knows({ copy, own: { ...own, endOffset: 11 } }), 'but not once it has reached it')
  t.ok(knows({ doubt: 'lost' }), 'if its checkpoints prove a loss')
  t.notOk(knows({ copy, doubt: 'lost', acceptsLoss: true }), 'unless an operator has given the records up')
})

await t.test('the sources that remain', async (t) => {
  const idsOf = (answers, failing, more) =>
    possibleSources(inquiryOf([], { answers, ...more }), new Map(failing)).map(({ brokerId }) => brokerId)
  const both = [log(2, 1, 30), log(3, 1, 30)]
  t.same(idsOf([both[1]], [[3, MAX_WAIT_MS - 1]]), [3], 'one that fails is tried for the whole wait')
  t.same(idsOf(both, [[2, MAX_WAIT_MS]]), [3], 'and no longer')
  t.same(idsOf(both, [[3, 2000]]), [2], 'but only briefly beside an eligible replica')
  t.same(idsOf(both, [[2, 2000]], { acceptsLoss: true }), [3], 'or in an unclean election')
  t.same(idsOf(both, [[2, 1e9]], { doubt: 'lost' }), [2, 3], 'after a known loss it is tried without a limit')
  t.same(idsOf(both, [[2, 1e9]], discarded), [2], 'and after a discard, which a stale log cannot make up for')
  const copy = beginCopy(null, own.endOffset, log(2, 1, 30, { highWatermark: 20 }))
  const answers = [log(2, 1, 15, { isSuperset: true }), log(3, 1, 30, { isSuperset: true })]
  t.same(idsOf(answers, [], { copy }), [3], 'an eligible replica that has become too short is not one')
})

await t.test('if no replica has all that an emptied log needs, the one that restores the most is copied', async (t) => {
  const copy = beginCopy(null, own.endOffset, log(2, 3, 20, { highWatermark: 20 }))
  const emptied = { copy, own: { lastEpoch: -1, endOffset: 0 } }
  const committed = log(3, 1, 15, { highWatermark: 15, isSuperset: true })
  const sourcesBeside = (other) =>
    possibleSources(inquiryOf([], { ...emptied, answers: [other, committed] }), new Map())
  t.same(sourcesBeside(log(4, 2, 6, { highWatermark: 5, isSuperset: true })), [committed], 'not a later epoch')
  t.same(sourcesBeside(log(2, 1, 3, { highWatermark: 3, isSuperset: true })), [committed], 'not an eligible replica')
})
