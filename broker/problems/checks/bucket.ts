// Uploads and restore points that fail, and restores that await an operator.

import { CATALOG_TOPIC } from '../../../protocol/internal-topics.ts'
import { downloadedTopics, partitionsAwaitingReplicas } from '../../controller/balance/restored-replicas.ts'
import { hasBucket } from '../../metadata/features.ts'
import { isUnconfirmed, topicsToDownload } from '../../metadata/restore-progress.ts'
import { CLUSTER, type Condition, check, type Finding, nodeSubject, topicSubject } from '../condition.ts'
import { anyBucket, itsBucket, itsDisks, itsNetwork, readsOf, SERVICES, theBackup, writesTo } from '../resources.ts'
import type { ProblemSources } from '../sources.ts'

const BUCKET = { type: 'bucket', id: '' } as const
const FAILING = { severity: 'warning', section: 'Tiered storage fails', alerts: ['MilenaTieringFailing'] } as const
const OLD = { severity: 'warning', section: 'The snapshot is old' } as const

const conditions = {
  bucket_unreachable: {
    severity: 'warning',
    section: FAILING.section,
    title: 'The bucket does not respond',
    meaning: 'Nothing is uploaded, and records that are only in the bucket cannot be read.',
    remedy: 'Run `milena doctor --bucket FILE` on the nodes that see this, and on another one, to find the fault.',
    manual: 'guides/tiered-storage.md#when-the-store-fails',
    isObservation: true,
    service: () => SERVICES.bucket,
    breaks: [itsBucket],
    needs: [itsNetwork],
  },
  uploads_failing: {
    ...FAILING,
    title: 'Uploads to the bucket fail',
    meaning: 'The disks fill meanwhile, and a restore would lack the new records.',
    remedy: "Run `milena doctor --bucket FILE` with a node's properties file. Uploads resume by themselves.",
    manual: 'guides/tiered-storage.md#when-the-store-fails',
    unit: 'partition',
    hasPlainDetail: true,
    isObservation: true,
    needs: [itsBucket, itsDisks],
  },
  bucket_failing: {
    ...FAILING,
    title: 'The bucket is not maintained',
    meaning: "The cluster's state or an instance is not saved, or expired objects are not deleted.",
    remedy: "Run `milena doctor --bucket FILE` on that node. For an instance, see the console's page Backups.",
    manual: 'guides/backups.md#turning-backups-on',
    hasPlainDetail: true,
    breaks: [itsBucket],
    needs: [anyBucket, theBackup, writesTo(CATALOG_TOPIC)],
  },
  backup_damaged: {
    ...FAILING,
    severity: 'critical',
    title: 'The bucket has lost objects of the backup',
    meaning: 'A restore would fail, or lack records.',
    remedy:
      'Check `milena.remote.url`, and find out what changes the bucket. `milena backups verify` names what is lost. ' +
      'If the whole bucket is gone, run `milena backups start-over`.',
    manual: 'guides/backups.md#when-the-bucket-loses-objects',
    breaks: [theBackup],
  },
  backup_unreadable: {
    ...FAILING,
    severity: 'critical',
    title: 'The backup cannot be read',
    meaning: 'The bucket has an object of the newest restore point, but does not return it. A restore would fail.',
    remedy: "Act on the error: check the bucket's policy and its KMS key. The cluster keeps trying.",
    manual: 'guides/backups.md#when-the-bucket-loses-objects',
    breaks: [theBackup],
  },
  backup_old: {
    ...OLD,
    alerts: ['MilenaSnapshotOld'],
    title: 'The last complete restore point is old',
    meaning: 'A restore would lose more than the settings allow, by default 2.5 minutes with backups.',
    remedy: 'Run `milena backups take`, which names what it cannot save.',
    needs: [anyBucket, theBackup, writesTo(CATALOG_TOPIC)],
  },
  backups_stopped: {
    ...OLD,
    alerts: ['MilenaSnapshotsStopped'],
    title: 'No node takes restore points',
    meaning: 'That is the job of the leader of `__milena_catalog`.',
    remedy: 'See that this topic has a leader, with the same properties for the bucket as the other nodes.',
    afterMs: 30_000,
    needs: [readsOf(CATALOG_TOPIC)],
  },
  restore_unconfirmed: {
    severity: 'warning',
    alerts: ['MilenaRestoreUnconfirmed'],
    title: 'A restore is not confirmed',
    meaning: 'Retention is off for the restored topics, so the disks and the bucket fill up.',
    remedy: 'Check the restored data and settings, and run `milena backups confirm`.',
    manual: 'guides/restore.md#what-waits-for-the-confirmation',
    hasPlainDetail: true,
  },
} satisfies Record<string, Condition>

type Found = Finding<keyof typeof conditions>

export const bucket = check({
  what: 'tiered storage and backups',
  conditions,
  start: (sources, budget) => async () => {
    const { tiering, metadata } = sources
    const findings: Found[] = []
    const silence = tiering?.reachability.problem
    if (silence) findings.push({ name: 'bucket_unreachable', subject: BUCKET, detail: silence })
    if (isUnconfirmed(metadata.image.configs))
      findings.push({ name: 'restore_unconfirmed', subject: CLUSTER, detail: stageOfRestore(sources) })
    await budget.forEach(tiering?.partitions() ?? [], ({ topic, problem: detail }) => {
      if (detail !== null) findings.push({ name: 'uploads_failing', subject: topicSubject(topic), count: 1, detail })
    })
    for await (const finding of ofRestorePoints(sources)) findings.push(finding)
    return findings
  },
})

/** Empty once only the confirmation is left. */
function stageOfRestore({ config, metadata: { image } }: ProblemSources): string {
  const see = 'see milena backups progress'
  if (topicsToDownload(image).length > 0) return `topics are not served until they are downloaded; ${see}`
  const isCopying = downloadedTopics(image).some((one) => partitionsAwaitingReplicas({ image, config }, one).length > 0)
  return isCopying ? `topics refuse acks=all until they have their replicas; ${see}` : ''
}

async function* ofRestorePoints({ tiering, metadata: { image }, nodeId }: ProblemSources): AsyncGenerator<Found> {
  if (!tiering?.backups) return
  const { backups, bucketProblem, snapshotAgeMs: ageMs } = tiering
  const backupCoordinator = image.brokers.get(image.topics.partition(CATALOG_TOPIC, 0)?.leader ?? -1)
  const isKept =
    backupCoordinator !== undefined && (backupCoordinator.id === nodeId ? ageMs !== null : hasBucket(backupCoordinator))
  if (!isKept && backups.expectedAgeMs !== null) yield { name: 'backups_stopped', subject: CLUSTER }
  const forMs = backups.overdueMs
  if (forMs > 0) yield { name: 'backup_old', subject: CLUSTER, forMs }
  if (bucketProblem === null) return
  yield { name: 'bucket_failing', subject: nodeSubject(nodeId), detail: bucketProblem }
  const { isMarkerLost, isUnreadable, damage } = await backups.status()
  const detail = isMarkerLost ? "the bucket does not have this cluster's backup" : damage
  const name = isUnreadable && !isMarkerLost ? 'backup_unreadable' : 'backup_damaged'
  if (detail !== undefined) yield { name, subject: CLUSTER, detail }
}
