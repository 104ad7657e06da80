// Reviews what a restore from the bucket would lack.

import { ageText, backupRisks } from '../../../client/admin/backup-review.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { describeLogDirs, type LogDir } from '../../../client/admin/log-dirs.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Finding } from '../finding.ts'
import { type ConfiguredBroker, textOf } from './settings.ts'
import { attempt, ok } from './verdicts.ts'

const ENABLE = 'milena.backup.enable'
/** The share of a new disk that a restore can count on. */
const USABLE_SHARE = 0.9

/** Says nothing of Apache Kafka, which has no backups. */
export async function reviewBackups(client: KafkaClient, brokers: readonly ConfiguredBroker[]): Promise<Finding[]> {
  const subject = 'backups'
  if (brokers.every((broker) => textOf(broker, ENABLE) === '')) return []
  return await attempt(subject, async () => {
    const backup = await callBackups(client, 'status')
    const settings = brokers.map((broker) => ({ id: broker.id, isOn: textOf(broker, ENABLE) === 'true' }))
    // The list of problems has an unconfirmed restore.
    const risks = [...backupRisks(backup, settings)].filter(({ cause }) => cause !== 'unconfirmed-restore')
    const findings: Finding[] = risks.map((risk) => ({ subject, ...risk }))
    if (backup?.downloadSize) {
      const { logDirs } = await describeLogDirs(client, { partitions: [] })
      findings.push(...reviewRestoreSize(backup.downloadSize, logDirs))
    }
    const isFresh = backup?.ageMs != null && backup.ageMs <= backup.expectedAgeMs
    return isFresh && !risks.some(({ cause }) => cause === 'backup-damaged')
      ? [ok(subject, ageText(backup.ageMs)), ...findings]
      : findings
  })
}

/** Warns if a node with the disks of the smallest broker could not hold a restore alone. */
export function reviewRestoreSize(downloadSize: number, logDirs: readonly LogDir[]): Finding[] {
  const capacities = [...Map.groupBy(logDirs, ({ brokerId }) => brokerId).values()].map((dirs) =>
    dirs.reduce((size, { totalBytes }) => size + (totalBytes || Number.POSITIVE_INFINITY), 0),
  )
  const nodeCount = Math.ceil(downloadSize / (Math.min(...capacities) * USABLE_SHARE))
  if (nodeCount <= 1) return []
  const message = 'the backup is too large for a restore on one node of this size'
  const remedy = `Plan to restore with milena.remote.restore.nodes=${nodeCount} or more.`
  return [{ subject: 'backups', status: 'warning', cause: 'backup-large', message, remedy }]
}
