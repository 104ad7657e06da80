// As saved-records.ts, for the commands that use the REST API. Only an administrator may ask it.

import { ADVICE_TIMEOUT_MS } from '../../../client/admin/backups.ts'
import { NO_BACKUP } from '../../../client/admin/saved-records.ts'
import type { BackupState, PointDetails, RestorePoint } from '../../../service/api/milena/backups/schemas.ts'
import type { Context } from '../../context.ts'
import { CommandFailure } from '../../failure.ts'
import { RestFailure } from '../../rest/http.ts'
import type { RestClient } from '../../rest/rest-client.ts'
import { noteSentence, UNKNOWN } from './saved-records.ts'

const BACKUPS = '/milena/v1/backups'

type Get = <Body>(path: string) => Promise<Body>

/** `id` is that of a queue, or of one of its groups. */
export function noteQueueBackup(context: Context, rest: RestClient, id: string): Promise<void> {
  return note(context, rest, async (get) => {
    const newest = await newestOf(get, `${BACKUPS}/points`)
    if (newest === undefined) return NO_BACKUP
    const { queues, damage } = await get<PointDetails>(`${BACKUPS}/points/${newest.id}`)
    const queue = queues?.find((one) => one.id === id || one.group_ids.includes(id))
    if (queues === undefined) return `${UNKNOWN}: the node is of an earlier release`
    if (!queue?.saved_partition_count) return `the newest backup, restore point ${newest.id}, has none of these records`
    const found = `${nameOf(newest)} has the queue as it was then, with its delayed jobs and dead letters`
    const isPartial = queue.saved_partition_count < queue.partition_count
    const fault = damage ?? (isPartial ? 'it lacks some of their partitions' : null)
    const command = `milena backups restore ${queue.id} --queue --as NAME --point ${newest.id}`
    return fault ? `${found}, but ${fault}` : `${found}; to bring it back, run: ${command}`
  })
}

export function noteInstanceBackup(context: Context, rest: RestClient, id: string): Promise<void> {
  return note(context, rest, async (get, { instances }) => {
    const newest = await newestOf(get, `${BACKUPS}/instances/${id}/points`)
    if (newest === undefined) return 'no backup has the records of this instance'
    const problem = instances.find((one) => one.id === id)?.problem
    const limit = problem ?? 'the backup of a deleted instance is kept only for milena.backup.retention.ms'
    return `${nameOf(newest)} has the instance's records up to then, but ${limit}`
  })
}

const nameOf = ({ id, time }: RestorePoint): string => `restore point ${id} of ${new Date(time).toISOString()}`

const newestOf = async (get: Get, path: string): Promise<RestorePoint | undefined> =>
  (await get<{ points: RestorePoint[] }>(path)).points.at(-1)

async function note({ output }: Context, rest: RestClient, textOf: (get: Get, state: BackupState) => Promise<string>) {
  const signal = AbortSignal.timeout(ADVICE_TIMEOUT_MS)
  const get: Get = (path) => rest.call('GET', path, { signal })
  try {
    const state = await get<BackupState>(BACKUPS)
    noteSentence(output, state.has_bucket ? await textOf(get, state) : NO_BACKUP)
  } catch (error) {
    if (signal.aborted) return noteSentence(output, `${UNKNOWN}: the cluster has not responded in time`)
    if (!(error instanceof CommandFailure)) throw error
    const isDenied = error instanceof RestFailure && error.status === 403
    noteSentence(output, `${UNKNOWN}: ${isDenied ? "only the cluster's administrators may ask" : error.message}`)
  }
}
