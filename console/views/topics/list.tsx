// The list of topics.

import type { ListedTopic } from '../../../service/api/milena/topics/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatNumber, formatSum } from '../../core/format.ts'
import { useList } from '../../core/list.ts'
import { queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Checkbox, SearchBox } from '../../ui/fields.tsx'
import { Page, Row, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { QueueLink, TopicBadges } from './badges.tsx'
import { CreateTopicDialog } from './create-dialog.tsx'
import { topicHref } from './topic.ts'

const IN_BUCKET: Column<ListedTopic> = {
  title: 'In bucket',
  kind: 'number',
  cell: ({ tier }) => (tier ? formatBytes(tier.bucket_size) : <span class="muted">not tiered</span>),
}

const columnsOf = (hasTiers: boolean): Column<ListedTopic>[] => [
  { title: 'Name', sort: 'name', cell: (topic) => <Name topic={topic} /> },
  { title: 'Partitions', sort: 'partition_count', kind: 'number', cell: (one) => formatNumber(one.partition_count) },
  { title: 'Replicas', sort: 'replication_factor', kind: 'number', cell: (topic) => topic.replication_factor },
  { title: hasTiers ? 'On disk' : 'Size', sort: 'size', kind: 'number', cell: (topic) => formatBytes(topic.size) },
  ...(hasTiers ? [IN_BUCKET] : []),
  { title: 'Messages', kind: 'number', cell: (topic) => formatNumber(topic.messages) },
  { title: 'Groups', kind: 'number', cell: (topic) => formatNumber(topic.group_count) },
  { title: 'Lag', kind: 'number', cell: (topic) => formatSum(topic.lag, topic.lag_complete) },
]

function Name({ topic }: { topic: ListedTopic }) {
  return (
    <Row>
      <a class="strong" href={topicHref(topic.name)} title={topic.name}>
        {topic.queue === null ? topic.name : `${topic.name.slice(0, 10)}…${topic.name.slice(-12)}`}
      </a>
      <TopicBadges topic={topic} />
      {topic.queue && <QueueLink queue={topic.queue} />}
    </Row>
  )
}

export function TopicList() {
  const list = useList({ sort: 'name' })
  const internal = queryParam('internal') === 'true'
  const page = useResource(
    (signal) =>
      api<{ topics: ListedTopic[]; total: number }>('GET', '/milena/v1/topics', {
        query: { ...list.query, internal },
        signal,
      }),
    [list.key, internal],
    { pollMs: 10_000 },
  )
  const canCreate = canInCluster('full')
  const create = (kind: 'primary' | 'secondary', label: string) =>
    canCreate && (
      <Button kind={kind} icon="plus" onClick={() => setQuery({ create: 1 })}>
        {label}
      </Button>
    )
  const empty = (
    <EmptyState icon="topic" title="No topics yet" action={create('secondary', 'Create the first topic')}>
      A topic is a log of messages that Kafka clients write and read.
    </EmptyState>
  )
  return (
    <Page title="Topics" actions={create('primary', 'Create topic')}>
      <Toolbar>
        <SearchBox label="Search topics" value={list.search} onChange={list.setSearch} />
        <Checkbox
          label="Show internal topics"
          value={internal}
          onChange={(isShown) => list.setFilter({ internal: isShown || null })}
        />
      </Toolbar>
      <Loaded resource={page}>
        {({ topics, total }) => (
          <Table
            label="Topics"
            rows={topics}
            rowKey={({ name }) => name}
            columns={columnsOf(topics.some(({ tier }) => tier))}
            {...{ list, total, empty }}
          />
        )}
      </Loaded>
      {canCreate && queryParam('create') !== '' && <CreateTopicDialog onClose={() => setQuery({ create: null })} />}
    </Page>
  )
}
