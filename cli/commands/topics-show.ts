// milena topics list and milena topics describe.

import type { Command } from 'commander'
import { liveBrokerIds } from '../../client/admin/cluster.ts'
import { describeConfigs, describeTopicConfigs, topicResource } from '../../client/admin/configs.ts'
import { type ReplicaHold, topicHolds } from '../../client/admin/holds.ts'
import { type ReplicaSizes, replicaSizes } from '../../client/admin/log-dirs.ts'
import { type OffsetRange, offsetRanges } from '../../client/admin/offsets.ts'
import { enablesTiering, partitionTiers, TIERING_ENABLE, type Tier, totalTier } from '../../client/admin/tiers.ts'
import {
  describeTopic,
  isOffline,
  isUnderReplicated,
  listTopics,
  type TopicDescription,
} from '../../client/admin/topics.ts'
import { hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { HOLD_REASONS } from '../../protocol/messages/cluster/describe-holds.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'
import type { Context } from '../context.ts'
import { examples } from '../options.ts'
import { snakeCase } from '../output/json.ts'
import type { Column } from '../output/table.ts'
import { sizeText } from '../output/units.ts'
import { printConfigs, shownValue } from './config-changes.ts'
import { reportErrors } from './partial-failure.ts'
import { QueueNames } from './queue-resources.ts'
import { durationText } from './queues/durations.ts'

interface ListOptions {
  readonly internal?: boolean
  readonly unhealthy?: boolean
  readonly sizes?: boolean
  readonly queues?: boolean
}

export function registerList(command: Command, context: Context): void {
  examples(command, 'milena topics list', 'milena topics list orders --sizes', 'milena topics list --unhealthy --json')
    .description('List topics')
    .argument('[text]', 'Only those whose name contains this')
    .option('-a, --internal', 'Also the topics in which brokers keep their state')
    .option('--unhealthy', 'Only those with an offline or lagging replica or failing uploads, internal ones included')
    .option('-s, --sizes', 'Add the number of offsets, and the size of one replica')
    .option('--queues', 'List the topics of queues one by one, instead of counting them for each queue')
    .action((text: string | undefined, options: ListOptions) => list(context, text ?? '', options))
}

export function registerDescribe(command: Command, context: Context): void {
  examples(command, 'milena topics describe orders')
    .description("Show a topic's partitions, offsets, sizes and own configs")
    .argument('<topic>')
    .action((name: string) => describe(context, name))
}

/** Counts offsets, so compacted records and transaction markers count too. null if a partition's are unknown. */
export function recordCount(ranges: readonly OffsetRange[]): bigint | null {
  let count = 0n
  for (const { start, end } of ranges) {
    if (start === null || end === null) return null
    count += end - start
  }
  return count
}

const totalSize = (sizes: readonly (number | null)[]): number | null =>
  sizes.includes(null) ? null : sizes.reduce<number>((sum, size) => sum + size!, 0)

const sizeCell = (bytes: number | null | undefined) => (bytes == null ? null : sizeText(bytes))

const lagCell = (ms: number | null | undefined) => (ms == null ? null : durationText(ms - (ms % 1000)))

/** Topics have no ids before Kafka 2.8. */
const shownId = (id: string) => (id === ZERO_UUID ? null : id)

const summaryOf = ({ name, id, isInternal, replicationFactor, partitions }: TopicDescription) => ({
  name,
  id: shownId(id),
  internal: isInternal,
  partitions: partitions.length,
  replicationFactor,
  offlinePartitions: partitions.filter(isOffline).length,
  underReplicatedPartitions: partitions.filter(isUnderReplicated).length,
  offlineReplicas: partitions.reduce((count, { offlineReplicas }) => count + offlineReplicas.length, 0),
})

type Summary = ReturnType<typeof summaryOf> & { records?: bigint | null; sizeBytes?: number | null; tier?: Tier }

function healthOf({ offlinePartitions, underReplicatedPartitions, offlineReplicas, tier }: Summary): string {
  if (offlinePartitions > 0) return `${offlinePartitions} offline`
  if (underReplicatedPartitions > 0) return `${underReplicatedPartitions} under-replicated`
  if (offlineReplicas > 0) return `${offlineReplicas} on unhealthy brokers`
  return tier?.error ? 'uploads fail' : 'ok'
}

/** A running broker's replicas are reported as offline if it cannot commit, or if their log directory has failed. */
async function nameUnhealthyBrokers({ output }: Context, client: KafkaClient, topics: readonly TopicDescription[]) {
  const ids = new Set(topics.flatMap(({ partitions }) => partitions.flatMap(({ offlineReplicas }) => offlineReplicas)))
  for (const id of ids.size === 0 ? [] : await liveBrokerIds(client)) {
    if (ids.has(id)) output.note(`Broker ${id} is running but unhealthy. Its /readyz and its log say why.`)
  }
}

async function list(context: Context, text: string, options: ListOptions): Promise<void> {
  const { output } = context
  const client = await context.kafka()
  const all = await listTopics(client, { includeInternal: options.internal || options.unhealthy })
  const names = await QueueNames.of(
    context,
    all.map(({ name }) => name),
  )
  const named = all.filter(({ name }) => names.matches(name, text))
  const tiers = options.unhealthy ? await topicTiers(client, named) : null
  const withTier = (topic: TopicDescription): Summary => ({ ...summaryOf(topic), ...tiers?.get(topic.name) })
  const topics = named.filter((topic) => !options.unhealthy || healthOf(withTier(topic)) !== 'ok')
  const rows: Summary[] = options.sizes ? await withSizes(context, client, topics) : topics.map(withTier)
  const recordColumn: Column<Summary> = ['OFFSETS', (row) => row.records]
  const nameColumn = ['NAME', (row: Summary) => row.name] as const
  const columns: Column<Summary>[] = [
    nameColumn,
    ['PARTITIONS', (row) => row.partitions],
    ['REPLICAS', (row) => row.replicationFactor],
    ...(options.sizes ? [recordColumn, ...sizeColumns(rows)] : []),
    ['HEALTH', healthOf],
  ]
  const isFiltered = text !== '' || options.unhealthy
  const whenEmpty = isFiltered ? 'No topic matches.' : 'There are no topics. Create one with: milena topics create NAME'
  // A count would hide the sizes that were asked for, or what is wrong with a queue's topic.
  const hasFaults = rows.some((row) => healthOf(row) !== 'ok' && names.label(row.name) !== row.name)
  const isUnfolded = Boolean(options.queues || options.sizes || isFiltered || hasFaults)
  const table = { rows, columns, nameColumn, noun: 'topics', whenEmpty, isUnfolded }
  output.result(snakeCase(rows), () => names.printFolded(output, table))
  await nameUnhealthyBrokers(context, client, topics)
}

/** For topics and for partitions. */
function sizeColumns<Row extends Pick<Summary, 'sizeBytes' | 'tier'>>(rows: readonly Row[]): Column<Row>[] {
  const onDisk = (row: Row) => sizeCell(row.sizeBytes)
  if (rows.every(({ tier }) => tier === undefined)) return [['SIZE', onDisk, 'right']]
  return [
    ['ON-DISK', onDisk, 'right'],
    ['IN-BUCKET', ({ tier }) => sizeCell(tier?.bucketBytes), 'right'],
    ['UPLOAD-LAG', ({ tier }) => lagCell(tier?.uploadLagMs), 'right'],
  ]
}

/** A caller who has got no size of a topic may not describe the cluster, and would be refused its tiers too. */
const hasSize = (sizes: ReplicaSizes) => (topic: TopicDescription) =>
  topic.partitions.some((one) => sizes.of(one) !== null)

async function withSizes(context: Context, client: KafkaClient, topics: readonly TopicDescription[]) {
  const partitions = topics.flatMap((topic) => topic.partitions)
  const [ranges, sizes] = await Promise.all([offsetRanges(client, partitions), replicaSizes(client, partitions)])
  reportErrors(context, ranges.map(errorOf))
  const rangesOf = Map.groupBy(ranges, ({ topic }) => topic)
  const tiers = await topicTiers(client, topics.filter(hasSize(sizes)))
  return topics.map((topic) => ({
    ...summaryOf(topic),
    records: recordCount(rangesOf.get(topic.name) ?? []),
    sizeBytes: totalSize(topic.partitions.map(sizes.of)),
    ...tiers.get(topic.name),
  }))
}

/** By name, for those of the topics that are tiered. */
async function topicTiers(client: KafkaClient, topics: readonly TopicDescription[]) {
  const names = topics.map(({ name }) => name)
  const configs = await describeTopicConfigs(client, names, { keys: [TIERING_ENABLE] })
  const tiered = topics.filter(({ name }) => enablesTiering(configs.get(name) ?? []))
  const tierOf = await partitionTiers(client, tiered)
  return new Map(tiered.map(({ name, partitions }) => [name, { tier: totalTier(partitions.map(tierOf)) }]))
}

const errorOf = ({ error }: OffsetRange) => error

async function describe(context: Context, name: string): Promise<void> {
  const { output } = context
  const client = await context.kafka()
  const topic = await describeTopic(client, name)
  const [ranges, sizes, configs, names] = await Promise.all([
    offsetRanges(client, topic.partitions),
    replicaSizes(client, topic.partitions),
    ownConfigs(context, client, name),
    QueueNames.of(context, [name]),
  ])
  const tierOf = enablesTiering(configs ?? []) ? await partitionTiers(client, [topic].filter(hasSize(sizes))) : null
  const holds = configs === null ? [] : await holdsOf(context, client, topic, sizes)
  const partitions = topic.partitions.map((one, index) => {
    const { partition, leader, leaderEpoch, replicas, isr, offlineReplicas } = one
    const { start: startOffset, end: endOffset } = ranges[index]!
    const size = { sizeBytes: sizes.of(one), ...(tierOf && { tier: tierOf(one) }) }
    return { partition, leader, leaderEpoch, replicas, isr, offlineReplicas, startOffset, endOffset, ...size }
  })
  const summary: Summary = { ...summaryOf(topic), ...(tierOf && { tier: totalTier(topic.partitions.map(tierOf)) }) }
  const totals = { records: recordCount(ranges), sizeBytes: totalSize(topic.partitions.map(sizes.of)) }
  const values = configs && new Map(configs.map((entry) => [entry.name, shownValue(entry)]))
  output.result(
    snakeCase({ ...summary, ...totals, configs: values, partitions, ...(holds.length > 0 && { holds }) }),
    () => {
      output.fields([
        ['Topic', name],
        ...names.fields(name),
        ['Id', shownId(topic.id)],
        ['Partitions', summary.partitions],
        ['Replicas', summary.replicationFactor],
        ['Offsets', totals.records],
        ...sizeFields(totals.sizeBytes, summary.tier),
        ['Health', healthOf(summary)],
      ])
      output.line()
      output.table(partitions, [
        ['PARTITION', (row) => row.partition],
        ['LEADER', (row) => row.leader],
        ['REPLICAS', (row) => row.replicas],
        ['IN-SYNC', (row) => row.isr],
        ['START', (row) => row.startOffset],
        ['END', (row) => row.endOffset],
        ...sizeColumns(partitions),
      ])
      printUploadErrors(context, partitions)
      printHolds(context, holds)
      if (configs === null || configs.length === 0) return
      output.line()
      printConfigs(output, configs)
    },
  )
  reportErrors(context, ranges.map(errorOf))
}

function sizeFields(sizeBytes: number | null, tier: Tier | undefined): [string, string | null][] {
  if (tier === undefined) return [['Size', sizeCell(sizeBytes)]]
  const lag = lagCell(tier.uploadLagMs)
  return [
    ['On disk', sizeCell(sizeBytes)],
    ['In bucket', sizeCell(tier.bucketBytes)],
    ['Upload lag', tier.pendingBytes ? `${lag}, with ${sizeText(tier.pendingBytes)} in closed segments` : lag],
  ]
}

function printUploadErrors({ output }: Context, partitions: readonly { partition: number; tier?: Tier }[]): void {
  const failing = partitions.filter(({ tier }) => tier?.error)
  if (failing.length === 0) return
  output.line()
  output.table(failing, [
    ['PARTITION', (row) => row.partition],
    ['UPLOAD-ERROR', (row) => row.tier?.error],
  ])
}

/** Asks the brokers that have told a size, because those are up and let this caller describe the cluster. */
async function holdsOf({ output }: Context, client: KafkaClient, topic: TopicDescription, sizes: ReplicaSizes) {
  const ids = topic.partitions.flatMap((one) => one.replicas.filter((id) => sizes.onBroker(one, id) !== null))
  const { holds, failures } = await topicHolds(client, topic.name, [...new Set(ids)])
  for (const { brokerId, error } of failures)
    output.warn(`the holds of broker ${brokerId} are unknown: ${error.message}`)
  return holds.sort((a, b) => a.partition - b.partition || a.brokerId - b.brokerId)
}

function printHolds({ output }: Context, holds: readonly ReplicaHold[]): void {
  if (holds.length === 0) return
  const ends: Readonly<Record<string, string>> = HOLD_REASONS
  output.line()
  output.table(
    [...Map.groupBy(holds, ({ partition, reason }) => `${partition} ${reason}`).values()],
    [
      ['PARTITION', ([first]) => first!.partition],
      ['HOLD', ([first]) => first!.reason],
      ['BROKERS', (all) => all.map(({ brokerId }) => brokerId)],
      ['FROM-OFFSET', (all) => Math.min(...all.map(({ fromOffset }) => fromOffset))],
      ['UNTIL', ([first]) => ends[first!.reason]],
    ],
  )
}

/** null for a caller who may describe the topic but not its configs, as a plain consumer. */
async function ownConfigs({ output }: Context, client: KafkaClient, name: string) {
  try {
    return (await describeConfigs(client, topicResource(name))).filter(({ isOverride }) => isOverride)
  } catch (error) {
    if (!hasCode(error, ErrorCode.TOPIC_AUTHORIZATION_FAILED)) throw error
    output.warn('not authorized to see the configs of the topic')
    return null
  }
}
