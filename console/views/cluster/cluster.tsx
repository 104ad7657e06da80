// The cluster as the REST API describes it, and what the views of brokers and reassignments share.

import type { Broker, Cluster, Reassignment, Result } from '../../../service/api/milena/cluster/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatCount } from '../../core/format.ts'
import { useResource } from '../../core/resource.ts'
import { Badge, Progress } from '../../ui/display.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Labels, labelOf } from '../topics/queue-resources.tsx'

export const REASSIGNMENTS = '/milena/v1/reassignments'
const POLL_MS = 5000

export type Disk = Broker['disks'][number]

export type Move = Pick<Reassignment, 'topic' | 'partition' | 'from' | 'to'>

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

export const moveColumns = (labels: Labels) =>
  [
    { title: 'Topic', sort: 'topic', cell: (move: Move) => labelOf(move.topic, labels) },
    { title: 'Partition', kind: 'number', cell: (move: Move) => move.partition },
    { title: 'Replicas', cell: ({ from, to }: Move) => <span class="mono nowrap">{`${from} → ${to}`}</span> },
    { title: 'Change', cell: moveText },
  ] as const
