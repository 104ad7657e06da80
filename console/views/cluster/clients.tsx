// The Kafka clients of all brokers, with their traffic, their old versions and their refusals.

import type { Client, ClientPage } from '../../../service/api/milena/cluster/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatCompact, formatDuration, formatNumber, NONE } from '../../core/format.ts'
import { useList } from '../../core/list.ts'
import { queryParam } from '../../core/location.ts'
import { useResource } from '../../core/resource.ts'
import { Badge, Facts, Time } from '../../ui/display.tsx'
import { SearchBox, SelectField } from '../../ui/fields.tsx'
import { Page, Row, Toolbar } from '../../ui/layout.tsx'
import { EmptyState, Loaded, Notice } from '../../ui/states.tsx'
import { type Column, Table } from '../../ui/table.tsx'

const POLL_MS = 10_000
const FILTERS = [
  { value: '', label: 'Applications' },
  { value: 'old', label: 'With old versions' },
  { value: 'refused', label: 'With refusals' },
  { value: 'all', label: 'All connections' },
]

const softwareOf = ({ software_name: name, software_version: version }: Client): string =>
  name === null ? 'Unknown software' : `${name} ${version ?? ''}`

const keyOf = (one: Client): string =>
  JSON.stringify([one.client_id, one.user, one.address, one.listener, one.software_name, one.software_version])

const byteRate = (rate: number): string => `${formatBytes(rate)}/s`

const twoLines = (first: string, second: string) => (
  <div>
    <div class="truncate">{first}</div>
    <div class="truncate muted">{second}</div>
  </div>
)

function numberColumn(title: string, field: keyof Client, format: (value: number) => string): Column<Client> {
  return { title, sort: field, kind: 'number', cell: (client) => format(Number(client[field])) }
}

const COLUMNS: readonly Column<Client>[] = [
  { title: 'Client', sort: 'client_id', kind: 'fill', cell: (one) => twoLines(one.client_id ?? NONE, softwareOf(one)) },
  { title: 'Findings', cell: (client) => <Findings {...client} /> },
  { title: 'User', sort: 'user', cell: ({ user, address }) => twoLines(user ?? 'Not logged in', address) },
  numberColumn('In', 'bytes_in_per_second', byteRate),
  numberColumn('Out', 'bytes_out_per_second', byteRate),
  numberColumn('Requests', 'requests_per_second', (rate) => `${formatCompact(rate)}/s`),
]

export function Clients() {
  const list = useList({ sort: 'bytes_per_second', order: 'desc' })
  const show = queryParam('show')
  const query = { ...list.query, old: show === 'old', refused: show === 'refused', all: show === 'all' }
  const load = (signal: AbortSignal) => api<ClientPage>('GET', '/milena/v1/clients', { query, signal })
  const resource = useResource(load, [list.key, show], { pollMs: POLL_MS })
  return (
    <Page
      title="Clients"
      description="Traffic of the last minute, the busiest first, and old versions and refusals of the last day"
    >
      <Toolbar>
        <SearchBox label="Search clients" value={list.search} onChange={list.setSearch} />
        <SelectField
          label="Show"
          hideLabel
          options={FILTERS}
          value={show}
          onChange={(show) => list.setFilter({ show })}
        />
      </Toolbar>
      <Loaded resource={resource}>
        {({ clients, total, unavailable_brokers, truncated_brokers }) => (
          <>
            {unavailable_brokers.map(({ id, reason }) => (
              <Notice key={id} tone="warning">
                The clients of broker {id} are missing: {reason}.
              </Notice>
            ))}
            {truncated_brokers.length > 0 && (
              <Notice>These brokers have had more clients than they can list: {truncated_brokers.join(', ')}.</Notice>
            )}
            <Table
              label="Clients"
              rows={clients}
              rowKey={keyOf}
              columns={COLUMNS}
              details={(client) => <Details {...client} />}
              empty={<EmptyState icon="plug" title={show === '' ? 'No client is connected' : 'No such clients'} />}
              {...{ list, total }}
            />
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Findings({ old_versions, refusals, throttled_ms }: Client) {
  const refusedCount = refusals.reduce((sum, { count }) => sum + count, 0)
  if (old_versions.length + refusedCount + throttled_ms === 0) return <span class="muted">{NONE}</span>
  return (
    <Row>
      {old_versions.length > 0 && <Badge tone="warning">Old versions</Badge>}
      {refusedCount > 0 && <Badge tone="danger">{formatNumber(refusedCount)} refused</Badge>}
      {throttled_ms > 0 && <Badge tone="warning">Throttled</Badge>}
    </Row>
  )
}

function Details({ client_id, listener, brokers, connections, throttled_ms, old_versions, refusals }: Client) {
  const findings = [
    ...refusals.map((refusal) => ({ ...refusal, title: `Refused: ${refusal.kind}` })),
    ...old_versions.map((use) => ({ ...use, title: 'Old version', reason: `${use.api} v${use.version}` })),
  ]
  return (
    <>
      <Facts
        facts={[
          ['Client id', client_id],
          ['Listener', listener],
          ['Brokers', brokers.join(', ')],
          ['Connections', formatNumber(connections)],
          ['Throttled', throttled_ms === 0 ? NONE : formatDuration(throttled_ms)],
        ]}
      />
      {findings.length > 0 && (
        <Table
          label="Findings"
          rows={findings}
          rowKey={({ reason }) => reason}
          columns={[
            { title: 'Finding', cell: ({ title }) => <span class="nowrap">{title}</span> },
            { title: 'Detail', cell: ({ reason }) => reason },
            { title: 'Count', kind: 'number', cell: ({ count }) => formatNumber(count) },
            { title: 'Last', cell: ({ last_at_ms }) => <Time relative value={Math.floor(last_at_ms)} /> },
          ]}
        />
      )}
    </>
  )
}
