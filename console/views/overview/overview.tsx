// The home page: that of the cluster for a user with a role on the domain, and otherwise that of the project.

import type { ClusterOverview } from '../../../service/api/milena/overview/schemas.ts'
import { api } from '../../core/api.ts'
import {
  formatBytes,
  formatCompact,
  formatCount,
  formatDuration,
  formatNumber,
  formatSum,
  NONE,
} from '../../core/format.ts'
import { ApiError } from '../../core/http.ts'
import { href } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { canInCluster, canInProject } from '../../core/session.ts'
import { Chart } from '../../ui/chart.tsx'
import { Badge, Stat, Stats } from '../../ui/display.tsx'
import { Card, Columns, Page } from '../../ui/layout.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { FirstSteps } from './first-steps.tsx'
import { POLL_MS, type Point } from './model.ts'
import { Problems, SubjectLink } from './problems.tsx'
import { ProjectHome } from './project-home.tsx'

const MIN_SPAN_MS = 60_000
/** A shorter time without messages says little, since many producers write only now and then. */
const MIN_SILENCE_MS = 15_000
const CHART_HEIGHT = 150
/** The list of problems has these. */
const LISTED_RISKS = ['backup-old', 'backup-damaged', 'unconfirmed-restore']

export function Overview() {
  if (canInCluster('read-only')) return <ClusterHome />
  if (canInProject('read-only')) return <ProjectHome />
  return (
    <Page title="Overview">
      <Card>
        <EmptyState icon="lock" title="You have no role yet">
          Ask an administrator for a role in a project, then reload this page.
        </EmptyState>
      </Card>
    </Page>
  )
}

function ClusterHome() {
  const overview = useResource((signal) => api<ClusterOverview>('GET', '/milena/v1/overview', { signal }), [], {
    pollMs: POLL_MS,
  })
  const { data, error } = overview
  const risks = data?.backup?.risks.filter(({ status, cause }) => status !== 'note' && !LISTED_RISKS.includes(cause))
  if (error instanceof ApiError && error.status === 403 && canInProject('read-only')) {
    return <ProjectHome notice={<Notice title="Only this project is shown">{error.message}</Notice>} />
  }
  return (
    <Page title="Overview" description={data ? `Cluster ${data.cluster_id}` : 'Cluster'}>
      <Problems
        path="/milena/v1/problems"
        allClear="Every broker has checked its disks, partitions, groups and jobs."
        risks={risks}
      />
      <Loaded resource={overview}>{(loaded) => <Dashboard overview={loaded} />}</Loaded>
    </Page>
  )
}

function Dashboard({ overview }: { overview: ClusterOverview }) {
  const { counts, history } = overview
  const { age_ms: ageMs, risks } = overview.backup
  const hasRisk = (cause: string) => risks.some((risk) => risk.cause === cause)
  const downCount = counts.brokers - counts.brokers_up
  const notUp = [
    downCount > 0 && `${downCount} down`,
    counts.brokers_unhealthy > 0 && `${counts.brokers_unhealthy} unhealthy`,
  ]
    .filter(Boolean)
    .join(', ')
  return (
    <>
      <Stats>
        <Stat
          label="Brokers"
          value={formatNumber(counts.brokers)}
          hint={notUp || 'All up'}
          tone={notUp === '' ? undefined : 'danger'}
          href={href('/brokers')}
        />
        <Stat
          label="Topics"
          value={formatNumber(counts.topics)}
          hint={formatCount(counts.partitions, 'partition')}
          href={href('/topics')}
        />
        <Stat label="Groups" value={formatNumber(counts.groups)} hint="Of Kafka clients" href={href('/groups')} />
        <Stat label="Queues" value={formatNumber(counts.queues)} hint="In all projects" href={href('/queues')} />
        <Stat
          label="Restore point"
          value={ageMs === null ? NONE : `${formatDuration(Math.max(1000, ageMs), 1)} ago`}
          hint={hasRisk('no-backup') ? 'Backups are off' : ageMs === null ? 'None is known' : 'The last complete one'}
          tone={hasRisk('backup-old') || hasRisk('backup-damaged') ? 'danger' : undefined}
        />
      </Stats>
      {counts.topics + counts.queues === 0 ? (
        <FirstSteps bootstrap={overview.bootstrap_servers[0]} />
      ) : (
        <>
          <Charts history={history} />
          <Rankings overview={overview} />
        </>
      )}
    </>
  )
}

function Charts({ history }: { history: readonly Point[] }) {
  const common = { times: history.map(({ time }) => time), spanMs: MIN_SPAN_MS, height: CHART_HEIGHT }
  const series = (label: string, member: 'messages_in' | 'bytes_in' | 'bytes_out') => ({
    label,
    values: history.map((point) => point[member]),
  })
  const lags = (label: string, isComplete: boolean) => ({
    label,
    values: history.map(({ lag, lag_complete }) =>
      lag_complete === isComplete && (isComplete || lag > 0) ? lag : null,
    ),
  })
  const hasIncomplete = history.some(({ lag_complete }) => !lag_complete)
  return (
    <Columns>
      <Card title="Messages per second">
        <Chart {...common} label="Messages per second" series={[series('Produced', 'messages_in')]} />
      </Card>
      <Card title="Bytes per second">
        <Chart
          {...common}
          label="Bytes per second"
          bytes
          format={formatBytes}
          series={[series('In', 'bytes_in'), series('Out', 'bytes_out')]}
        />
      </Card>
      <Card title="Lag of all groups">
        <Chart
          {...common}
          label="Lag of all groups"
          series={[
            lags('Offsets', true),
            ...(hasIncomplete ? [lags('Without offline or uncommitted partitions', false)] : []),
          ]}
        />
      </Card>
    </Columns>
  )
}

function Rankings({ overview: { busiest, busiest_span_ms: spanMs, lagging, history } }: { overview: ClusterOverview }) {
  const latest = history.at(-1)
  const noTraffic =
    latest?.messages_in == null || spanMs < MIN_SILENCE_MS
      ? 'The rates are not known yet.'
      : `Nothing was produced in the last ${formatDuration(spanMs)}.`
  const noLag = latest?.lag_complete ? 'No group is behind.' : 'Some partitions have no commit or cannot be counted.'
  return (
    <Columns>
      <Card flush title="Busiest topics and queues">
        <Table
          label="Busiest topics and queues"
          rows={busiest}
          rowKey={({ subject }) => `${subject.id}/${subject.name}`}
          empty={<p class="table-note">{noTraffic}</p>}
          columns={[
            { title: 'Name', kind: 'fill', cell: ({ subject }) => <SubjectLink subject={subject} /> },
            { title: 'Messages', kind: 'number', cell: (row) => `${formatCompact(row.messages_in)}/s` },
            { title: 'Bytes', kind: 'number', cell: (row) => `${formatBytes(row.bytes_in)}/s` },
          ]}
        />
      </Card>
      <Card flush title="Groups with the most lag">
        <Table
          label="Groups with the most lag"
          rows={lagging}
          rowKey={(row) => lagging.indexOf(row)}
          empty={<p class="table-note">{noLag}</p>}
          columns={[
            { title: 'Name', kind: 'fill', cell: ({ subject }) => <SubjectLink subject={subject} /> },
            {
              title: 'State',
              kind: 'actions',
              cell: ({ stalled }) =>
                stalled && (
                  <Badge tone="warning" dot>
                    Stalled
                  </Badge>
                ),
            },
            { title: 'Lag', kind: 'number', cell: ({ lag, lag_complete }) => formatSum(lag, lag_complete) },
          ]}
        />
      </Card>
    </Columns>
  )
}
