// The partitions and the members of a group.

import { formatCount, formatDuration, formatNumber, NONE } from '../../core/format.ts'
import type { Query } from '../../core/http.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { EmptyState } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { type Labels, labelOf } from '../topics/queue-resources.tsx'
import type { Member, Position } from './group.ts'

/** Where the topics lead, which are those of the cluster or of an instance. */
export interface TopicLinks {
  readonly labels?: Labels
  topic(name: string): string
  /** null if the user cannot see the messages. */
  readonly messages: ((topic: string, start: Query) => string) | null
}

const topicLink = (name: string, links: TopicLinks) => <a href={links.topic(name)}>{labelOf(name, links.labels)}</a>

const SORT_KEYS = {
  topic: ({ topic }: Position) => topic,
  lag: ({ lag }: Position) => (lag === null ? null : BigInt(lag)),
  time: (position: Position) => position.lag_seconds,
}

export const formatLagTime = (seconds: number | null): string =>
  formatDuration(seconds === null ? null : seconds * 1000)

export function PositionTable(props: { positions: readonly Position[]; isShare: boolean; links: TopicLinks }) {
  const { positions, isShare, links } = props
  const list = useList({ sort: 'topic' })
  const offset = ({ topic, partition, offset, lag }: Position) => {
    if (offset === null || lag === '0' || links.messages === null) return offset ?? NONE
    const link = links.messages(topic, { order: 'oldest', partition, offset })
    return (
      <a href={link} title="Show the waiting messages">
        {offset}
      </a>
    )
  }
  const readers = ({ client_ids: ids }: Position) =>
    ids.length > 1 ? formatCount(ids.length, 'member') : (ids[0] ?? <span class="muted">nobody</span>)
  return (
    <Table
      label="Partitions"
      {...pageLocally(positions, list, ({ topic }) => topic, SORT_KEYS)}
      rowKey={({ topic, partition }) => `${topic}-${partition}`}
      empty={<EmptyState icon="topic" title="The group has no offsets and no assigned partitions" />}
      columns={[
        { title: 'Topic', sort: 'topic', cell: ({ topic }) => topicLink(topic, links) },
        { title: 'Partition', kind: 'number', cell: ({ partition }) => partition },
        { title: 'Assigned to', cell: readers },
        { title: isShare ? 'Start offset' : 'Committed', kind: 'number', cell: offset },
        { title: 'End', kind: 'number', cell: (position) => position.end_offset ?? NONE },
        { title: 'Lag', sort: 'lag', kind: 'number', cell: ({ lag }) => formatNumber(lag) },
        positions.some((position) => position.lag_seconds !== null) && {
          title: 'Time behind',
          sort: 'time',
          kind: 'number',
          cell: (position) => formatLagTime(position.lag_seconds),
        },
      ]}
    />
  )
}

export function MemberTable({ members, links }: { members: readonly Member[]; links: TopicLinks }) {
  const list = useList({ prefix: 'members-' })
  const assignment = ({ assignment }: Member) =>
    assignment.length === 0 ? (
      <span class="muted">nothing</span>
    ) : (
      assignment.map(({ topic, partitions }) => (
        <div key={topic}>
          {topicLink(topic, links)} {partitions.join(', ')}
        </div>
      ))
    )
  return (
    <Table
      label="Members"
      {...pageLocally(members, list, ({ id }) => id)}
      rowKey={({ id }) => id}
      empty={<EmptyState icon="group" title="No consumer is connected" />}
      columns={[
        { title: 'Client', cell: (member) => <span class="strong">{member.client_id}</span> },
        { title: 'Host', cell: ({ host }) => host },
        { title: 'Assigned partitions', cell: assignment },
        members.some((member) => member.instance_id !== null) && {
          title: 'Instance id',
          cell: (member) => member.instance_id ?? NONE,
        },
        { title: 'Member id', cell: ({ id }) => <span class="mono muted">{id}</span> },
      ]}
    />
  )
}
