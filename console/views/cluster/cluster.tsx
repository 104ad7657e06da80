// The cluster as the REST API describes it, and what the views of brokers and reassignments share.

import { api } from '../../core/api.ts'
import { formatBytes, formatCount } from '../../core/format.ts'
import { useResource } from '../../core/resource.ts'
import { Badge, Progress } from '../../ui/display.tsx'
import { toast } from '../../ui/toast.tsx'

export const REASSIGNMENTS = '/milena/v1/reassignments'
const POLL_MS = 5000

export interface Disk {
  readonly path: string
  readonly offline: boolean
  readonly total_bytes: number | null
  readonly usable_bytes: number | null
  readonly log_bytes: number | null
}

export interface Broker {
  readonly id: number
  readonly zone: string | null
  readonly state: keyof typeof STATES
  /** Absent if a node of an earlier release responds. */
  readonly faults?: readonly string[]
  readonly listeners: readonly { readonly name: string; readonly host: string; readonly port: number }[]
  readonly leaders: number
  readonly replicas: number
  readonly out_of_sync_replicas: number
  readonly disks: readonly Disk[]
  readonly disks_error: string | null
}

export interface Cluster {
  readonly cluster_id: string
  readonly controller_id: number | null
  readonly partitions: number
  readonly offline_partitions: number
  readonly unpreferred_leaders: number
  readonly reassignments: number
  readonly brokers: readonly Broker[]
}

export interface Move {
  readonly topic: string
  readonly partition: number
  readonly from: readonly number[]
  readonly to: readonly number[]
}

/** The result of a change to many partitions. */
export interface Result {
  readonly succeeded: number
  readonly failed: number
  readonly errors: readonly string[]
}

export const useCluster = () =>
  useResource((signal) => api<Cluster>('GET', '/milena/v1/brokers', { signal }), [], { pollMs: POLL_MS })

/** `done` begins the text, as in "Cancelled the move of". */
export function toastResult(done: string, { succeeded, failed, errors }: Result): void {
  const text = `${done} ${formatCount(succeeded, 'partition')}`
  if (failed === 0) toast(text)
  else toast(`${text}. ${formatCount(failed, 'other')} failed, such as ${errors[0]}`, 'warning')
}

const STATES = { up: ['Up', 'success'], stopping: ['Stopping', 'warning'], down: ['Down', 'danger'] } as const

export function StateBadge({ broker: { state, faults = [] } }: { broker: Broker }) {
  const [label, tone] = faults.length > 0 ? (['Unhealthy', 'danger'] as const) : STATES[state]
  return (
    <Badge dot tone={tone}>
      {label}
    </Badge>
  )
}

export const addressOf = ({ host, port }: { host: string; port: number }): string =>
  `${host.includes(':') ? `[${host}]` : host}:${port}`

export const fillOf = ({ offline, total_bytes, usable_bytes }: Disk): number =>
  offline ? Number.POSITIVE_INFINITY : total_bytes ? 1 - (usable_bytes ?? 0) / total_bytes : 0

export function DiskUse({ disk }: { disk: Disk }) {
  if (disk.offline) return <Badge tone="danger">Offline</Badge>
  if (disk.total_bytes === null) return <span class="muted">Unknown</span>
  const fill = fillOf(disk)
  return (
    <Progress
      label={`Use of ${disk.path}`}
      value={fill}
      tone={fill > 0.95 ? 'danger' : fill > 0.85 ? 'warning' : 'info'}
    >
      {formatBytes(disk.usable_bytes)} free
    </Progress>
  )
}

function moveText({ from, to }: Move): string {
  const added = to.filter((id) => !from.includes(id))
  const removed = from.filter((id) => !to.includes(id))
  if (added.length > 0)
    return `${removed.length > 0 ? `Moves from ${removed.join(', ')}` : 'Copies'} to ${added.join(', ')}`
  return removed.length > 0 ? `Leaves ${removed.join(', ')}` : `Prefers ${to[0]} as leader`
}

export const MOVE_COLUMNS = [
  { title: 'Topic', sort: 'topic', cell: (move: Move) => move.topic },
  { title: 'Partition', kind: 'number', cell: (move: Move) => move.partition },
  { title: 'Replicas', cell: ({ from, to }: Move) => <span class="mono nowrap">{`${from} → ${to}`}</span> },
  { title: 'Change', cell: moveText },
] as const
