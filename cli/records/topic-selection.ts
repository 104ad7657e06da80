// The topics that `milena consume` reads, by name or by a pattern, and where it starts in each.

import { InvalidArgumentError } from 'commander'
import { listTopics } from '../../client/admin/topics.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { type ResolvedRange, resolveRanges } from '../../client/records/ranges.ts'
import type { ReadOptions, TopicRanges, TopicsReadOptions } from '../../client/records/reader.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import type { Output } from '../output/output.ts'
import type { GroupPosition } from './group-position.ts'

interface Reading {
  readonly client: KafkaClient
  readonly read: ReadOptions
  readonly group: GroupPosition | undefined
  readonly output: Output
}

/** As in Kafka's consumer, the pattern has to match a whole name. */
export function topicPattern(text: string): RegExp {
  try {
    return new RegExp(`^(?:${new RegExp(text).source})$`)
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error
    throw new InvalidArgumentError(`Write a regular expression, such as 'shop\\..*'. ${error.message}.`)
  }
}

/** A pattern matches no internal topic. */
export async function selectTopics(
  reading: Reading,
  names: readonly string[],
  pattern: RegExp | undefined,
): Promise<{ topics: TopicRanges[]; discover: TopicsReadOptions['discover'] }> {
  const { client, read, group, output } = reading
  const matching = async () =>
    pattern === undefined ? [] : (await listTopics(client)).map(({ name }) => name).filter((name) => pattern.test(name))
  const isFollowing = read.until === 'never'
  const first = [...new Set([...names, ...(await matching())])]
  if (first.length === 0) {
    const hint = 'The pattern is a regular expression for the whole name: write .* for any characters.'
    if (!isFollowing) throw new CommandFailure('no topic matches the pattern', ExitCode.NOT_FOUND, hint)
    output.note(`milena: no topic matches the pattern yet\n${hint}`)
  }
  const topics = await startsOf(reading, first)
  if (read.from !== undefined && topics.some(({ topic, ranges }) => hasCommitIn(group, topic, ranges))) {
    output.note('milena: the group continues at its offsets; --from applies only to partitions in which it has none')
  }
  // All records of a new topic were written after the command had started, wherever the others began.
  const later: Reading = { ...reading, read: { ...read, from: 'beginning' } }
  const discover = async (known: ReadonlySet<string>) =>
    startsOf(
      later,
      (await matching()).filter((name) => !known.has(name)),
    )
  return { topics, discover: pattern !== undefined && isFollowing ? discover : undefined }
}

function hasCommitIn(group: GroupPosition | undefined, topic: string, ranges: TopicRanges['ranges']): boolean {
  const offsets = group?.offsetsIn(topic)
  return ranges.some(({ partition }) => offsets?.has(partition))
}

async function startsOf({ client, read, group, output }: Reading, names: readonly string[]): Promise<TopicRanges[]> {
  const topics: TopicRanges[] = []
  for (const topic of names) {
    const options = { ...read, offsets: group?.offsetsIn(topic) }
    const ranges = await resolveRanges(client, topic, options)
    for (const warning of offsetWarnings(ranges, options))
      output.warn(names.length > 1 ? `${topic}: ${warning}` : warning)
    // Without this, records that arrive before the next run would be skipped by its `--from end`.
    for (const { partition, offset } of ranges) {
      if (!options.offsets?.has(partition)) await group?.commit(topic, partition, offset)
    }
    topics.push({ topic, ranges })
  }
  return topics
}

/** A start outside the log is moved to its nearest end, which the user may not expect. */
function* offsetWarnings(ranges: readonly ResolvedRange[], { from, offsets }: ReadOptions): Generator<string> {
  const given = typeof from === 'object' && 'offset' in from ? from.offset : undefined
  for (const { partition, offset, logStartOffset } of ranges) {
    const wanted = offsets?.get(partition) ?? given ?? offset
    if (wanted < logStartOffset) yield `partition ${partition} begins at offset ${offset}, not at ${wanted}`
  }
  if (given !== undefined && ranges.every(({ logEndOffset }) => given > logEndOffset)) {
    yield `offset ${given} is beyond the end of every partition; a time in milliseconds is written @${given}`
  }
}
