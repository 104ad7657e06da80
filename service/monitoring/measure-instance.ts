// Measures an instance through its internal listener. What a broker does not tell is left out, and never guessed.

import { type NodeMeasurement, UNKNOWN_LAG } from '../../broker/api/service-port.ts'
import { groupLags, isUncounted, type PartitionLag } from '../../client/admin/lag.ts'
import { describeLogDirs } from '../../client/admin/log-dirs.ts'
import { offsetRanges } from '../../client/admin/offsets.ts'
import { listTopics, type TopicDescription } from '../../client/admin/topics.ts'
import { ClientError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { isInternalTopic } from '../../protocol/internal-topics.ts'
import { sum } from '../../protocol/sum.ts'
import { ServiceError } from '../errors.ts'
import { createInstanceContext, type InstanceContext } from '../instances/context.ts'
import type { Instance } from '../instances/definition.ts'
import { storagePerBroker } from '../instances/limits.ts'
import { firstGroups, measureBroker } from '../instances/reports.ts'
import type { ServiceParts } from '../parts.ts'
import type { Measurement, MetricName } from './metrics.ts'
import { type Growth, NO_GROWTH, ofLeaders, type Traffic, type TrafficMeter } from './traffic.ts'

/** The first by name get series of their own. */
const MAX_TOPICS = 200
const MAX_GROUPS = 100

export interface InstanceRound {
  readonly instance: Instance
  readonly meter: TrafficMeter
  readonly slot: number
  /** Gets each measurement as soon as it is made, so that a broker that hangs does not hold up the others'. */
  readonly record: (measurement: Measurement) => void
}

/** `labels` are those after the instance's id. */
type Recorder = (metric: MetricName, labels: readonly string[], value: number, periodCount?: number) => void

/** null if the instance, or the broker that is needed, does not serve. */
async function ifServed<Result>(attempt: Promise<Result>): Promise<Result | null> {
  try {
    return await attempt
  } catch (error) {
    if (error instanceof ClientError || error instanceof ServiceError) return null
    throw error
  }
}

export function instanceMeasurer(parts: ServiceParts, periodMs: number): (round: InstanceRound) => Promise<void> {
  const context = createInstanceContext(parts)
  return (round) => measure(context, round, periodMs)
}

async function measure({ services, clients }: InstanceContext, round: InstanceRound, periodMs: number): Promise<void> {
  const { instance, meter, slot } = round
  const record: Recorder = (metric, labels, value, periodCount = 1) =>
    round.record({ metric, labels: [instance.id, ...labels], value, periodCount })
  const client = await ifServed(clients.service(instance))
  const listing = Promise.resolve(client && ifServed(listTopics(client)))
  const detailed = async () => (await listing)?.slice(0, MAX_TOPICS) ?? []

  const byBroker = new Map<number, Traffic>()
  const recordBroker = async (brokerId: number): Promise<NodeMeasurement | null> => {
    const report = client && (await ifServed(measureBroker(client, brokerId)))
    record('broker_alive', [String(brokerId)], report === null ? 0 : 1)
    const traffic = report && meter.advance(brokerId, slot, report)
    if (traffic === null) return report
    byBroker.set(brokerId, traffic)
    recordRates(record, 'broker', [String(brokerId)], ofUsers(traffic), traffic.periodCount, periodMs)
    return report
  }
  const measureBrokers = async () => {
    const reports = await Promise.all(instance.brokers.map(({ id }) => recordBroker(id)))
    const lags = reports.map((report) => report?.lag ?? UNKNOWN_LAG)
    if (!lags.includes(UNKNOWN_LAG)) record('group_msgs', [], sum(lags))
    const topics = await listing
    if (topics !== null) recordSums(record, byBroker, topics, periodMs)
  }
  const measureContents = async () => {
    const [all, topics] = [await listing, await detailed()]
    if (client === null || all === null) return
    record('current_topics', [], all.length)
    record('current_partitions', [], sum(all.map(({ partitions }) => partitions.length)))
    const capacity = storagePerBroker(services.config, instance)
    await Promise.all([
      ifServed(measureStorage(record, client, instance, capacity, topics)),
      ifServed(countMessages(record, client, topics)),
      ifServed(measureGroups(record, client)),
    ])
  }
  await Promise.all([measureBrokers(), measureContents()])
}

const ofUsers = ({ topics }: Traffic): Growth[] =>
  [...topics].flatMap(([name, growth]) => (isInternalTopic(name) ? [] : growth))

/** `grown` took `periodCount` periods. */
function recordRates(
  record: Recorder,
  level: 'instance' | 'broker' | 'topic',
  labels: string[],
  grown: readonly Growth[],
  periodCount: number,
  periodMs: number,
): void {
  const rate = (counter: keyof Growth) => sum(grown.map((one) => one[counter])) / ((periodCount * periodMs) / 1000)
  record(`${level}_messages_in_rate`, labels, rate('recordsIn'), periodCount)
  record(`${level}_bytes_in_rate`, labels, rate('bytesIn'), periodCount)
  record(`${level}_bytes_out_rate`, labels, rate('bytesOut'), periodCount)
}

/** The rates that several brokers contribute to. */
function recordSums(
  record: Recorder,
  byBroker: ReadonlyMap<number, Traffic>,
  topics: readonly TopicDescription[],
  periodMs: number,
): void {
  const add = (over: readonly TopicDescription[], labels: string[], grownIn: (traffic: Traffic) => Growth[]) => {
    const whole = ofLeaders(
      byBroker,
      over.flatMap(({ partitions }) => partitions),
    )
    if (whole === null) return
    const inCommonPeriods: Recorder = (metric, own, value) => record(metric, own, value, whole.periodCount)
    const level = labels.length === 0 ? 'instance' : 'topic'
    for (const part of whole.parts)
      recordRates(inCommonPeriods, level, labels, grownIn(part), part.periodCount, periodMs)
  }
  add(topics, [], ofUsers)
  for (const topic of topics.slice(0, MAX_TOPICS)) {
    add([topic], [topic.name], (traffic) => [traffic.topics.get(topic.name) ?? NO_GROWTH])
  }
}

async function measureStorage(
  record: Recorder,
  client: KafkaClient,
  { brokers }: Instance,
  capacity: number,
  topics: readonly TopicDescription[],
): Promise<void> {
  const { logDirs, failures } = await describeLogDirs(client, { brokerIds: brokers.map(({ id }) => id) })
  const sizeOf = (replicas: readonly { sizeBytes: number }[]) => sum(replicas.map(({ sizeBytes }) => sizeBytes))
  for (const [brokerId, own] of Map.groupBy(logDirs, (logDir) => logDir.brokerId)) {
    if (own.some(({ isOffline }) => isOffline)) continue
    const size = sizeOf(own.flatMap(({ replicas }) => replicas))
    record('broker_data_size', [String(brokerId)], size)
    record('broker_disk_usage', [String(brokerId)], (100 * size) / capacity)
  }
  if (failures.length > 0 || logDirs.some(({ isOffline }) => isOffline)) return
  const all = logDirs.flatMap(({ replicas }) => replicas)
  record('instance_data_size', [], sizeOf(all))
  const byTopic = Map.groupBy(all, ({ topic }) => topic)
  for (const { name } of topics) record('topic_data_size', [name], sizeOf(byTopic.get(name) ?? []))
}

async function countMessages(record: Recorder, client: KafkaClient, topics: readonly TopicDescription[]) {
  const all = topics.flatMap(({ name, partitions }) => partitions.map((_, partition) => ({ topic: name, partition })))
  for (const [name, ranges] of Map.groupBy(await offsetRanges(client, all), ({ topic }) => topic)) {
    if (ranges.some(({ end }) => end === null)) continue
    record('topic_messages', [name], sum(ranges.map(({ start, end }) => Number(end! - start!))))
  }
}

async function measureGroups(record: Recorder, client: KafkaClient): Promise<void> {
  const { groups } = await firstGroups(client, MAX_GROUPS)
  const recordLag = (level: 'consumer' | 'topic', labels: string[], all: readonly PartitionLag[]) => {
    const partitions = all.filter(({ lag }) => lag !== null)
    if (partitions.length === 0 || all.some(isUncounted)) return
    record(`${level}_messages_consumed`, labels, sum(partitions.map(({ end, lag }) => Number(end! - lag!))))
    record(`${level}_messages_remained`, labels, sum(partitions.map(({ lag }) => Number(lag))))
  }
  for (const { id, partitions } of await groupLags(client, groups)) {
    recordLag('consumer', [id], partitions)
    for (const [name, own] of Map.groupBy(partitions, ({ topic }) => topic)) recordLag('topic', [id, name], own)
  }
}
