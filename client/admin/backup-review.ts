// What a disaster would lose right now, in the words that `milena doctor --production` and the console share.

import type { BackupStatus } from '../../protocol/backups.ts'

export interface BackupRisk {
  readonly status: 'problem' | 'warning' | 'note'
  readonly cause:
    | 'no-backup'
    | 'backup-old'
    | 'backup-damaged'
    | 'backup-differs'
    | 'not-saved'
    | 'no-master-key'
    | 'unconfirmed-restore'
    | 'rehearsal'
  readonly message: string
  readonly remedy: string
}

/** The REST API has the remedy in the field `cure`. */
export const riskJson = ({ remedy, ...rest }: BackupRisk) => ({ ...rest, cure: remedy })

const MAX_NAMED = 5

const risk = (
  status: BackupRisk['status'],
  cause: BackupRisk['cause'],
  message: string,
  remedy: string,
): BackupRisk => ({
  status,
  cause,
  message,
  remedy,
})

/** A cluster without a bucket has this risk too, after its metadata was rolled back. */
export const UNCONFIRMED_RESTORE = risk(
  'warning',
  'unconfirmed-restore',
  'the restore is not confirmed, so retention is off for the restored topics',
  'Check the restored data and settings, and run milena backups confirm.',
)

/** `backup` is null without a bucket. `isOn` is a broker's milena.backup.enable. The most severe risks come first. */
export function* backupRisks(
  backup: BackupStatus | null,
  brokers: readonly { readonly id: number; readonly isOn: boolean }[],
): Generator<BackupRisk> {
  const off = brokers.filter(({ isOn }) => !isOn).map(({ id }) => id)
  if (off.length > 0 && off.length < brokers.length) {
    const message = `the brokers differ in milena.backup.enable, which is off on ${listOf(off, off.length)}`
    yield risk(
      'problem',
      'backup-differs',
      message,
      'Give every node the same value, or a failover changes what is saved.',
    )
  } else if (backup === null) {
    const remedy = 'Unless you back up the disks, set milena.backup.enable and milena.remote.url on every node.'
    yield risk('note', 'no-backup', 'the cluster saves nothing in a bucket', remedy)
  }
  if (backup?.restore === 'rehearsal') {
    const message = 'this node is a rehearsal, and nothing that clients write here is saved'
    yield risk(
      'warning',
      'rehearsal',
      message,
      'Keep applications away from it, and delete its directories afterwards.',
    )
  } else if (backup !== null) yield* risksOfBucket(backup)
}

function* risksOfBucket(backup: BackupStatus): Generator<BackupRisk> {
  const { ageMs, problem, unsavedTopics, unsavedTopicCount, instanceCount } = backup
  if (!backup.hasMasterKey) {
    const message = 'without a master key, a restore lacks access keys and the other secrets'
    const remedy = 'Set milena.encryption.key.file on every node, and keep a copy of the key outside the cluster.'
    yield risk('problem', 'no-master-key', message, remedy)
  }
  if (backup.isMarkerLost) {
    const remedy = 'Check milena.remote.url on every node. If the old bucket is gone, run milena backups start-over.'
    yield risk('problem', 'backup-damaged', "the bucket does not have this cluster's backup", remedy)
  } else if (backup.damage !== undefined) {
    const remedy = backup.isUnreadable
      ? "Check the bucket's policy and its KMS key."
      : 'Find out what changes the bucket. milena backups verify names what each restore point lacks.'
    yield risk('problem', 'backup-damaged', backup.damage, remedy)
  }
  if (ageMs === null || ageMs > backup.expectedAgeMs) {
    const message = problem === null ? ageText(ageMs) : `${ageText(ageMs)}: ${problem}`
    const isNew = ageMs === null && problem === null
    yield risk(
      isNew ? 'warning' : 'problem',
      'backup-old',
      message,
      'Run milena backups take, which names what it cannot save.',
    )
  }
  if (backup.restore === 'unconfirmed') yield UNCONFIRMED_RESTORE
  if (unsavedTopicCount > 0) {
    const names = unsavedTopics.length === 0 ? '' : `: ${listOf(unsavedTopics, unsavedTopicCount)}`
    const message = `a restore lacks the records of ${countOf(unsavedTopicCount, 'topic')}${names}`
    const remedy =
      'If you need them, set milena.backup.enable=true on every node, and do not turn it off for the topic.'
    yield risk('warning', 'not-saved', message, remedy)
  }
  if (instanceCount > 0) {
    const message = `a restore lacks ${countOf(instanceCount, 'dedicated instance')}`
    const remedy = "Instances need milena.backup.enable and a master key. The console's page of backups has details."
    yield risk('warning', 'not-saved', message, remedy)
  }
}

export function ageText(ageMs: number | null): string {
  if (ageMs === null) return 'no complete restore point is known'
  const [unit, unitMs] =
    ageMs < 120_000 ? ['second', 1000] : ageMs < 7_200_000 ? ['minute', 60_000] : ['hour', 3_600_000]
  return `the last complete restore point is ${countOf(Math.round(ageMs / unitMs), unit)} old`
}

const countOf = (count: number, noun: string) => `${count} ${noun}${count === 1 ? '' : 's'}`

function listOf(names: readonly (string | number)[], count: number): string {
  const named = names.slice(0, MAX_NAMED)
  return named.join(', ') + (count > named.length ? ` and ${count - named.length} more` : '')
}
