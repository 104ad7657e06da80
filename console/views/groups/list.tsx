// The list of groups: of the cluster, or of one topic.

import type { ListedGroup } from '../../../service/api/milena/groups/schemas.ts'
import { api } from '../../core/api.ts'
import { formatNumber, formatSum } from '../../core/format.ts'
import type { Query } from '../../core/http.ts'
import { type List, useList } from '../../core/list.ts'
import { queryParam } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Sparkline } from '../../ui/chart.tsx'
import { Badge, type Tone } from '../../ui/display.tsx'
import { SearchBox, SelectField } from '../../ui/fields.tsx'
import { Page, Row, Toolbar } from '../../ui/layout.tsx'
import { Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { EmptyOrHidden } from '../security/hidden-by-acls.tsx'
import { FoldedList, type Folding, type Labels, labelOf, TopicLink } from '../topics/queue-resources.tsx'
import { groupHref } from './group.ts'
import { directionOf, recordLags, type Sample, samplesOf, slopeOf } from './trend.ts'

interface GroupPage extends Folding {
  readonly groups: readonly ListedGroup[]
  readonly unavailable_brokers: readonly number[]
}

const TYPES = [{ value: '', label: 'All types' }, 'classic', 'consumer', 'share', 'streams']
const STATE_TONES: Readonly<Record<string, Tone>> = { Stable: 'success', Empty: 'neutral' }
const SHOWN_TOPICS = 2

export const StateBadge = ({ state }: { state: string }) => (
  <Badge tone={STATE_TONES[state] ?? 'warning'} dot>
    {state}
  </Badge>
)

export const GroupList = () => (
  <Page title="Groups">
    <GroupTable />
  </Page>
)

function useGroups(list: List, filter: Query, topic?: string) {
  const query = { ...list.query, ...filter, topic, history: topic === undefined }
  const load = async (signal: AbortSignal) => {
    const page = await api<GroupPage>('GET', '/milena/v1/groups', { query, signal })
    recordLags(page.groups, topic)
    return page
  }
  return useResource(load, [JSON.stringify(query)], { pollMs: 5000 })
}

function QueueGroups({ id, filter }: { id: string; filter: Query }) {
  const list = useList({ sort: 'id', prefix: `${id}-` })
  return (
    <Loaded resource={useGroups(list, { ...filter, queue_id: id })}>
      {({ groups, total, queue_labels: labels }) => (
        <Table
          label="Groups of the queue"
          rows={groups}
          rowKey={(group) => group.id}
          columns={columnsOf(undefined, labels)}
          {...{ list, total }}
        />
      )}
    </Loaded>
  )
}

export function GroupTable({ topic }: { topic?: string }) {
  const list = useList({ sort: 'id' })
  const type = queryParam('type')
  const resource = useGroups(list, { type, fold_queues: topic === undefined }, topic)
  const ofQueue = (id: string) => <QueueGroups id={id} filter={{ type, search: list.search }} />
  const empty = (
    <EmptyOrHidden
      noun="groups"
      icon="group"
      title={`No ${type} groups${topic === undefined ? ' yet' : ' read this topic'}`}
    >
      {topic === undefined
        ? 'A group appears when a consumer with a group.id subscribes to a topic.'
        : 'A group appears here once it has committed an offset in the topic.'}
    </EmptyOrHidden>
  )
  return (
    <>
      <Toolbar>
        <SearchBox label="Search groups" value={list.search} onChange={list.setSearch} />
        <SelectField
          label="Type"
          hideLabel
          options={TYPES}
          value={type}
          onChange={(type) => list.setFilter({ type })}
        />
      </Toolbar>
      <Loaded resource={resource}>
        {(page) => (
          <>
            {page.unavailable_brokers.length > 0 && (
              <Notice tone="warning">
                The groups of these brokers are missing: {page.unavailable_brokers.join(', ')}.
              </Notice>
            )}
            <FoldedList page={page} noun="Groups" ofQueue={ofQueue}>
              <Table
                label="Groups"
                rows={page.groups}
                total={page.total}
                rowKey={({ id }) => id}
                columns={columnsOf(topic, page.queue_labels)}
                {...{ list, empty }}
              />
            </FoldedList>
          </>
        )}
      </Loaded>
    </>
  )
}

const columnsOf = (topic: string | undefined, labels: Labels): (Column<ListedGroup> | false)[] => [
  {
    title: 'Group',
    sort: 'id',
    cell: ({ id }) => (
      <a class="strong" href={groupHref(id)}>
        {labelOf(id, labels) || '(empty id)'}
      </a>
    ),
  },
  { title: 'Type', sort: 'type', cell: ({ type }) => type },
  { title: 'State', sort: 'state', cell: ({ state }) => <StateBadge state={state} /> },
  topic === undefined && { title: 'Reads', cell: ({ topics }) => <Sources topics={topics} labels={labels} /> },
  { title: 'Members', kind: 'number', cell: (group) => formatNumber(group.member_count) },
  { title: 'Lag', sort: 'lag', kind: 'number', cell: ({ lag, lag_complete }) => formatSum(lag, lag_complete) },
  { title: 'Trend', kind: 'narrow', cell: ({ id }) => <Trend samples={samplesOf(id, topic)} /> },
]

function Sources({ topics, labels }: { topics: readonly string[]; labels: Labels }) {
  if (topics.length === 0) return null
  return (
    <Row>
      {topics.slice(0, SHOWN_TOPICS).map((topic) => (
        <TopicLink key={topic} name={topic} labels={labels} />
      ))}
      {topics.length > SHOWN_TOPICS && <span class="muted">and {topics.length - SHOWN_TOPICS} more</span>}
    </Row>
  )
}

function Trend({ samples }: { samples: readonly Sample[] }) {
  const slope = slopeOf(samples)
  if (slope === null) return samples.length === 0 ? null : <span class="muted">Measuring…</span>
  return <Sparkline label={directionOf(slope)} values={samples.map(({ lag }) => lag)} />
}
