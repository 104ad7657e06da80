// Members of a share group that take records, and accept, release, reject, renew and forget them, in any order.

import type { ResponseOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { type Batches, configure, fetchBody, member, pause, produce, range } from '../scenarios/share-group.ts'
import type { Session } from '../session.ts'
import { Walk } from './walk.ts'

const MEMBERS = ['a', 'b', 'c']
/** Never leaves: without any session a group forgets its locks and how often it has delivered. */
const STAYING = 'stays'
const TYPES = [0, 1, 1, 1, 2, 2, 3, 4]
/** Whether a fetch already brings what it releases itself depends on the disk. */
const TYPES_OF_FETCH = TYPES.filter((type) => type !== 2)
/** Of a fetch that may bring nothing. */
const MOMENT_MS = 50
/** What a session's end releases is there a moment after it. */
const SETTLE_MS = 100

interface Acquired {
  readonly first: number
  readonly last: number
}

/** One partition: from which of two the records come first is chance. */
export async function shares(s: Session, seed: number): Promise<void> {
  const walk = new Walk(s, 'shares', seed)
  const { random } = walk
  const name = walk.name('group')
  await s.coordinator(name)
  const topicId = await s.topic(name)
  await configure(s, name, { 'share.auto.offset.reset': 'earliest', 'share.delivery.count.limit': '3' })
  await member(s, name, STAYING, name)
  /** Of a session that is open: the epoch that comes next. */
  const epochs = new Map<string, number>()
  const acquired = new Map<string, Acquired[]>(MEMBERS.map((one) => [one, []]))
  let end = 0

  const topics = (acknowledgementBatches: Batches) => [
    { topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] },
  ]
  const epochOf = (one: string) => {
    const next = epochs.get(one) ?? 0
    return random.chance(0.95) ? next : next + random.pick([-1, 1, 5])
  }
  const learn = (one: string, epoch: number, response: ResponseOf<'ShareFetch'> | ResponseOf<'ShareAcknowledge'>) => {
    if (response.errorCode !== ErrorCode.NONE) return
    if (epoch <= 0) acquired.set(one, [])
    if (epoch === -1) epochs.delete(one)
    else epochs.set(one, epoch + 1)
  }
  /** As a rule of what it holds, or has held. */
  const acknowledgements = (one: string, types = TYPES): Batches => {
    const held = acquired.get(one)!
    const count = random.pick([0, 1, 1, 1, 2, 3])
    const ranges = Array.from({ length: Math.min(count, held.length) }, () => {
      const { first, last } = random.pick(held.slice(-4))
      const from = random.chance(0.5) ? first : random.between(first, last)
      const to = random.chance(0.5) ? last : random.between(from, last)
      return random.chance(0.97) ? { from, to } : { from, to: to + random.below(4) }
    })
    if (random.chance(0.95)) ranges.sort((a, b) => a.from - b.from)
    return ranges.map(({ from, to }) => {
      const isOfEach = random.chance(0.3)
      return range(from, to, ...Array.from({ length: isOfEach ? to - from + 1 : 1 }, () => random.pick(types)))
    })
  }
  const told = (batches: Batches) =>
    batches
      .map(({ firstOffset, lastOffset, acknowledgeTypes }) => `${firstOffset}-${lastOffset} as ${acknowledgeTypes}`)
      .join(' and ')
  const renews = (batches: Batches) => batches.some(({ acknowledgeTypes }) => acknowledgeTypes.includes(4))

  const add = async () => {
    const count = random.between(1, 12)
    await produce(s, name, end, count)
    end += count
  }
  const fetch = async () => {
    const one = random.pick(MEMBERS)
    const epoch = epochOf(one)
    const batches = epoch > 0 || random.chance(0.05) ? acknowledgements(one, TYPES_OF_FETCH) : []
    const isRenewAck = renews(batches) && random.chance(0.9)
    const limits = isRenewAck
      ? { maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0 }
      : { maxWaitMs: MOMENT_MS, maxRecords: random.pick([1, 5, 20, 100]), batchSize: random.pick([1, 5, 100]) }
    const label = `${one} fetches ${isRenewAck ? 0 : limits.maxRecords} at ${epoch}, ${told(batches)}`
    const body = fetchBody(name, one, epoch, { ...limits, isRenewAck, topics: topics(batches) })
    const response = await walk.ask(label, 'ShareFetch', 2, body)
    if (response === undefined) return
    learn(one, epoch, response)
    const rows = response.responses[0]?.partitions[0]?.acquiredRecords ?? []
    for (const { firstOffset, lastOffset } of rows)
      acquired.get(one)!.push({ first: Number(firstOffset), last: Number(lastOffset) })
  }
  const acknowledge = async () => {
    const one = random.pick(MEMBERS)
    const epoch = epochOf(one)
    const batches = acknowledgements(one)
    const isRenewAck = renews(batches) && random.chance(0.9)
    const body = { groupId: name, memberId: one, shareSessionEpoch: epoch, isRenewAck, topics: topics(batches) }
    const response = await walk.ask(`${one} acknowledges at ${epoch}, ${told(batches)}`, 'ShareAcknowledge', 2, body)
    if (response !== undefined) learn(one, epoch, response)
  }
  const leave = async () => {
    const one = random.pick(MEMBERS)
    const batches = acknowledgements(one)
    const body = { groupId: name, memberId: one, shareSessionEpoch: -1, topics: topics(batches) }
    const response = await walk.ask(`${one} ends, ${told(batches)}`, 'ShareAcknowledge', 2, body)
    if (response !== undefined) learn(one, -1, response)
    await pause(SETTLE_MS)
  }
  const look = async () => {
    const partitions = [{ partition: 0, leaderEpoch: 0 }]
    await walk.ask('kept', 'ReadShareGroupState', 0, { groupId: name, topics: [{ topicId, partitions }] })
    const asked = [{ topicName: name, partitions: [0] }]
    await walk.ask('offsets', 'DescribeShareGroupOffsets', 1, { groups: [{ groupId: name, topics: asked }] })
  }

  await s.get('ShareFetch', 2, fetchBody(name, STAYING, 0))
  await add()
  await walk.steps(120, [
    [3, add],
    [8, fetch],
    [8, acknowledge],
    [1, leave],
    [2, look],
  ])
  for (const one of MEMBERS) {
    const body = { groupId: name, memberId: one, shareSessionEpoch: -1, topics: [] }
    await walk.ask(`${one} ends`, 'ShareAcknowledge', 2, body)
    await pause(5 * SETTLE_MS)
  }
  await look()
}
