// This broker's work as the leader of mirrored partitions: a copier for each mirror, the reports for the supervisor,
// and the aborts after a forced promotion.

import { Task } from '../../../host/scheduling/task.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MirrorError } from '../../../protocol/mirrors.ts'
import { type MirrorLink, mirrorLinks } from '../../metadata/mirrored-topics.ts'
import type { Partition } from '../../replication/partition.ts'
import { type PartitionReport, ReportMirrored } from '../calls.ts'
import type { MirrorContext } from '../context.ts'
import { MIRRORS } from '../entries.ts'
import { problemOf } from '../problems.ts'
import { sourceProducerId } from './batches.ts'
import { MirrorCopier } from './copier.ts'
import { abortMarker, openAtSource } from './open-transactions.ts'

const ABORT_RETRY = { firstMs: 100, maxMs: 5000 }
/** All open transactions are aborted and logged, but a report lists only the oldest of each partition. */
const MAX_REPORTED_TRANSACTIONS = 100
const TOO_FEW_REPLICAS =
  'it has too few in-sync replicas in this cluster: start them, ' +
  'or lower min.insync.replicas, which keeps new records on fewer disks'

export class MirrorCopiers {
  readonly #context: MirrorContext
  /** By the name of the mirror. */
  readonly #copiers = new Map<string, MirrorCopier>()
  readonly #aborting: Task
  readonly #markerEnds = new WeakMap<Partition, number>()
  #isUpdateDue = false

  constructor(context: MirrorContext) {
    const { host, catalog, metadata, replicas, privateCalls } = context
    this.#context = context
    this.#aborting = new Task(host, async () => this.#abortOpen(), {
      job: 'aborting the open transactions of a promoted mirror',
      retry: ABORT_RETRY,
      log: (error) =>
        host.logger.warn("the source's open transactions cannot be aborted yet", {
          problem: problemOf(host.logger, error),
        }),
    })
    privateCalls.serve(ReportMirrored, ({ mirror }) => ({
      partitions: this.#led((link) => link.mirror === mirror).map((partition) => this.#report(mirror, partition)),
    }))
    catalog.subscribe(MIRRORS, () => this.#updateSoon())
    metadata.subscribe((_image, { changedConfigs }) => changedConfigs.length > 0 && this.#updateSoon())
    replicas.onLeaderChange(() => this.#updateSoon())
    this.#updateSoon()
  }

  /** By the name of the mirror. */
  get fetchedSizes(): Map<string, number> {
    return new Map(Array.from(this.#copiers, ([name, { fetchedSize }]) => [name, fetchedSize]))
  }

  stop(): void {
    this.#aborting.stop()
    for (const copier of this.#copiers.values()) copier.stop()
  }

  #updateSoon(): void {
    if (!this.#isUpdateDue) this.#context.host.timers.endOfTurn(() => this.#update())
    this.#isUpdateDue = true
  }

  #update(): void {
    this.#isUpdateDue = false
    if (this.#aborting.isStopped) return
    for (const [name, copier] of this.#copiers) {
      if (copier.source.isDefined) continue
      copier.stop()
      this.#copiers.delete(name)
    }
    for (const { key, value } of this.#context.catalog.list(MIRRORS)) {
      const copier = this.#copiers.get(key) ?? new MirrorCopier(this.#context, value)
      this.#copiers.set(key, copier)
      copier.update()
    }
    this.#aborting.wake()
  }

  #led(isWanted: (link: MirrorLink) => boolean): Partition[] {
    const { metadata, replicas } = this.#context
    const { configs, topics } = metadata.image
    return [...mirrorLinks(configs)]
      .flatMap(([name, link]) => (isWanted(link) ? (topics.byName(name) ?? []) : []))
      .flatMap(({ id, partitions }) => partitions.flatMap((_, index) => replicas.partitionById(id, index) ?? []))
      .filter(({ isLeader }) => isLeader)
  }

  /** Every leader of such a partition does this, because its predecessor's markers may not have been committed. */
  #abortOpen(): number | null {
    let isPending = false
    for (const partition of this.#led(({ isForced }) => isForced)) {
      try {
        isPending = this.#abortIn(partition) || isPending
      } catch (error) {
        this.#aborting.report(error)
        isPending = true
      }
    }
    return isPending ? ABORT_RETRY.maxMs : null
  }

  /** Returns whether the partition has to be looked at again, because a failed write would remove its markers. */
  #abortIn(partition: Partition): boolean {
    const { clock, logger } = this.#context.host
    partition.pause?.end()
    const { log, topic, index } = partition
    for (const open of openAtSource(log)) {
      const { errorCode, errorMessage } = partition.appendAsLeader(abortMarker(log, open, clock.now()), 'coordinator')
      if (errorCode !== ErrorCode.NONE) throw new MirrorError('unavailable', `${topic}-${index}: ${errorMessage}`)
      this.#markerEnds.set(partition, log.logEndOffset)
      const fields = { producerId: String(sourceProducerId(open.producerId)), firstOffset: open.firstOffset }
      logger.warn("a forced promotion aborts a transaction of the mirror's source", {
        partition: `${topic}-${index}`,
        ...fields,
      })
    }
    return log.writtenEndOffset < (this.#markerEnds.get(partition) ?? 0)
  }

  #report(mirror: string, partition: Partition): PartitionReport {
    const { topicId, index, leaderEpoch, committedOffset, log } = partition
    const { logEndOffset: endOffset } = log
    const { isVerified = false, isFailed = false, problem = null } = this.#copiers.get(mirror)?.copyOf(partition) ?? {}
    const stall = partition.leader!.isBelowMinIsr ? TOO_FEW_REPLICAS : null
    const place = {
      topicId,
      index,
      leaderEpoch,
      linkVersion: log.config.mirror?.version ?? -1,
      endOffset,
      committedOffset,
    }
    try {
      const open = openAtSource(log)
        .slice(0, MAX_REPORTED_TRANSACTIONS)
        .map(({ producerId, firstOffset }) => ({ producerId: String(sourceProducerId(producerId)), firstOffset }))
      return { ...place, unsettled: whyUnsettled(partition), isVerified, isFailed, problem: stall ?? problem, open }
    } catch (error) {
      const problem = problemOf(this.#context.host.logger, error)
      return { ...place, unsettled: problem, isVerified: false, isFailed, problem, open: [] }
    }
  }
}

/** The cut has to be the end of every replica that may lead next. Below the minimum, some are outside the ISR. */
function whyUnsettled({ leader, committedOffset, log: { logEndOffset } }: Partition): string | null {
  if (leader!.isBelowMinIsr) return TOO_FEW_REPLICAS
  const { followers, members } = leader!.isr
  const isReplicated = followers.every((one) => one.endOffset === logEndOffset || !members.includes(one.brokerId))
  return isReplicated && committedOffset === logEndOffset ? null : 'its replicas have yet to store the last records'
}
