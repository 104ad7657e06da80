// Who holds which messages of a group, which wait for a retry, and how far each partition's deliveries have come.

import type { GroupLocks } from '../../../service/api/dms/queues/inspect.ts'
import { api } from '../../core/api.ts'
import { formatNumber } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Badge, Time } from '../../ui/display.tsx'
import { Card } from '../../ui/layout.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { type Group, groupUrl, POLL_MS, type Queue, queueHref } from './queue.ts'

const BLOCKERS = {
  fifo_order: 'FIFO order: a key waits for its earlier messages',
  lock_limit: 'Too many open messages',
  dead_letter_write: 'Dead letters are being written',
}

type Lock = GroupLocks['locks'][number]
type Retry = GroupLocks['retries'][number]
type Window = GroupLocks['partitions'][number]

/** The retries that are due first. */
const MAX_SHOWN_RETRIES = 50

export function Locks({ queue, group }: { queue: Queue; group: Group }) {
  const url = groupUrl(queue, group, '/locks')
  const list = useList()
  const described = useResource((signal) => api<GroupLocks>('GET', url, { signal }), [url], { pollMs: POLL_MS })
  const places = [
    group.mode === 'broadcast' && { title: 'Subscriber', cell: (row: Lock | Retry | Window) => row.subscriber },
    { title: 'Partition', kind: 'narrow' as const, cell: (row: Lock | Retry | Window) => row.partition },
  ]
  const offsets = ({ partition, first_offset: first, last_offset: last }: Lock | Retry) => {
    const text = first === last ? first : `${first}–${last}`
    const link = queueHref(queue, 'messages', { message: `${partition}:${first}` })
    return canInProject('user') ? <a href={link}>{text}</a> : text
  }
  const limit = queue.max_consume_count === undefined ? '' : ` of ${queue.max_consume_count}`
  return (
    <Loaded resource={described}>
      {({ locks, retries, complete, partitions }) => (
        <>
          {!complete && <Notice>The group has more locks or retries than are shown.</Notice>}
          <Table<Lock>
            label="Locks"
            {...pageLocally(locks, list, (lock) => lock.holder)}
            rowKey={(lock) => `${lock.subscriber}:${lock.partition}:${lock.first_offset}`}
            empty={
              <EmptyState icon="lock" title="No message is locked">
                A message is locked from its delivery until a worker acknowledges it, or its time runs out.
              </EmptyState>
            }
            columns={[
              ...places,
              { title: 'Offsets', kind: 'number', cell: offsets },
              { title: 'Holder', kind: 'fill', cell: (lock) => lock.holder },
              { title: 'Attempt', kind: 'number', cell: (lock) => lock.delivery_count + limit },
              { title: 'Lock ends', kind: 'narrow', cell: (lock) => <Time value={lock.locked_until} relative /> },
            ]}
          />
          {retries.length > 0 && (
            <Card
              title="Waiting for a retry"
              description={retries.length > MAX_SHOWN_RETRIES && `The ${MAX_SHOWN_RETRIES} that are due first`}
              flush
            >
              <Table<Retry>
                label="Waiting for a retry"
                rows={retries.slice(0, MAX_SHOWN_RETRIES)}
                rowKey={(retry) => `${retry.subscriber}:${retry.partition}:${retry.first_offset}`}
                columns={[
                  ...places,
                  { title: 'Offsets', kind: 'number', cell: offsets },
                  { title: 'Attempts used', kind: 'number', cell: (retry) => retry.delivery_count + limit },
                  { title: 'Retry', kind: 'fill', cell: (retry) => <Time value={retry.due} relative /> },
                ]}
              />
            </Card>
          )}
          {partitions.length > 0 && (
            <Card title="Delivery windows" description="From the oldest open message to the next new one" flush>
              <Table<Window>
                label="Delivery windows"
                rows={partitions}
                rowKey={(window) => `${window.subscriber}:${window.partition}`}
                columns={[
                  ...places,
                  { title: 'Starts at', kind: 'number', cell: (window) => window.message_offset },
                  { title: 'Next new', kind: 'number', cell: (window) => window.next_offset },
                  { title: 'Locked', kind: 'number', cell: (window) => formatNumber(window.locked) },
                  { title: 'Available', kind: 'number', cell: (window) => formatNumber(window.returned) },
                  { title: 'Waiting', kind: 'number', cell: (window) => formatNumber(window.waiting) },
                  { title: 'Limit', kind: 'number', cell: (window) => formatNumber(window.max_locks) },
                  { title: 'Status', cell: status },
                ]}
              />
            </Card>
          )}
        </>
      )}
    </Loaded>
  )
}

const status = ({ blocked_by: blocker }: Window) => (
  <Badge tone={blocker === undefined ? 'success' : 'warning'} dot>
    {blocker === undefined ? 'Open' : BLOCKERS[blocker]}
  </Badge>
)
