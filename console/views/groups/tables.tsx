// The partitions and the members of a group.

import type { GroupDetails } from '../../../service/api/milena/groups/schemas.ts'
import { formatCount, formatDuration, formatNumber, NONE } from '../../core/format.ts'
import { queryString } from '../../core/http.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { canInCluster } from '../../core/session.ts'
import { EmptyState } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { topicHref } from '../topics/topic.ts'
import type { Member, Position } from './group.ts'

const SORT_KEYS = {
  topic: ({ topic }: Position) => topic,
  lag: ({ lag }: Position) => (lag === null ? null : BigInt(lag)),
  time: (position: Position) => position.lag_seconds,
}

export const formatLagTime = (seconds: number | null): string =>
  formatDuration(seconds === null ? null : seconds * 1000)

export function PositionTable({ group }: { group: GroupDetails }) {
  const list = useList({ sort: 'topic' })
  const canRead = canInCluster('user') && group.queue === null
  const offset = ({ topic, partition, offset, lag }: Position) => {
    if (offset === null || lag === '0' || !canRead) return offset ?? NONE
    const link = topicHref(topic, 'messages') + queryString({ order: 'oldest', partition, offset })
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
      {...pageLocally(group.partitions, list, ({ topic }) => topic, SORT_KEYS)}
      rowKey={({ topic, partition }) => `${topic}-${partition}`}
      empty={<EmptyState icon="topic" title="The group has no offsets and no assigned partitions" />}
      columns={[
        { title: 'Topic', sort: 'topic', cell: ({ topic }) => <a href={topicHref(topic)}>{topic}</a> },
        { title: 'Partition', kind: 'number', cell: ({ partition }) => partition },
        { title: 'Assigned to', cell: readers },
        { title: group.type === 'share' ? 'Start offset' : 'Committed', kind: 'number', cell: offset },
        { title: 'End', kind: 'number', cell: (position) => position.end_offset ?? NONE },
        { title: 'Lag', sort: 'lag', kind: 'number', cell: ({ lag }) => formatNumber(lag) },
        { title: 'Time behind', sort: 'time', kind: 'number', cell: (position) => formatLagTime(position.lag_seconds) },
      ]}
    />
  )
}

export function MemberTable({ members }: { members: readonly Member[] }) {
  const list = useList()
  const assignment = ({ assignment }: Member) =>
    assignment.length === 0 ? (
      <span class="muted">nothing</span>
    ) : (
      assignment.map(({ topic, partitions }) => (
        <div key={topic}>
          <a href={topicHref(topic)}>{topic}</a> {partitions.join(', ')}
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
