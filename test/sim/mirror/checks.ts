// Compares the two clusters after the promotion, and both with what their clients were told.

import { strict as assert } from 'node:assert'
import { groupOffsets } from '../../../client/admin/group-offsets.ts'
import { checked } from '../../../client/errors.ts'
import type { TopicPartition } from '../../../client/partitions.ts'
import type { FaultyCluster, PartitionState } from '../faulty-cluster.ts'
import { Session } from './clients.ts'
import type { Move } from './move.ts'
import { type Reading, type ReadRecord, readFrom } from './reading.ts'
import { EVENTS, FRAGILE, GROUP, nameOf, persist, TABLE, TRIMMED } from './world.ts'

interface Copied {
  readonly move: Move
  readonly place: TopicPartition
  readonly source: Reading
  readonly target: Reading
  readonly cut: number
  readonly request: { readonly atMs: number; readonly isForced: boolean }
}

const byOffset = ({ records }: Reading) => new Map(records.map((record) => [record.offset, record]))
const contentOf = (one?: ReadRecord) => JSON.stringify(one ? [one.id, one.key, one.value, one.timestamp] : null)
const same = (actual: unknown, expected: unknown, what: string) =>
  assert.deepEqual(actual, expected, `${what}: ${JSON.stringify(actual)} instead of ${JSON.stringify(expected)}`)

/** `partitions` are the target's. Returns counts for the report. */
export async function checkMove(move: Move, partitions: readonly PartitionState[]) {
  const { world, operator, original } = move
  const read = (cluster: FaultyCluster, place: TopicPartition) => {
    const session = new Session(world, cluster)
    return session.run(() => readFrom(session, place, 0, 'read_committed'))
  }
  const counts = { copiedOffsets: 0, forcedAborts: 0 }
  for (const place of original === null ? move.places : [...move.places, FRAGILE]) {
    const request = operator.requestFor(place.topic)
    const state = partitions.find((one) => nameOf(one) === nameOf(place))
    assert.ok(state !== undefined || request.isForced, `a planned promotion has brought ${nameOf(place)}`)
    if (state === undefined) continue
    const source = place === FRAGILE ? original! : await read(world.source, place)
    const copied = {
      move,
      place,
      request,
      source,
      target: await read(world.target, place),
      cut: await cutOf(move, place),
    }
    checkCut(copied)
    checkShown(copied)
    checkComplete(copied)
    counts.forcedAborts += checkTransactions(copied)
    checkNewWrites(copied)
    if (place === EVENTS) await checkGroup(copied)
    counts.copiedOffsets += copied.cut
  }
  return counts
}

/** The source's leader epochs end at the cut, also once the mirror is deleted. */
function cutOf({ world }: Move, { topic, partition }: TopicPartition): Promise<number> {
  const request = { replicaId: -1, topics: [{ topic, partitions: [{ partition, leaderEpoch: 0 }] }] }
  return persist(world, world.target, async (client) => {
    // The leadership may still move during the checks.
    const metadata = await client.send('Metadata', { topics: [{ name: topic }], allowAutoTopicCreation: false })
    const { partitions } = checked(metadata.topics[0]!, topic)
    const { leaderId } = checked(partitions.find(({ partitionIndex }) => partitionIndex === partition)!, topic)
    const { topics } = await client.toBroker(leaderId, 'OffsetForLeaderEpoch', request)
    return Number(checked(topics[0]!.partitions[0]!, topic).endOffset)
  })
}

const statusOf = ({ move, place }: Copied) => move.promoted?.topics.find(({ name }) => name === place.topic)

function checkCut(copied: Copied): void {
  const { move, place, source, cut, request } = copied
  same(statusOf(copied)?.partitions[place.partition]?.cutOffset ?? cut, cut, `the reported cut of ${nameOf(place)}`)
  if (place === FRAGILE) same(cut, source.endOffset, 'the end of the copy of a source that has diverged')
  assert.ok(cut <= source.endOffset, `the cut of ${nameOf(place)}, ${cut}, is within the source`)
  for (const write of request.isForced ? [] : move.atSource.writes) {
    const isLost = write.place === place && write.acknowledgedAtMs! <= request.atMs && write.offset! >= cut
    assert.ok(!isLost, `${nameOf(place)} is cut at ${cut}, but ${write.offset} was acknowledged before the promotion`)
  }
}

/** Whatever the target has ever shown below the cut is the source's record at that offset. */
function checkShown({ move, place, source, target, cut }: Copied): void {
  const [theirs, ours] = [byOffset(source), byOffset(target)]
  const writes = move.atSource.writes.filter((write) => write.place === place)
  for (const record of [...(move.consumed.get(place) ?? []), target].flatMap(({ records }) => records)) {
    const { offset, id, key, value } = record
    const what = `offset ${offset} of ${nameOf(place)}, which is cut at ${cut}`
    const expected = (offset < cut ? theirs : ours).get(offset)
    const mayBeGone = place === TABLE || offset < source.startOffset
    if (expected !== undefined || !mayBeGone) same(contentOf(record), contentOf(expected), what)
    else if (id !== null) {
      const write = writes.find((one) => one.offset === offset) ?? writes.find((one) => one.id === id)
      same([id, key, value], [write?.id, write?.key, write?.value], what)
    }
  }
}

/** The target lacks only what the source was asked to delete, and what a later record of its key has replaced. */
function checkComplete({ move, place, source, target, cut }: Copied): void {
  const keptOffset = place === TRIMMED ? move.atSource.keptOffset : 0
  assert.ok(target.startOffset <= Math.min(cut, keptOffset), `${nameOf(place)} starts at ${target.startOffset}`)
  const consumed = move.consumed.get(place) ?? []
  const seen = new Set(consumed.flatMap(({ records }) => records.map(({ offset }) => offset)))
  const ours = byOffset(target)
  const aborts = abortsOf(source, cut)
  for (const record of source.records.filter(({ offset }) => offset >= keptOffset && offset < cut)) {
    const { offset, key } = record
    const isReplaced = target.records.some((later) => later.isCommitted && later.key === key && later.offset > offset)
    if (place === TABLE && (isReplaced || !record.isCommitted || aborts(record))) continue
    assert.ok(ours.has(offset), `the target has offset ${offset} of ${nameOf(place)}`)
    const isSkipped = offset < (consumed.at(-1)?.endOffset ?? 0) && !seen.has(offset)
    assert.ok(!isSkipped, `the target's consumer has got offset ${offset} of ${nameOf(place)}`)
  }
}

/** Returns whether a record of the source has its marker beyond the cut. */
function abortsOf(source: Reading, cut: number) {
  const markers = source.records.filter(({ id }) => id === null)
  return ({ id, offset, producerId }: ReadRecord): boolean => {
    const marker = markers.find((one) => one.producerId === producerId && one.offset > offset)
    return id !== null && offset < cut && marker !== undefined && marker.offset >= cut
  }
}

/** `read_committed` is equal, except for the transactions that span the cut. Returns their number. */
function checkTransactions(copied: Copied): number {
  const { move, place, source, target, cut, request } = copied
  const [theirs, aborts] = [byOffset(source), abortsOf(source, cut)]
  const listed = statusOf(copied)?.aborted.filter(({ partition }) => partition === place.partition)
  const abortedIds = new Set(move.atSource.writes.filter(({ isAborted }) => isAborted).map(({ id }) => id))
  for (const { offset, id, isCommitted } of target.records.filter((record) => record.offset < cut)) {
    const what = `offset ${offset} of ${nameOf(place)}, which is cut at ${cut}`
    assert.ok(!isCommitted || !abortedIds.has(id!), `${what}, is aborted`)
    const record = theirs.get(offset)
    if (record === undefined) continue
    same(isCommitted, record.isCommitted && !aborts(record), `the commit of ${what}`)
    const isListed = listed?.some((one) => BigInt(one.producerId) === record.producerId && one.firstOffset <= offset)
    if (listed !== undefined && id !== null) same(isListed, aborts(record), `the listed abort of ${what}`)
  }
  const { length } = target.records.filter(({ offset, id }) => offset >= cut && id === null)
  same(length, request.isForced ? (listed?.length ?? length) : 0, `the number of aborts in ${nameOf(place)}`)
  return length
}

/** The target's producers have sent each batch until it was acknowledged. */
function checkNewWrites({ move, place, target, cut, request }: Copied): void {
  const writes = move.atTarget.writes.filter((write) => write.place === place).sort((a, b) => a.offset! - b.offset!)
  const isEarly = writes.some(({ acknowledgedAtMs }) => acknowledgedAtMs! < request.atMs)
  assert.ok(!isEarly, `${nameOf(place)} takes no write before its promotion`)
  same(
    target.records.flatMap(({ offset, id, isCommitted }) => (offset < cut || !id ? [] : [[offset, id, isCommitted]])),
    writes.map(({ offset, id }) => [offset, id, true]),
    `the records of ${nameOf(place)} from its cut, ${cut}, on`,
  )
}

/** The group skips nothing, and after a planned promotion it repeats nothing. */
async function checkGroup({ move: { world, atSource, atTarget }, cut, request }: Copied): Promise<void> {
  const [stored] = await persist(world, world.target, (client) => groupOffsets(client, GROUP))
  const { commits } = atSource
  const lastIndex = request.isForced ? -1 : commits.findLastIndex((one) => one.acknowledgedAtMs! <= request.atMs)
  // A commit without a response may have taken effect after later ones.
  const possible = commits.filter((one, index) => index >= lastIndex || one.acknowledgedAtMs === undefined)
  const offsets = possible.map(({ offset }) => Math.min(offset, cut))
  const offset = Number(stored?.offset ?? -1)
  const isRight = lastIndex < 0 ? offset <= Math.max(...offsets) : offsets.includes(offset)
  // When a restore repeats this check, the group may have read on at the target.
  const isOwn = atTarget.commits.some((one) => one.offset === offset)
  assert.ok(isRight || isOwn, `the group goes on at ${offset}, and has committed ${offsets}`)
}
