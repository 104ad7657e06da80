// One restore point: its topics and queues, and how to get them back.

import type { PointDetails, SavedQueue, SavedTopic } from '../../../service/api/milena/backups/schemas.ts'
import { api } from '../../core/api.ts'
import type { ViewProps } from '../../core/area.ts'
import { formatBytes, formatNumber, formatTime } from '../../core/format.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { href } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { CodeBlock, Stat, Stats, Time } from '../../ui/display.tsx'
import { SearchBox } from '../../ui/fields.tsx'
import { Page, Stack } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { POINTS, pinBadge, stateBadge } from './point.tsx'

const CRUMBS = [{ label: 'Backups', href: href('/backups') }]

const COLUMNS: readonly Column<SavedTopic>[] = [
  { title: 'Topic', sort: 'name', cell: ({ name }) => name },
  {
    title: 'Saved partitions',
    kind: 'number',
    cell: (row) => `${row.saved_partition_count} of ${row.partition_count}`,
  },
  { title: 'Offsets', sort: 'offset_count', kind: 'number', cell: (row) => formatNumber(row.offset_count) },
  { title: 'Size', sort: 'size', kind: 'number', cell: ({ size }) => formatBytes(size) },
]
const QUEUE_COLUMNS: readonly Column<SavedQueue>[] = [
  { title: 'Queue', cell: ({ name }) => name },
  { title: 'Project', cell: ({ project }) => project },
  {
    title: 'Saved partitions',
    kind: 'number',
    cell: (row) => `${row.saved_partition_count} of ${row.partition_count}`,
  },
  { title: 'Size', kind: 'number', cell: ({ size }) => formatBytes(size) },
]
const SORT_KEYS = {
  name: (row: SavedTopic) => row.name,
  offset_count: (row: SavedTopic) => row.offset_count,
  size: (row: SavedTopic) => row.size,
}

export function PointPage({ params: { id = '' } }: ViewProps) {
  const resource = useResource(
    (signal) => api<PointDetails>('GET', `${POINTS}/${encodeURIComponent(id)}`, { signal }),
    [],
  )
  const badges = resource.data && [stateBadge(resource.data), pinBadge(resource.data)]
  return (
    <Page title={`Restore point ${id}`} crumbs={CRUMBS} badges={badges}>
      <Loaded resource={resource}>{(point) => <Contents point={point} />}</Loaded>
    </Page>
  )
}

function Contents({ point }: { point: PointDetails }) {
  const list = useList({ sort: 'name' })
  const queues = (point.queues ?? []).toSorted((a, b) => a.name.localeCompare(b.name))
  const ofQueues = new Set(queues.flatMap(({ topics }) => topics))
  const topics = point.topics.filter(({ name }) => !ofQueues.has(name))
  const details = (row: SavedTopic | SavedQueue) => {
    const [kind, source] = 'id' in row ? ['queue', `${row.id} --queue`] : ['topic', row.name]
    const copy = row.name.replace(/(\.fifo)?$/, '-restored$1')
    if (row.saved_partition_count === 0) return <p>The point has only the settings of this {kind}.</p>
    return (
      <Stack tight>
        <p>This command brings the {kind} back under a new name:</p>
        <CodeBlock label="command" text={`milena backups restore ${source} --point ${point.id} --as ${copy}`} />
      </Stack>
    )
  }
  return (
    <>
      {point.omissions !== undefined && (
        <Notice tone="warning" title="A restore would be incomplete">
          The point lacks {point.omissions.join('; ')}.
        </Notice>
      )}
      {point.complete_time !== point.time && (
        <Notice tone="warning" title="A partition could not be saved">
          Its records, all transactions and the groups' offsets are those of{' '}
          {point.complete_time === null ? 'an earlier time' : formatTime(point.complete_time)}.
        </Notice>
      )}
      <Stats>
        <Stat label="Taken" value={<Time relative value={point.time} />} hint={formatTime(point.time)} />
        <Stat label="To download" value={formatBytes(point.download_size)} hint="In a restore of the cluster" />
        <Stat label="Tiered" value={formatBytes(point.tiered_size)} hint="Stays in the bucket" />
        <Stat label="Groups" value={formatNumber(point.group_count)} />
      </Stats>
      <SearchBox label="Search topics" value={list.search} onChange={list.setSearch} />
      <Table
        label="Topics"
        {...pageLocally(topics, list, SORT_KEYS.name, SORT_KEYS)}
        rowKey={({ name }) => name}
        columns={COLUMNS}
        details={details}
      />
      {queues.length > 0 && (
        <Table<SavedQueue>
          label="Queues"
          rows={queues}
          rowKey={({ id }) => id}
          columns={QUEUE_COLUMNS}
          details={details}
        />
      )}
    </>
  )
}
