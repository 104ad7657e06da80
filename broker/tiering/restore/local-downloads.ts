// One broker's part in downloading topics (download-coordinator.ts): it keeps its replicas of them from leading,
// downloads their records, and reports how far it has come. It stores nothing, because a log shows whether it is
// complete.

import { sleep } from '../../../host/scheduling/sleep.ts'
import { Task } from '../../../host/scheduling/task.ts'
import type { DownloadSpec } from '../../../protocol/controller-annotations.ts'
import { array, float64, string, uuid, versions } from '../../../protocol/schema.ts'
import type { TopicImage } from '../../metadata/image.ts'
import { downloadOf, epochSumOf, isInDownload, topicsToDownload } from '../../metadata/restore-progress.ts'
import { privateCall } from '../../network/peers/private-calls.ts'
import type { Partition } from '../../replication/partition.ts'
import { messageOf, type TieringContext } from '../context.ts'
import type { KeyWrapper } from '../points/snapshot-store.ts'
import { retryingStore } from '../retrying-store.ts'
import { Download, type DownloadOptions, freeSizeOf, isDownloaded, type Job } from './download.ts'
import { type DownloadSources, sourceOf } from './download-sources.ts'
import { batchRenewer, unwrapSavedKeys } from './renewed-batches.ts'

export const ReportDownloads = privateCall(
  'ReportFills',
  versions(0, 0, { flexible: 0 }),
  {},
  {
    freeSize: float64(),
    bytesPerMs: float64(),
    topics: array({
      topicId: uuid(),
      doneSize: float64(),
      /** The topic's `epochSumOf` at which this broker has downloaded all its partitions; -1 if it has not. */
      downloadedAt: float64(),
      problem: string({ nullable: true }),
    }),
  },
)

/** Partitions that arrive within this time are downloaded together, and so share the requests for their packs. */
const GATHER_MS = 100
/** Each attempt downloads a log from its start. */
const RETRY = { firstMs: 1000, maxMs: 600_000 }

interface Held {
  job?: Job
  problem?: string
}

export class LocalDownloads {
  readonly #context: TieringContext
  readonly #options: DownloadOptions
  readonly #held = new Map<Partition, Held>()
  #download: Download
  #task: Task | null = null

  constructor(context: TieringContext, replicas: DownloadOptions['replicas'], signal: AbortSignal) {
    this.#context = context
    this.#options = { ...context, replicas, signal, store: retryingStore(context.host, context.store, signal) }
    this.#download = new Download(this.#options)
  }

  start(sources: DownloadSources, master: KeyWrapper): void {
    const { host, calls, metadata } = this.#context
    const log = (error: unknown) => host.logger.error('restore: a download has failed', { error: messageOf(error) })
    const task = new Task(host, () => this.#step(sources, master), {
      job: 'downloading restored records',
      retry: RETRY,
      logFromMs: 8 * RETRY.firstMs,
      log,
    })
    this.#task = task
    this.#options.signal.addEventListener('abort', () => task.stop())
    calls.serve(ReportDownloads, () => ({
      freeSize: freeSizeOf(this.#options),
      bytesPerMs: this.#download.bytesPerMs,
      topics: topicsToDownload(metadata.image).map(({ topic, download }) => this.#reportOf(topic, download)),
    }))
    if (this.#held.size > 0) task.wake()
  }

  /** Whether an elected replica has to wait. */
  holds(partition: Partition): boolean {
    const { metadata, config } = this.#context
    if (this.#downloadOf(partition) !== undefined) {
      if (!this.#held.has(partition)) this.#held.set(partition, {})
      if (this.#held.get(partition)!.job === undefined) this.#task?.wake()
      return true
    }
    if (!this.#held.has(partition)) return false
    // The annotation may be gone together with the topic, or because another broker has downloaded the partition.
    if (metadata.image.topics.byId(partition.topicId)?.partitions[partition.index]?.leader !== config.nodeId)
      return true
    this.forget(partition)
    return false
  }

  has(partition: Partition): boolean {
    return this.#held.has(partition)
  }

  forget(partition: Partition): void {
    this.#held.delete(partition)
  }

  #downloadOf({ topic, topicId, index }: Partition): DownloadSpec | undefined {
    const { configs, topics } = this.#context.metadata.image
    return topics.byId(topicId) && downloadOf(configs, topic, index)
  }

  async #step(sources: DownloadSources, master: KeyWrapper): Promise<null> {
    await sleep(this.#context.host.timers, GATHER_MS, this.#options.signal)
    let failure: string | null = null
    const fail = (partition: Partition, problem: string): void => {
      const held = this.#held.get(partition)
      if (held === undefined) return
      held.problem = problem
      failure = problem
    }
    const unplanned = [...this.#held].filter(([, { job }]) => job === undefined)
    for (const [download, entries] of Map.groupBy(unplanned, ([partition]) => this.#downloadOf(partition))) {
      if (!download?.isPlaced) continue
      await this.#plan(sources, master, download, entries).catch((error: unknown) => {
        for (const [partition] of entries) fail(partition, messageOf(error))
      })
    }
    const jobs = [...this.#held.values()].flatMap(({ job }) => job ?? [])
    this.#download = new Download({ ...this.#options, onAdvance: () => this.#task?.advance() })
    try {
      await this.#download.run(jobs, ({ partition }, problem) => fail(partition, problem))
    } catch (error) {
      for (const { partition } of jobs) fail(partition, messageOf(error))
    }
    if (failure !== null) throw new Error(failure)
    return null
  }

  /** For partitions of one topic. */
  async #plan(
    sources: DownloadSources,
    master: KeyWrapper,
    download: DownloadSpec,
    entries: [Partition, Held][],
  ): Promise<void> {
    const { host, config } = this.#context
    const { point, sourceId } = download
    const snapshot = await sources.snapshot(point)
    const keys = sourceId === undefined ? null : await unwrapSavedKeys(master, snapshot, sourceId)
    const acceptsGaps =
      download.acceptsGaps ?? (sourceId === undefined && config.get('milena.remote.restore.accept.gaps'))
    for (const [partition, held] of entries) {
      const renewal = keys && { renewer: () => batchRenewer(host.random, keys, download, partition) }
      const source = sourceOf(snapshot, download, partition.topicId, partition.index)
      held.job = { ...source, ...renewal, partition, acceptsGaps, isOutdated: () => this.#held.get(partition) !== held }
    }
  }

  #reportOf(topic: TopicImage, download: DownloadSpec) {
    const own = topic.partitions.flatMap(({ leader, leaderEpoch }, index): Held | [] => {
      if (leader !== this.#context.config.nodeId || !isInDownload(download, index)) return []
      const partition = this.#options.replicas.partitionById(topic.id, index)
      return (partition?.leaderEpoch === leaderEpoch && this.#held.get(partition)) || {}
    })
    const unfinished = own.filter(({ job }) => job === undefined || !isDownloaded(job))
    // A log that has made progress in this attempt has got over the problem of the last one.
    const stuck = unfinished.find(({ job, problem }) => problem && !(job && this.#download.doneSizeOf(job) > 0))
    return {
      topicId: topic.id,
      doneSize: own.reduce((all, { job }) => all + (job ? this.#download.doneSizeOf(job) : 0), 0),
      downloadedAt: unfinished.length === 0 ? epochSumOf(topic) : -1,
      problem: stuck?.problem ?? null,
    }
  }
}
