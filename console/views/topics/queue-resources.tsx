// The topics, groups and ACLs of queues. Their names are made of ids, so they are shown by the names of their queue and
// group, and a list has them in one row for each queue.

import type { ComponentChildren } from 'preact'
import type { FoldedQueue } from '../../../service/api/milena/queue-folding.ts'
import type { QueueLabels } from '../../../service/api/milena/topics/schemas.ts'
import { formatNumber, NONE } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { Card } from '../../ui/layout.tsx'
import { Table } from '../../ui/table.tsx'
import { QueueLink } from './badges.tsx'
import { topicHref } from './topic.ts'

export type Labels = QueueLabels | undefined

/** What the lists of topics, groups and ACLs say about queues. */
export interface Folding {
  readonly total: number
  readonly folded_queues?: readonly FoldedQueue[]
  readonly queue_labels?: QueueLabels
}

export const labelOf = (name: string, labels: Labels): string =>
  labels !== undefined && Object.hasOwn(labels, name) ? labels[name]! : name

export const TopicLink = ({ name, labels }: { name: string; labels: Labels }) => (
  <a href={topicHref(name)} title={name}>
    {labelOf(name, labels)}
  </a>
)

interface FoldedListProps {
  page: Folding
  /** Such as `Topics`. */
  noun: string
  /** The list for one queue. */
  ofQueue(id: string): ComponentChildren
  /** The table of what belongs to no queue. */
  children: ComponentChildren
}

export function FoldedList({ page: { total, folded_queues: queues = [] }, noun, ofQueue, children }: FoldedListProps) {
  const list = useList({ sort: 'name', limit: 20, prefix: 'queues-' })
  if (queues.length === 0) return <>{children}</>
  const nameOf = ({ queue }: FoldedQueue) => `${queue.name} in ${queue.project_name ?? queue.project_id}`
  const title = `${noun} of queues`
  return (
    <>
      {total > 0 && children}
      <Card flush title={title} description="Milena maintains them. Open a row to see them.">
        <Table
          label={title}
          {...pageLocally(queues, list, nameOf, { name: nameOf })}
          rowKey={({ queue }) => queue.id}
          details={({ queue }) => ofQueue(queue.id)}
          columns={[
            { title: 'Queue', sort: 'name', cell: ({ queue }) => <QueueLink queue={queue} /> },
            { title: 'Project', cell: ({ queue }) => queue.project_name ?? NONE },
            { title: noun, kind: 'number', cell: ({ count }) => formatNumber(count) },
          ]}
        />
      </Card>
    </>
  )
}
