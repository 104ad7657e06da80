// The partitions of a topic with their replicas, and the form that adds some.

import { useState } from 'preact/hooks'
import type { TopicDetails } from '../../../service/api/milena/topics/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatCount, formatDuration, formatNumber, NONE } from '../../core/format.ts'
import { queryString } from '../../core/http.ts'
import { pageLocally, useList } from '../../core/list.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { FormDialog } from '../../ui/dialog.tsx'
import { Badge } from '../../ui/display.tsx'
import { TextField } from '../../ui/fields.tsx'
import { Row, Toolbar } from '../../ui/layout.tsx'
import { Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { toast } from '../../ui/toast.tsx'
import { type Partition, topicHref, topicUrl } from './topic.ts'

const countOf = ({ start_offset: start, end_offset: end }: Partition): bigint | null =>
  start === null || end === null ? null : BigInt(end) - BigInt(start)

const SORT_KEYS = {
  partition: (one: Partition) => one.partition,
  size: (one: Partition) => one.size,
  bucket: (one: Partition) => one.tier?.bucket_size ?? null,
  lag: (one: Partition) => one.tier?.upload_lag_ms ?? null,
  count: countOf,
}

const TIER_COLUMNS: Column<Partition>[] = [
  { title: 'In bucket', sort: 'bucket', kind: 'number', cell: ({ tier }) => formatBytes(tier?.bucket_size) },
  {
    title: 'Upload lag',
    sort: 'lag',
    kind: 'number',
    cell: ({ tier }) => (
      <span title={tier?.error ?? undefined}>
        {tier?.error && <Badge tone="warning">Failing</Badge>} {formatDuration(tier?.upload_lag_ms)}
      </span>
    ),
  },
]

export function TopicPartitions(props: { topic: TopicDetails; canRead: boolean; onChange(): void }) {
  const { topic, canRead, onChange } = props
  const list = useList({ sort: 'partition' })
  const [isAdding, setAdding] = useState(false)
  const index = ({ partition }: Partition) =>
    canRead ? <a href={topicHref(topic.name, 'messages') + queryString({ partition })}>{partition}</a> : partition
  const add = (
    <Button icon="plus" onClick={() => setAdding(true)}>
      Add partitions
    </Button>
  )
  return (
    <>
      {canInCluster('full') && topic.kind === 'topic' && !topic.is_protected && <Toolbar end={add} />}
      <Table
        label="Partitions"
        {...pageLocally(topic.partitions, list, ({ partition }) => String(partition), SORT_KEYS)}
        rowKey={({ partition }) => partition}
        columns={[
          { title: 'Partition', sort: 'partition', needsTitle: true, cell: index },
          { title: 'Leader', cell: ({ leader }) => leader ?? <Badge tone="danger">Offline</Badge> },
          { title: 'Replicas', cell: (partition) => <Replicas partition={partition} /> },
          { title: 'First offset', kind: 'number', cell: (partition) => partition.start_offset ?? NONE },
          { title: 'Next offset', kind: 'number', cell: (partition) => partition.end_offset ?? NONE },
          { title: 'Offsets', sort: 'count', kind: 'number', cell: (partition) => formatNumber(countOf(partition)) },
          {
            title: topic.tier ? 'On disk' : 'Size',
            sort: 'size',
            kind: 'number',
            cell: ({ size }) => formatBytes(size),
          },
          ...(topic.tier ? TIER_COLUMNS : []),
        ]}
      />
      {isAdding && <AddDialog topic={topic} onAdded={onChange} onClose={() => setAdding(false)} />}
    </>
  )
}

const Replicas = ({ partition: { replicas, in_sync_replicas: inSync } }: { partition: Partition }) => (
  <Row>
    {replicas.map((id) => (
      <Badge key={id} tone={inSync.includes(id) ? 'neutral' : 'warning'}>
        {inSync.includes(id) ? id : `${id} out of sync`}
      </Badge>
    ))}
  </Row>
)

function AddDialog({ topic, onAdded, onClose }: { topic: TopicDetails; onAdded(): void; onClose(): void }) {
  const [count, setCount] = useState(String(topic.partition_count + 1))
  const add = async () => {
    await api('POST', `${topicUrl(topic.name)}/partitions`, { body: { partition_count: Number(count) } })
    toast(`${topic.name} has ${formatCount(count, 'partition')}`)
    onAdded()
  }
  return (
    <FormDialog title="Add partitions" submitLabel="Add" onSubmit={add} onClose={onClose}>
      <TextField
        label="Partitions in all"
        type="number"
        required
        min={topic.partition_count + 1}
        hint={`The topic has ${topic.partition_count}.`}
        value={count}
        onChange={setCount}
      />
      <Notice tone="warning">
        Partitions cannot be removed. Keys then map to other partitions, so a key's new messages can be read before its
        old ones.
      </Notice>
    </FormDialog>
  )
}
