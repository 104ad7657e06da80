// What all brokers have done so far for the topics that are being downloaded.

import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import type { RestoreProgress } from '../../../protocol/backups.ts'
import { countNodes } from '../../../protocol/broker-ids.ts'
import type { DownloadSpec } from '../../../protocol/controller-annotations.ts'
import { sum } from '../../../protocol/sum.ts'
import { eligibleBrokers } from '../../controller/balance/assignments.ts'
import { hasBucket } from '../../metadata/features.ts'
import type { BrokerImage, MetadataImage, PartitionImage, TopicImage } from '../../metadata/image.ts'
import { epochSumOf, isInDownload, settledReplicas, topicsToDownload } from '../../metadata/restore-progress.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { type DownloadSources, sourceOf } from './download-sources.ts'
import { ReportDownloads } from './local-downloads.ts'
import { sizeToRead } from './saved-records.ts'

const CALL_TIMEOUT_MS = 3000

export interface TopicStatus {
  readonly topic: TopicImage
  readonly download: DownloadSpec
  /** The bytes to download for each partition; null if the restore point cannot be read. */
  readonly sizes: readonly number[] | null
  readonly doneSize: number
  readonly isDownloaded: boolean
  readonly problem: string | null
}

export interface DownloadStatus {
  readonly image: MetadataImage
  readonly topics: readonly TopicStatus[]
  /** Those that have responded. */
  readonly brokers: ReadonlyMap<number, { readonly freeSize: number; readonly bytesPerMs: number; leftSize: number }>
  /** Those of them that may be given partitions. */
  readonly targets: readonly number[]
}

/** The broker that downloads the partition, or has downloaded it. */
export const holderOf = (partition: PartitionImage): number => settledReplicas(partition)[0]!

export async function pollDownloads(context: TieringContext, sources: DownloadSources): Promise<DownloadStatus> {
  const { image } = context.metadata
  const budget = new TimeBudget(context.host, 'background', 'restore status')
  const marked = topicsToDownload(image)
  const brokers = await askBrokers(context, marked.length === 0 ? [] : [...image.brokers.values()])
  const topics: TopicStatus[] = []
  for (const [point, some] of Map.groupBy(marked, ({ download }) => download.point)) {
    const snapshot = await sources.snapshot(point).catch(messageOf)
    for (const { topic, download } of some) {
      if (budget.isOver) await budget.next()
      const untouched = { topic, download, doneSize: 0, isDownloaded: false }
      if (typeof snapshot === 'string') {
        topics.push({ ...untouched, sizes: null, problem: snapshot })
        continue
      }
      const sizes = topic.partitions.map((_, index) =>
        isInDownload(download, index) ? sizeToRead(sourceOf(snapshot, download, topic.id, index)) : 0,
      )
      topics.push({
        ...untouched,
        sizes,
        problem: null,
        ...(download.isPlaced && addUp(topic, download, sizes, brokers)),
      })
    }
  }
  return { image, topics, brokers, targets: eligibleBrokers(image).filter((id) => brokers.has(id)) }
}

async function askBrokers({ calls }: TieringContext, brokers: readonly BrokerImage[]) {
  const ask = async ({ id }: BrokerImage) => {
    const report = await calls.toBroker(id, ReportDownloads, {}, CALL_TIMEOUT_MS)
    if (report === null) return []
    const known = { ...report, leftSize: 0, topics: new Map(report.topics.map((one) => [one.topicId, one])) }
    return [[id, known] as const]
  }
  const able = brokers.filter((broker) => !broker.fenced && hasBucket(broker))
  return new Map((await Promise.all(able.map(ask))).flat())
}

/** Also adds the topic to each broker's `leftSize`. */
function addUp(
  topic: TopicImage,
  download: DownloadSpec,
  sizes: readonly number[],
  brokers: Awaited<ReturnType<typeof askBrokers>>,
) {
  const { id, name, partitions } = topic
  const epochSum = epochSumOf(topic)
  let doneSize = 0
  let isDownloaded = true
  let problem: string | null = null
  for (const [leader, indexes] of Map.groupBy(
    download.indexes ?? partitions.keys(),
    (index) => partitions[index]!.leader,
  )) {
    const broker = brokers.get(leader)
    const report = broker?.topics.get(id)
    if (broker === undefined) problem ??= `${name}-${indexes[0]} waits for broker ${holderOf(partitions[indexes[0]!]!)}`
    else broker.leftSize += sum(indexes.map((index) => sizes[index]!)) - (report?.doneSize ?? 0)
    if (report?.problem) problem = `broker ${leader}: ${report.problem}`
    doneSize += report?.doneSize ?? 0
    isDownloaded &&= report?.downloadedAt === epochSum
  }
  return { doneSize, isDownloaded, problem }
}

/** Why the topic's partitions are not given to nodes yet; null if all expected nodes have joined. */
export function awaitedNodes({ targets }: DownloadStatus, { nodeCount = 1, isPlaced }: DownloadSpec): string | null {
  const count = countNodes(targets)
  return isPlaced || count >= nodeCount ? null : `only ${count} of ${nodeCount} nodes have joined`
}

/** `unplaced` has the ids of the topics for which no node has the space. */
export function progressOf(status: DownloadStatus, unplaced: ReadonlySet<string>): Omit<RestoreProgress, 'gaps'> {
  const topics = status.topics.map(({ topic, download, sizes, doneSize, problem }) => {
    const lack = unplaced.has(topic.id) ? `no node has the disk space for ${topic.name}; add disks or nodes` : null
    const known = { name: topic.name, point: download.point, size: sum(sizes ?? []), doneSize }
    return { ...known, problem: problem ?? awaitedNodes(status, download) ?? lack }
  })
  const busy = [...status.brokers.values()].filter(({ leftSize }) => leftSize > 0)
  const leftMs = Math.ceil(Math.max(0, ...busy.map(({ leftSize, bytesPerMs }) => leftSize / bytesPerMs)))
  const isRunning = status.topics.every(({ download, problem }) => download.isPlaced && problem === null)
  return { topics, leftMs: isRunning && Number.isFinite(leftMs) ? leftMs : null }
}
