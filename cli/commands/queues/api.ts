// Finds queues and their groups by name, and describes the responses that several verbs use.

import { Option } from 'commander'
import type { ShownGroup } from '../../../service/api/dms/queues/groups.ts'
import type { ShownQueue } from '../../../service/api/dms/queues/queues.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { type RestClient, restClient } from '../../rest/rest-client.ts'

const UUID = '[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'

/** The limit of one request that cancels or retries jobs. */
export const MAX_IDS = 500

export type Queue = ShownQueue
/** A group that is named by its id is not looked up, so nothing more is known of it. */
export type Group = Pick<ShownGroup, 'id' | 'name'> & Partial<ShownGroup>

export interface QueueRef {
  readonly rest: RestClient
  /** As the user wrote it. */
  readonly name: string
  readonly path: string
  /** null for a queue that is not in the caller's list, such as another project's. */
  readonly listed: Queue | null
}

export interface GroupRef {
  readonly rest: RestClient
  readonly queue: QueueRef
  readonly group: Group
  readonly path: string
  /** The words that name this group in a command that is suggested to the user. */
  readonly words: string
}

export const groupOption = (): Option => new Option('-g, --group <group>', 'The group; needed if the queue has several')

export async function listQueues(rest: RestClient, query: { name?: string; include_backlog?: boolean } = {}) {
  return (await rest.call<{ queues: Queue[] }>('GET', `${await rest.projectPath()}/queues`, { query })).queues
}

/** An id is taken on trust, because a policy may allow a user to send to a queue without seeing it. */
export async function findQueue(context: Context, name: string): Promise<QueueRef> {
  const rest = await restClient(context)
  const listed = (await listQueues(rest, { name })).find((queue) => queue.name === name) ?? null
  if (listed === null && !new RegExp(`^${UUID}$`).test(name)) {
    const hint = 'milena queues list shows the queues of the project. A queue of another project is named by its id.'
    throw new CommandFailure(`there is no queue named '${name}'`, ExitCode.NOT_FOUND, hint)
  }
  return { rest, name, listed, path: `${await rest.projectPath()}/queues/${listed?.id ?? name}` }
}

export async function listGroups({ rest, path }: QueueRef, withCounters: boolean): Promise<Group[]> {
  const query = { include_deadletter: withCounters, include_messages_num: withCounters, include_oldest: withCounters }
  return (await rest.call<{ groups: Group[] }>('GET', `${path}/groups`, { query })).groups
}

/** Without `name`, the queue's only group. */
export async function findGroup(context: Context, queueName: string, name: string | undefined): Promise<GroupRef> {
  const queue = await findQueue(context, queueName)
  const isId = name !== undefined && new RegExp(`^g-${UUID}$`).test(name)
  const group = isId && queue.listed === null ? { id: name, name } : choose(queue, await listGroups(queue, false), name)
  return groupRef(queue, group)
}

export function groupRef(queue: QueueRef, group: Group): GroupRef {
  const words = queue.listed?.group_count === 1 ? queue.name : `${queue.name} --group ${group.name}`
  return { rest: queue.rest, queue, group, path: `${queue.path}/groups/${group.id}`, words }
}

function choose(queue: QueueRef, groups: readonly Group[], name: string | undefined): Group {
  if (groups.length === 0) {
    const hint = `Create one with: milena queues groups create ${queue.name} NAME`
    throw new CommandFailure(`the queue ${queue.name} has no group`, ExitCode.NOT_FOUND, hint)
  }
  const names = groups.map((group) => group.name).join(', ')
  if (name === undefined) {
    if (groups.length === 1) return groups[0]!
    throw new UsageError(`the queue ${queue.name} has the groups ${names}; choose one with --group`)
  }
  const found = groups.find((group) => group.name === name || group.id === name)
  if (found !== undefined) return found
  throw new CommandFailure(`the queue ${queue.name} has no group '${name}'; it has ${names}`, ExitCode.NOT_FOUND)
}

export async function queueNames(context: Context): Promise<string[]> {
  return (await listQueues(await restClient(context))).map(({ name }) => name)
}

export async function groupNames(context: Context, queue: string): Promise<string[]> {
  if (queue === '') return []
  return (await listGroups(await findQueue(context, queue), false)).map(({ name }) => name)
}
