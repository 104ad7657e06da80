// The list of topics.

import type { ComponentChildren } from 'preact'
import type { ListedTopic } from '../../../service/api/milena/topics/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatNumber, formatSum } from '../../core/format.ts'
import type { Query } from '../../core/http.ts'
import { type List, useList } from '../../core/list.ts'
import { queryParam, setQuery } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button } from '../../ui/button.tsx'
import { Checkbox, SearchBox } from '../../ui/fields.tsx'
import { Page, Row, Toolbar } from '../../ui/layout.tsx'
import { Loaded } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { EmptyOrHidden } from '../security/hidden-by-acls.tsx'
import { TopicBadges } from './badges.tsx'
import { CreateTopicDialog } from './create-dialog.tsx'
import { FoldedList, type Folding, type Labels, TopicLink } from './queue-resources.tsx'

const IN_BUCKET: Column<ListedTopic> = {
  title: 'In bucket',
  kind: 'number',
  cell: ({ tier }) => (tier ? formatBytes(tier.bucket_size) : <span class="muted">not tiered</span>),
}

const columnsOf = (hasTiers: boolean, labels: Labels): Column<ListedTopic>[] => [
  { title: 'Name', sort: 'name', cell: (topic) => <Name topic={topic} labels={labels} /> },
  { title: 'Partitions', sort: 'partition_count', kind: 'number', cell: (one) => formatNumber(one.partition_count) },
  { title: 'Replicas', sort: 'replication_factor', kind: 'number', cell: (topic) => topic.replication_factor },
  { title: hasTiers ? 'On disk' : 'Size', sort: 'size', kind: 'number', cell: (topic) => formatBytes(topic.size) },
  ...(hasTiers ? [IN_BUCKET] : []),
  { title: 'Offsets', kind: 'number', cell: (topic) => formatNumber(topic.messages) },
  { title: 'Groups', kind: 'number', cell: (topic) => formatNumber(topic.group_count) },
  { title: 'Lag', kind: 'number', cell: (topic) => formatSum(topic.lag, topic.lag_complete) },
]

function Name({ topic, labels }: { topic: ListedTopic; labels: Labels }) {
  return (
    <Row>
      <TopicLink name={topic.name} labels={labels} />
      <TopicBadges topic={topic} />
    </Row>
  )
}

type TopicPage = Folding & { readonly topics: readonly ListedTopic[] }

function useTopics(list: List, filter: Query) {
  const query = { ...list.query, ...filter }
  const load = (signal: AbortSignal) => api<TopicPage>('GET', '/milena/v1/topics', { query, signal })
  return useResource(load, [JSON.stringify(query)], { pollMs: 10_000 })
}

function TopicTable({ page, ...props }: { page: TopicPage; label: string; list: List; empty?: ComponentChildren }) {
  const { topics, total, queue_labels: labels } = page
  const hasTiers = topics.some(({ tier }) => tier)
  return (
    <Table {...props} rows={topics} total={total} rowKey={({ name }) => name} columns={columnsOf(hasTiers, labels)} />
  )
}

function QueueTopics({ id, search }: { id: string; search: string }) {
  const list = useList({ sort: 'name', prefix: `${id}-` })
  const topics = useTopics(list, { search, queue_id: id })
  return <Loaded resource={topics}>{(page) => <TopicTable label="Topics of the queue" {...{ page, list }} />}</Loaded>
}

export function TopicList() {
  const list = useList({ sort: 'name' })
  const internal = queryParam('internal') === 'true'
  const topics = useTopics(list, { internal, fold_queues: true })
  const canCreate = canInCluster('full')
  const create = (kind: 'primary' | 'secondary', label: string) =>
    canCreate && (
      <Button kind={kind} icon="plus" onClick={() => setQuery({ create: 1 })}>
        {label}
      </Button>
    )
  const empty = (
    <EmptyOrHidden
      noun="topics"
      icon="topic"
      title="No topics yet"
      action={create('secondary', 'Create the first topic')}
    >
      A topic is a log of messages that Kafka clients write and read.
    </EmptyOrHidden>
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
      <Loaded resource={topics}>
        {(page) => (
          <FoldedList page={page} noun="Topics" ofQueue={(id) => <QueueTopics id={id} search={list.search} />}>
            <TopicTable label="Topics" {...{ page, list, empty }} />
          </FoldedList>
        )}
      </Loaded>
      {canCreate && queryParam('create') !== '' && <CreateTopicDialog onClose={() => setQuery({ create: null })} />}
    </Page>
  )
}
