// Counts a group's jobs by their state.

import type { Connection } from './connection.ts'
import { ServiceError } from './errors.ts'

/** The numbers are read one after another, so they may not add up while jobs move. */
export interface JobCounts {
  /** Of the whole queue. */
  readonly delayed: number
  readonly waiting: number
  readonly running: number
  /** Failed or postponed, and not due yet. */
  readonly retrying: number
  readonly dead: number
  readonly isPaused: boolean
}

/** A counter is absent while a leader does not respond. */
type ShownQueue = { delayed_messages?: number }
type ShownGroup = {
  name: string
  mode: string
  paused?: boolean
  available_messages?: number
  available_deadletters?: number
}
type Locks = { partitions: { locked: number; waiting: number }[] }

export function countJobs(connection: Connection, path: string, groupName: string): Promise<JobCounts> {
  const get = <Response>(rest: string, member: string) =>
    connection.request<Response>({ path: path + rest, isExpected: (json) => json[member] !== undefined })
  return connection.repeat(async () => {
    // Jobs are counted in the order in which they pass through the states, so that one which moves on is not missed.
    const { delayed_messages: delayed } = await get<ShownQueue>('', 'queue_mode')
    const { groups } = await get<{ groups: ShownGroup[] }>('/groups?include_deadletter=true', 'groups')
    const { partitions } = await get<Locks>(`/groups/${groupName}/locks`, 'partitions')
    const group = groups.find(({ name }) => name === groupName)
    if (group === undefined) throw new TypeError(`The queue has no group ${groupName}`)
    if (group.mode === 'broadcast') throw new TypeError('Each subscriber of a broadcast group has jobs of its own')
    const { available_messages: open, available_deadletters: dead, paused: isPaused = false } = group
    if (delayed === undefined || open === undefined || dead === undefined) {
      throw new ServiceError('The jobs cannot be counted while a leader does not respond', { status: 503 })
    }
    const running = partitions.reduce((sum, { locked }) => sum + locked, 0)
    const retrying = partitions.reduce((sum, { waiting }) => sum + waiting, 0)
    return { delayed, waiting: Math.max(0, open - running - retrying), running, retrying, dead, isPaused }
  })
}
