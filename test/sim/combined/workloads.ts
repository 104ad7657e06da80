// The workloads that a run's features call for. Those of the cluster campaign finish after the faults. Those in
// backup/ work on until the disaster, and can judge any restore point.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { GROUP } from '../../broker/delivery/share/share-workload.ts'
import { sendOnce } from '../../harness/send-once.ts'
import { startArchive } from '../backup/archive.ts'
import { startPipeline } from '../backup/pipelines.ts'
import { startJobs } from '../backup/queue.ts'
import type { BackupWorkload } from '../backup/workload.ts'
import { ACKS, retry, WORKLOADS } from '../cluster/campaign.ts'
import { startMixedAcks } from '../cluster/mixed-acks.ts'
import type { Workload } from '../cluster/workload.ts'
import type { TieredStage, TieredWorkload } from '../tiered/topics.ts'
import { hasBucket } from './features.ts'
import { startOldFormats } from './old-formats.ts'
import type { CombinedStage } from './stage.ts'

/** A fetch from the bucket brings one small object, so a workload that finishes must be faster than usual. */
const DRAIN_PACE_MS = 60

/** Resolves to all of them as one workload. */
export async function startFinishing(stage: CombinedStage): Promise<TieredWorkload> {
  const { has, random, startStream } = stage
  const all = has.oldFormats ? [await startOldFormats(stage)] : []
  const stream = startStream && (await startNamed(stage, 'stream', startStream))
  const partitions = stream?.partitions ?? []
  // A stream reads and checks its own topic.
  const keptOffset = (topic: string) => (topic === partitions[0]!.topic ? Number.POSITIVE_INFINITY : 0)
  if (stream !== null) all.push({ ...stream, keptOffset })
  // The audit of the bucket assumes that no committed record is lost.
  if (!hasBucket(has) && stage.choose(ACKS)) all.push(await startMixedAcks(stage, random.fork()))
  // A queue comes last, because the others would go on writing while it waits for its locks.
  const names = [
    stream === null && !stage.isDisaster && random.pick(['records', 'trimmed', 'retries', 'offsets']),
    has.compaction && 'compacted',
    has.delay && 'delayed',
    has.transactions && !has.backups && 'transactions',
    has.shareGroups && 'share',
    has.queues && !has.backups && 'queue',
  ]
  for (const name of names) if (name !== false) all.push(await startNamed(stage, name, WORKLOADS[name]![1]))
  return {
    partitions,
    eventsPerOperation: 400,
    check() {
      for (const one of all) one.check()
    },
    async drain() {
      for (const one of all) await one.drain()
    },
    verify: (logs) => Object.assign({}, ...all.map((one) => one.verify(logs))),
    keptOffset: (topic) => Math.max(0, ...all.map((one) => one.keptOffset?.(topic) ?? 0)),
  }
}

async function startNamed<Started extends Workload>(
  stage: CombinedStage,
  name: string,
  start: (stage: TieredStage) => Promise<Started>,
): Promise<Started> {
  const { cluster, pace } = stage
  let isDraining = false
  const later = (run: () => void) => (isDraining ? cluster.simulation.schedule(DRAIN_PACE_MS, run) : pace.later(run))
  cluster.note(`the ${name} workload starts`)
  const workload = await start({ ...stage, pace: { later } })
  return {
    ...workload,
    async drain() {
      cluster.note(`the ${name} workload finishes`)
      isDraining = name !== 'queue'
      await workload.drain().catch((cause: Error) => {
        throw new Error(`finishing the ${name} workload after the last fault: ${cause.message}`, { cause })
      })
      isDraining = false
    },
  }
}

export async function startLasting(stage: CombinedStage): Promise<BackupWorkload[]> {
  const { has } = stage
  if (!has.backups) return []
  return [
    await startArchive(stage),
    ...(has.transactions || (stage.isDisaster && !has.queues) ? [await startPipeline(stage, has.transactions)] : []),
    ...(has.queues ? [await startJobs(stage)] : []),
  ]
}

/** For a restore point from before the share group had finished. It may also be from before the group existed. */
export async function deleteShareGroup(cluster: CombinedStage['cluster']): Promise<void> {
  const gone: unknown[] = [ErrorCode.NONE, ErrorCode.GROUP_ID_NOT_FOUND]
  await retry(cluster, async () => {
    if (!(await cluster.partitions()).some(({ topic }) => topic === '__consumer_offsets')) return true
    const sent = cluster.nodeIds.map((id) => sendOnce(cluster, id, 'DeleteGroups', 2, { groupsNames: [GROUP] }))
    const codes = (await cluster.runUntilSettled(Promise.all(sent))).map((one) => one?.results[0]?.errorCode)
    return codes.some((code) => gone.includes(code)) || `the deletion of the share group gets ${codes}`
  })
}
