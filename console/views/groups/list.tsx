// The list of groups: of the cluster, or of one topic.

import type { ListedGroup } from '../../../service/api/milena/groups/schemas.ts'
import { api } from '../../core/api.ts'
import { formatNumber, formatSum } from '../../core/format.ts'
import { useList } from '../../core/list.ts'
import { queryParam } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Sparkline } from '../../ui/chart.tsx'
import { Badge, type Tone } from '../../ui/display.tsx'
import { SearchBox, SelectField } from '../../ui/fields.tsx'
import { Page, Row, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'
import { QueueLink } from '../topics/badges.tsx'
import { topicHref } from '../topics/topic.ts'
import { groupHref } from './group.ts'
import { directionOf, recordLags, type Sample, samplesOf, slopeOf } from './trend.ts'

interface GroupPage {
  readonly groups: readonly ListedGroup[]
  readonly total: number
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

export function GroupTable({ topic }: { topic?: string }) {
  const list = useList({ sort: 'id' })
  const type = queryParam('type')
  const load = async (signal: AbortSignal) => {
    const query = { ...list.query, type, topic, history: topic === undefined }
    const page = await api<GroupPage>('GET', '/milena/v1/groups', { query, signal })
    recordLags(page.groups, topic)
    return page
  }
  const resource = useResource(load, [list.key, type, topic], { pollMs: 5000 })
  const empty = (
    <EmptyState icon="group" title={`No ${type} groups${topic === undefined ? ' yet' : ' read this topic'}`}>
      {topic === undefined
        ? 'A group appears when a consumer with a group.id subscribes to a topic.'
        : 'A group appears here once it has committed an offset in the topic.'}
    </EmptyState>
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
        {({ groups, total, unavailable_brokers: missing }) => (
          <>
            {missing.length > 0 && (
              <Notice tone="warning">The groups of these brokers are missing: {missing.join(', ')}.</Notice>
            )}
            <Table
              label="Groups"
              rows={groups}
              rowKey={({ id }) => id}
              columns={columnsOf(topic)}
              {...{ list, total, empty }}
            />
          </>
        )}
      </Loaded>
    </>
  )
}

const columnsOf = (topic: string | undefined): (Column<ListedGroup> | false)[] => [
  {
    title: 'Group',
    sort: 'id',
    cell: ({ id }) => (
      <a class="strong" href={groupHref(id)}>
        {id || '(empty id)'}
      </a>
    ),
  },
  { title: 'Type', sort: 'type', cell: ({ type }) => type },
  { title: 'State', sort: 'state', cell: ({ state }) => <StateBadge state={state} /> },
  topic === undefined && { title: 'Reads', cell: (group) => <Sources group={group} /> },
  { title: 'Members', kind: 'number', cell: (group) => formatNumber(group.member_count) },
  { title: 'Lag', sort: 'lag', kind: 'number', cell: ({ lag, lag_complete }) => formatSum(lag, lag_complete) },
  { title: 'Trend', kind: 'narrow', cell: ({ id }) => <Trend samples={samplesOf(id, topic)} /> },
]

function Sources({ group: { queue, topics } }: { group: ListedGroup }) {
  if (queue !== null) {
    return (
      <Row>
        <Badge tone="info">Queue</Badge>
        <QueueLink queue={queue} />
      </Row>
    )
  }
  return (
    <Row>
      {topics.slice(0, SHOWN_TOPICS).map((topic) => (
        <a key={topic} href={topicHref(topic)}>
          {topic}
        </a>
      ))}
      {topics.length > SHOWN_TOPICS && <span class="muted">and {topics.length - SHOWN_TOPICS} more</span>}
    </Row>
  )
}

function Trend({ samples }: { samples: readonly Sample[] }) {
  const slope = slopeOf(samples)
  if (slope === null) return <span class="muted">{samples.length === 0 ? '' : 'Measuring…'}</span>
  return <Sparkline label={directionOf(slope)} values={samples.map(({ lag }) => lag)} />
}
