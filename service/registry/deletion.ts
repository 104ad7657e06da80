// Plans the deletion of versions and subjects. A soft deletion hides a version, and its id still gives its schema.
// Only what is soft-deleted can be deleted permanently, which removes its records.

import { deleteSubjectRecord, highestIdRecord, schemaRecord } from '../../schemas/topic-records.ts'
import { RegistryError, unknownSubject, unknownVersion } from './errors.ts'
import { checkWritable } from './settings.ts'
import { type RegistryState, tombstonesOf, type Version } from './state.ts'
import type { Planned } from './store.ts'

const FIRST = 'was not deleted first before being permanently deleted'
const AGAIN = 'was soft deleted.Set permanent=true to delete permanently'

export function planVersionDeletion(
  state: RegistryState,
  subject: string,
  wanted: number | 'latest',
  isPermanent: boolean,
): Planned<number> {
  if (state.versionsOf(subject, true).length === 0) throw unknownSubject(subject)
  const found = wanted === 'latest' ? state.versionsOf(subject, isPermanent).at(-1) : state.version(subject, wanted)
  if (found === undefined) throw wanted === 'latest' ? unknownSubject(subject) : unknownVersion(wanted)
  const { version, deleted, members } = found
  const name = `Subject '${subject}' Version ${version}`
  if (isPermanent && !deleted) throw new RegistryError('version-not-deleted', `${name} ${FIRST}`)
  if (!isPermanent && deleted) throw new RegistryError('version-deleted', `${name} ${AGAIN}`)
  checkWritable(state, subject)
  checkUnreferenced(state, [found], isPermanent)
  const records = isPermanent
    ? [highestIdRecord(state.highestId), ...tombstonesOf(found)]
    : [schemaRecord(subject, version, { ...members, deleted: true })]
  return { records, result: version }
}

/** The subject's config goes with it, and its mode once the deletion is permanent. */
export function planSubjectDeletion(state: RegistryState, subject: string, isPermanent: boolean): Planned<number[]> {
  const [all, live] = [state.versionsOf(subject, true), state.versionsOf(subject)]
  if (all.length === 0) throw unknownSubject(subject)
  if (isPermanent && live.length > 0) throw new RegistryError('subject-not-deleted', `Subject '${subject}' ${FIRST}`)
  if (!isPermanent && live.length === 0) throw new RegistryError('subject-deleted', `Subject '${subject}' ${AGAIN}`)
  checkWritable(state, subject)
  const versions = isPermanent ? all : live
  checkUnreferenced(state, versions, isPermanent)
  const records = isPermanent
    ? [
        highestIdRecord(state.highestId),
        ...[...all, state.setting('MODE', subject)].flatMap(tombstonesOf),
        deleteSubjectRecord(subject, null),
      ]
    : [deleteSubjectRecord(subject, all.at(-1)!.version)]
  return {
    records: [...records, ...tombstonesOf(state.setting('CONFIG', subject))],
    result: versions.map(({ version }) => version),
  }
}

/** Records with the id of a soft-deleted version can still be read, which takes its references. */
function checkUnreferenced(state: RegistryState, versions: readonly Version[], isPermanent: boolean): void {
  const deleted = new Set(versions)
  const counts = (referrer: Version) => !deleted.has(referrer) && (isPermanent || !referrer.deleted)
  const needed = versions.find((version) => state.referrersOf(version).some(counts))
  if (needed === undefined) return
  const key = `{magic=1,keytype=SCHEMA,subject=${needed.subject},version=${needed.version}}`
  throw new RegistryError('referenced', `One or more references exist to the schema ${key}.`)
}
