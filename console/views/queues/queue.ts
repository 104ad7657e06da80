// Queues and their groups as the REST API has them, and the addresses of both.

import { PRIORITIES } from '../../../protocol/priorities.ts'
import { LABEL_PATTERN, MAX_LABELS } from '../../../protocol/records/queue-headers.ts'
import type { ShownGroup } from '../../../service/api/dms/queues/groups.ts'
import type { ShownQueue } from '../../../service/api/dms/queues/queues.ts'
import type { Message } from '../../../service/api/milena/messages/schemas.ts'
import { api, inProject } from '../../core/api.ts'
import { ApiError, path, type Query } from '../../core/http.ts'
import { here, href, matchPath } from '../../core/location.ts'

export const POLL_MS = 3000
/** Valid names of queues, groups and labels, as the pattern of an input. */
export const NAME_PATTERN = '[A-Za-z0-9_\\-]+'
const UUID = /^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

export const MODES = {
  NORMAL: { label: 'Standard', hint: 'Workers receive in parallel; the order is not guaranteed.' },
  FIFO: { label: 'FIFO', hint: 'Messages with one key come in order; different keys go on in parallel.' },
  KAFKA_HA: { label: 'Kafka, durable', hint: 'Also for consumer groups. No delay and no dead letters.' },
  KAFKA_HT: { label: 'Kafka, fast', hint: 'Responds before the fsync. No delay and no dead letters.' },
} as const
export type Mode = keyof typeof MODES

export const isId = (text: string): boolean => UUID.test(text)

export const isKafkaMode = (mode: Mode): boolean => mode.startsWith('KAFKA')

/** These settings are optional in requests only. */
type AlwaysShown = 'retention_seconds' | 'ack_wait' | 'time_wait' | 'delay_time' | 'deduplication_window'
export type Queue = ShownQueue & Required<Pick<ShownQueue, AlwaysShown | 'deduplicate_by_content'>>

export const partitionCountOf = ({ partition_count: count, priorities }: Queue): number =>
  priorities ? count * PRIORITIES.length : count

export type Group = ShownGroup

/** As a search shows it. */
export type QueueMessage = Message & { readonly message_id: string }

/** What every tab of a queue's page gets. */
export interface QueueProps {
  readonly queue: Queue
  readonly groups: readonly Group[]
  /** Loads the queue and its groups again. */
  reload(): void
}

export const queueUrl = ({ id }: Pick<Queue, 'id'>, rest = ''): string => inProject(path`/queues/${id}` + rest)

export const groupUrl = (queue: Queue, { id }: Pick<Group, 'id'>, rest = ''): string =>
  queueUrl(queue, path`/groups/${id}` + rest)

/** A page that was opened by the queue's name keeps it, because another address would mount the page anew. */
export function queueHref({ id, name }: Pick<Queue, 'id'> & { name?: string }, tab = '', query?: Query): string {
  const opened = matchPath('/queues/:queue/:tab?', here.peek().path)?.['queue']
  const queue = opened !== undefined && opened === name ? name : id
  return href(tab === '' ? path`/queues/${queue}` : path`/queues/${queue}/${tab}`, query)
}

export async function listQueues(query: Query, signal: AbortSignal): Promise<Queue[]> {
  return (await api<{ queues: Queue[] }>('GET', inProject('/queues'), { query, signal })).queues
}

export async function loadQueue(idOrName: string, signal: AbortSignal): Promise<Queue> {
  if (isId(idOrName)) return api<Queue>('GET', queueUrl({ id: idOrName }), { signal })
  const [queue] = await listQueues({ name: idOrName }, signal)
  if (queue === undefined) throw new ApiError(404, 0, `This project has no queue named ${idOrName}.`)
  return api<Queue>('GET', queueUrl(queue), { signal })
}

export async function loadGroups(queue: Queue, signal: AbortSignal): Promise<Group[]> {
  const query = { include_deadletter: true }
  return (await api<{ groups: Group[] }>('GET', queueUrl(queue, '/groups'), { query, signal })).groups
}

export const labelsIn = (text: string): string[] => text.split(/[\s,]+/).filter((label) => label !== '')

export function labelsFault(text: string): string | null {
  const labels = labelsIn(text)
  const isValid = labels.length <= MAX_LABELS && labels.every((label) => LABEL_PATTERN.test(label))
  return isValid ? null : 'Up to three labels, each of 1 to 64 letters, digits, _ and -'
}
