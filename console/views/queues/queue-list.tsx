// The queues of the current project.

import { formatNumber, NONE } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInProject } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Badge } from '../../ui/display.tsx'
import { SearchBox } from '../../ui/fields.tsx'
import { Page, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { CreateQueueDialog } from './create-queue.tsx'
import { PausedBadge } from './pause.tsx'
import { listQueues, MODES, type Queue, queueHref } from './queue.ts'

const POLL_MS = 5000

/** As on a queue's page, a dead letter counts where it is: the backlog of a dead letter queue consists of them. */
function withReceivedLetters(queues: readonly Queue[]): Queue[] {
  const targetIds = new Set(queues.map((queue) => queue.dead_letter_queue_id))
  return queues.map((queue) => {
    if (!targetIds.has(queue.id)) return queue
    const { available_messages: received, available_deadletters: own = 0 } = queue
    return { ...queue, available_deadletters: received === undefined ? received : received + own }
  })
}

const SORT_KEYS = {
  name: (queue: Queue) => queue.name.toLowerCase(),
  produced: (queue: Queue) => queue.produced_messages,
  backlog: (queue: Queue) => queue.available_messages,
  delayed: (queue: Queue) => queue.delayed_messages,
  dead: (queue: Queue) => queue.available_deadletters,
  expired: (queue: Queue) => queue.expired_messages,
}

const COLUMNS: readonly Column<Queue>[] = [
  {
    title: 'Name',
    sort: 'name',
    kind: 'fill',
    cell: (queue) => (
      <div class="queue-name">
        <a href={queueHref(queue)}>{queue.name}</a>
        <PausedBadge names={queue.paused_groups} groupCount={queue.group_count} />
        {queue.description && <span class="muted">{queue.description}</span>}
      </div>
    ),
  },
  { title: 'Type', kind: 'narrow', cell: (queue) => <Badge>{MODES[queue.queue_mode].label}</Badge> },
  { title: 'Groups', kind: 'number', cell: (queue) => queue.group_count },
  { title: 'Produced', sort: 'produced', kind: 'number', cell: (queue) => formatNumber(queue.produced_messages) },
  { title: 'Backlog', sort: 'backlog', kind: 'number', cell: (queue) => formatNumber(queue.available_messages) },
  { title: 'Delayed', sort: 'delayed', kind: 'number', cell: (queue) => formatNumber(queue.delayed_messages) },
  {
    title: 'Dead letters',
    sort: 'dead',
    kind: 'number',
    cell: (queue) => (
      <DeadLetterCount queue={queue} count={queue.available_deadletters} href={queueHref(queue, 'dead-letters')} />
    ),
  },
  {
    title: 'Expired',
    sort: 'expired',
    kind: 'number',
    cell: (queue) => <ExpiredCount count={queue.expired_messages} />,
  },
]

export function ExpiredCount({ count }: { count: number | undefined }) {
  if (!count) return <>{formatNumber(count)}</>
  return (
    <span title="Their retention ended before they were acknowledged">
      <Badge tone="warning">{formatNumber(count)}</Badge>
    </span>
  )
}

export function DeadLetterCount({ queue, count, href }: { queue: Queue; count: number | undefined; href: string }) {
  if (queue.max_consume_count === undefined && !count) return <span class="muted">{NONE}</span>
  if (!count) return <>{formatNumber(count)}</>
  return (
    <a href={href} title="Show the dead letters">
      <Badge tone="danger">{formatNumber(count)}</Badge>
    </a>
  )
}

export function QueueList() {
  const list = useList({ sort: 'name' })
  const load = (signal: AbortSignal) => listQueues({ include_backlog: true }, signal).then(withReceivedLetters)
  const queues = useResource(load, [], { pollMs: POLL_MS })
  const canCreate = canInProject('full')
  const create = canCreate && (
    <Button kind="primary" icon="plus" onClick={() => setQuery({ create: 1 })}>
      Create queue
    </Button>
  )
  const isEmpty = queues.data?.length === 0
  const empty = (
    <EmptyState icon="queue" title="No queues yet" action={create}>
      A queue hands each message to one worker of every group, and keeps those that fail as dead letters.
      {!canCreate && ' A user with the role full can create one.'}
    </EmptyState>
  )
  return (
    <Page title="Queues" description="The backlog is that of a queue's slowest group." actions={!isEmpty && create}>
      {!isEmpty && (
        <Toolbar>
          <SearchBox label="Search queues" value={list.search} onChange={list.setSearch} />
        </Toolbar>
      )}
      <Loaded resource={queues}>
        {(all) => (
          <Table
            label="Queues"
            {...pageLocally(all, list, (queue) => `${queue.name} ${queue.description}`, SORT_KEYS)}
            rowKey={(queue) => queue.id}
            columns={COLUMNS}
            empty={empty}
          />
        )}
      </Loaded>
      {canCreate && queryParam('create') !== '' && <CreateQueueDialog onClose={() => setQuery({ create: null })} />}
    </Page>
  )
}
