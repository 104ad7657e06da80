// Leads the download of topics from a restore point, as the catalog's leader. It serves both a restore that is spread
// over several nodes and a single topic that is brought back.
//
//   `fill` is set on the topic   ─▶ each partition gets one broker ─▶ all have downloaded ─▶ `fill` is removed
//                                    (download-placement.ts)           (local-downloads.ts)   ─▶ the replicas grow
//
// No replica leads while that annotation exists. So clients see all records or none, and a partition can be given to
// another broker at any time. All state is in the metadata and in the logs, so any node can take over. The restore is
// finished when the partitions also have enough replicas (replica-progress.ts). One that loses its only copy before
// that gets the annotation `fill` again (repeated-downloads.ts).

import { alterConfigs } from '../../../client/admin/configs.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { mapInWindows, OUTER_WINDOW_SIZE } from '../../../host/scheduling/in-windows.ts'
import { BackupError, type RestoreProgress } from '../../../protocol/backups.ts'
import { sum } from '../../../protocol/sum.ts'
import { NO_LEADER } from '../../controller/partitions/partition-change.ts'
import { LeaderTask } from '../../coordinator/catalog/leader-task.ts'
import { topicAnnotations } from '../../metadata/controller-annotations.ts'
import type { PartitionImage, TopicImage } from '../../metadata/image.ts'
import { CHANGE_DOWNLOAD, type DownloadChange, epochSumOf, isUnfinished } from '../../metadata/restore-progress.ts'
import { messageOf, type TieringContext } from '../context.ts'
import { type Placement, placeDownloads } from './download-placement.ts'
import type { DownloadSources } from './download-sources.ts'
import {
  awaitedNodes,
  type DownloadStatus,
  holderOf,
  pollDownloads,
  progressOf,
  type TopicStatus,
} from './download-status.ts'
import { forgetGapsOfDeleted, listGaps } from './gaps.ts'
import { type QueuePositionsOptions, writeQueuePositions } from './queue-positions.ts'
import { awaitsSecondNode, repeatedDownloadChanges, topicsWithRepeatableDownload } from './repeated-downloads.ts'
import { shortageOfNodes, topicsAwaitingReplicas } from './replica-progress.ts'

export const PROGRESS_MS = 10_000
const POLL_MS = 500
const CATCH_UP_MS = 5000
/** Their JSON has to fit into a config's value. */
const MOVES_PER_REQUEST = 1000
/** In place of a broker's id: the nodes that have yet to join. */
const EXPECTED_NODES = -1

type Writers = Pick<QueuePositionsOptions, 'client' | 'shareState' | 'signal'>

export class DownloadCoordinator {
  readonly #context: TieringContext
  readonly #sources: DownloadSources
  readonly #writers: Writers
  readonly #task: LeaderTask
  /** The topics that the last step has found. */
  #downloading: RestoreProgress['topics'] = []
  /** Since when each broker has been waited for, on the monotonic clock. */
  #waits = new Map<number, number>()
  /** null while no topic is being downloaded. */
  #loggedAtMs: number | null = null

  constructor(context: TieringContext, sources: DownloadSources, writers: Writers) {
    const { host, metadata } = context
    this.#context = context
    this.#sources = sources
    this.#writers = writers
    this.#task = new LeaderTask(context, {
      step: () => this.#step(),
      onDeposed: () => {
        this.#waits.clear()
        this.#downloading = []
      },
      job: 'coordinating a restore',
      retry: { firstMs: POLL_MS, maxMs: PROGRESS_MS },
      log: (error) => host.logger.warn('restore: a step has failed, and is repeated', { error: messageOf(error) }),
    })
    writers.signal.addEventListener('abort', () => this.#task.stop())
    metadata.subscribe(({ configs }, { changedConfigs, deletedTopics }) => {
      if (deletedTopics.length > 0 || changedConfigs.some(({ name }) => isUnfinished(topicAnnotations(configs, name))))
        this.#task.wake()
    })
  }

  /** Empty unless this node leads the catalog. */
  get unfinished(): RestoreProgress['topics'] {
    const { catalog, config, metadata } = this.#context
    return catalog.isLeader ? [...this.#downloading, ...topicsAwaitingReplicas({ image: metadata.image, config })] : []
  }

  /** On any broker. Of all topics if `only` is null. Rejects with BackupError or CatalogUnavailable. */
  async progress(only: string | null): Promise<RestoreProgress> {
    const { catalog, config, metadata } = this.#context
    await this.#catchUp()
    if (only !== null && !metadata.image.topics.byName(only)) throw new BackupError(`the topic ${only} does not exist`)
    const status = await pollDownloads(this.#context, this.#sources)
    const { topics, leftMs } = progressOf(status, (await this.#place(status, () => false)).unplaced)
    if (catalog.exists) await catalog.sync()
    const state = { image: status.image, config }
    const downloading = topics.filter(({ name }) => name === (only ?? name))
    const copying = topicsAwaitingReplicas(state, only)
    const shortage = shortageOfNodes(state, only)
    return {
      topics: [...downloading, ...copying],
      leftMs: downloading.length === 0 && copying.length > 0 ? null : leftMs,
      gaps: listGaps(this.#context, only),
      ...(shortage && { shortage }),
    }
  }

  async #step(): Promise<number | null> {
    await forgetGapsOfDeleted(this.#context)
    const status = await pollDownloads(this.#context, this.#sources)
    const isStranded = ({ leader }: PartitionImage) => !status.brokers.has(leader)
    const overdue = this.#overdue(status, isStranded)
    // A running broker that is not elected has lost the partition's disk, so there is nothing to wait for.
    const lacksDisk = (one: PartitionImage) => one.leader === NO_LEADER && status.brokers.has(holderOf(one))
    const isAbandoned = (one: PartitionImage) => lacksDisk(one) || (isStranded(one) && overdue.has(holderOf(one)))
    const { moves, unplaced } = await this.#place(status, isAbandoned)
    const progress = progressOf(status, unplaced)
    this.#downloading = progress.topics
    this.#log(progress)
    if (status.topics.length === 0 && topicsWithRepeatableDownload(status.image).length === 0) return null
    const movesOf = Map.groupBy(moves, ({ topic }) => topic)
    const isDue = ({ topic, download, isDownloaded }: TopicStatus): boolean => {
      if (download.isPlaced) return isDownloaded || movesOf.has(topic)
      const hasNodes = awaitedNodes(status, download) === null || overdue.has(EXPECTED_NODES)
      return hasNodes && movesOf.has(topic) && !unplaced.has(topic.id)
    }
    const due = status.topics.filter(isDue)
    await mapInWindows(due, (one) => this.#advance(one, movesOf.get(one.topic) ?? []), OUTER_WINDOW_SIZE)
    const changes = repeatedDownloadChanges(
      { image: status.image, config: this.#context.config },
      overdue.has(EXPECTED_NODES),
    )
    await mapInWindows(changes, ({ topic, change }) => this.#send(topic, change), OUTER_WINDOW_SIZE)
    if (due.length + changes.length > 0) await this.#catchUp()
    return POLL_MS
  }

  #place(status: DownloadStatus, isAbandoned: (partition: PartitionImage) => boolean): Promise<Placement> {
    return new TimeBudget(this.#context.host, 'background', 'restore placement').run(
      placeDownloads(status, isAbandoned),
    )
  }

  /** The brokers without which the restore goes on. */
  #overdue(status: DownloadStatus, isStranded: (partition: PartitionImage) => boolean): Set<number> {
    const { host, config } = this.#context
    const nowMs = host.clock.monotonic()
    const awaited = status.topics.flatMap(({ topic, download }) =>
      awaitedNodes(status, download) ? EXPECTED_NODES : topic.partitions.filter(isStranded).map(holderOf),
    )
    if (awaitsSecondNode(status.image)) awaited.push(EXPECTED_NODES)
    this.#waits = new Map(awaited.map((id) => [id, this.#waits.get(id) ?? nowMs]))
    const latestMs = nowMs - config.get('milena.auto.balance.delay.ms')
    return new Set(awaited.filter((id) => this.#waits.get(id)! <= latestMs))
  }

  async #advance({ topic, download, isDownloaded }: TopicStatus, moves: Placement['moves']): Promise<void> {
    // A partition that is downloaded again has its positions already.
    if (isDownloaded && download.idPrefix !== undefined && download.indexes === undefined) {
      const snapshot = await this.#sources.snapshot(download.point)
      const { image } = this.#context.metadata
      await writeQueuePositions({ ...this.#context, ...this.#writers, image, snapshot }, topic, download)
    }
    if (isDownloaded) return await this.#send(topic, { filledAt: epochSumOf(topic) })
    const left = moves.map(({ index, brokerId }) => [index, brokerId] as const)
    while (left.length > 0 && this.#task.isActive) {
      const holders = left.splice(0, MOVES_PER_REQUEST)
      await this.#send(topic, { holders, isPlaced: left.length === 0 })
    }
  }

  /** The request names the cluster, because not even a broker may alter the configs of a reserved topic. */
  #send({ id: topicId }: TopicImage, change: Omit<DownloadChange, 'topicId'>): Promise<void> {
    const value = JSON.stringify({ topicId, ...change })
    return alterConfigs(this.#writers.client, { type: 'broker', name: '' }, { [CHANGE_DOWNLOAD]: value })
  }

  async #catchUp(): Promise<void> {
    if (!(await this.#context.metadata.catchUp(CATCH_UP_MS))) throw new BackupError('the controller does not respond')
  }

  #log({ topics, leftMs }: Omit<RestoreProgress, 'gaps'>): void {
    const { logger, clock } = this.#context.host
    if (topics.length === 0) {
      if (this.#loggedAtMs !== null) logger.info('restore: all topics are served')
      this.#loggedAtMs = null
      return
    }
    if (this.#loggedAtMs !== null && clock.monotonic() - this.#loggedAtMs < PROGRESS_MS) return
    this.#loggedAtMs = clock.monotonic()
    const problem = topics.find((one) => one.problem !== null)?.problem
    const fields = progressFields(sum(topics.map((one) => one.doneSize)), sum(topics.map((one) => one.size)), leftMs)
    logger.info('restore: downloading records', { ...fields, topics: topics.length, ...(problem && { problem }) })
  }
}

export function progressFields(doneSize: number, size: number, leftMs: number | null) {
  return { bytes: doneSize, of: size, secondsLeft: Number.isFinite(leftMs) ? Math.ceil(leftMs! / 1000) : 'unknown' }
}
