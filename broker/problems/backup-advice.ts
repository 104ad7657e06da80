// Adds to a finding whose remedy can give up records whether a backup has them.

import { backupText } from '../../client/admin/saved-records.ts'
import { StoreError } from '../../host/object-store.ts'
import { within } from '../../host/scheduling/sleep.ts'
import { BackupError } from '../../protocol/backups.ts'
import { KeyUnavailable } from '../../storage/log-cipher.ts'
import type { Finding } from './condition.ts'
import type { ProblemSources } from './sources.ts'

/** A check must end within 3 s. The reading goes on, and serves the next run. */
const WAIT_MS = 1000

/**
 * `names` are conditions whose subject is a topic. The findings stay as they are without a bucket, and in a dedicated
 * instance, whose project cannot use the backup.
 */
export async function withBackupAdvice<Name extends string>(
  { host, config, tiering }: ProblemSources,
  findings: readonly Finding<Name>[],
  names: readonly NoInfer<Name>[],
): Promise<readonly Finding<Name>[]> {
  if (!tiering?.backups || config.role.isInstanceBroker) return findings
  if (!findings.some(({ name }) => names.includes(name))) return findings
  const saved = await within(host.timers, WAIT_MS, tiering.backups.saved(null).catch(asUnknown), undefined)
  // The damage can name another topic.
  const point = saved?.damage === undefined ? saved : { ...saved, damage: 'it is damaged' }
  return findings.map((finding) => {
    if (!names.includes(finding.name)) return finding
    const topic = finding.subject.id
    const advice = point === undefined ? 'it is unknown whether a backup has the records' : backupText(point, { topic })
    return { ...finding, detail: finding.detail ? `${finding.detail}; ${advice}` : advice }
  })
}

/** The checks of the bucket report why it cannot be read. */
function asUnknown(error: unknown): undefined {
  if (error instanceof StoreError || error instanceof KeyUnavailable || error instanceof BackupError) return undefined
  throw error
}
