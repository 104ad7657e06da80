// All brokers, how the partitions are spread over them, and the voters.

import type { Broker, Cluster, Result } from '../../../service/api/milena/cluster/schemas.ts'
import { api } from '../../core/api.ts'
import { formatBytes, formatCount, formatNumber, NONE } from '../../core/format.ts'
import { href } from '../../core/location.ts'
import { useAction } from '../../core/resource.ts'
import { canInCluster } from '../../core/session.ts'
import { Button, LinkButton } from '../../ui/button.tsx'
import { Badge, Stat, Stats } from '../../ui/display.tsx'
import { Page, Row } from '../../ui/layout.tsx'
import { ErrorNotice, Loaded, Notice } from '../../ui/states.tsx'
import { Table } from '../../ui/table.tsx'
import { addressOf, DiskUse, fillOf, StateBadge, toastResult, useCluster } from './cluster.tsx'
import { Voters } from './voters.tsx'

export function Brokers() {
  const cluster = useCluster()
  const rebalance = (
    <LinkButton icon="move" href={href('/reassignments/rebalance')}>
      Rebalance
    </LinkButton>
  )
  return (
    <Page
      title="Brokers"
      description={cluster.data && `Cluster ${cluster.data.cluster_id}`}
      actions={canInCluster('admin') && rebalance}
    >
      <Loaded resource={cluster}>
        {(data) => (
          <>
            <Summary {...data} />
            {data.unpreferred_leaders > 0 && <Election count={data.unpreferred_leaders} onDone={cluster.reload} />}
            <BrokerTable {...data} />
            {data.voters?.length > 0 && <Voters voters={data.voters} />}
          </>
        )}
      </Loaded>
    </Page>
  )
}

function Summary({ brokers, controller_id, partitions, offline_partitions, reassignments }: Cluster) {
  const upCount = brokers.filter(({ state, faults }) => state === 'up' && faults.length === 0).length
  const zones = [...new Set(brokers.flatMap(({ zone }) => zone ?? []))].sort()
  return (
    <Stats>
      <Stat
        label="Brokers up"
        value={`${upCount} of ${brokers.length}`}
        tone={upCount < brokers.length ? 'danger' : 'neutral'}
      />
      <Stat label="Zones" value={zones.length || NONE} hint={zones.join(', ') || 'broker.rack is not set'} />
      <Stat
        label="Controller"
        value={controller_id === null ? 'None' : `Node ${controller_id}`}
        tone={controller_id === null ? 'danger' : 'neutral'}
      />
      <Stat
        label="Partitions"
        value={formatNumber(partitions)}
        hint={offline_partitions > 0 && `${formatNumber(offline_partitions)} offline`}
        tone={offline_partitions > 0 ? 'danger' : 'neutral'}
      />
      <Stat
        label="Being moved"
        value={formatNumber(reassignments)}
        href={canInCluster('admin') ? href('/reassignments') : undefined}
      />
    </Stats>
  )
}

function Election({ count, onDone }: { count: number; onDone(): void }) {
  const election = useAction(async () => {
    toastResult('Changed the leader of', await api<Result>('POST', '/milena/v1/leader-elections'))
    onDone()
  })
  const button = (
    <Button small busy={election.isBusy} onClick={() => election.run()}>
      Elect preferred leaders
    </Button>
  )
  return (
    <>
      <Notice action={canInCluster('admin') && button}>
        The leader of {formatCount(count, 'partition')} is not the preferred one, so the load may be uneven.
      </Notice>
      <ErrorNotice error={election.error} />
    </>
  )
}

function BrokerTable({ brokers, controller_id }: Cluster) {
  const name = ({ id }: Broker) => (
    <Row>
      <a href={href(`/brokers/${id}`)}>Broker {id}</a>
      {id === controller_id && <Badge tone="info">Controller</Badge>}
    </Row>
  )
  const outOfSync = ({ out_of_sync_replicas: count }: Broker) =>
    count === 0 ? 0 : <Badge tone="warning">{formatNumber(count)}</Badge>
  const logBytes = ({ disks }: Broker) =>
    disks.length === 0 || disks.some((disk) => disk.log_bytes === null)
      ? null
      : disks.reduce((sum, disk) => sum + (disk.log_bytes ?? 0), 0)
  const fullest = ({ disks, disks_error }: Broker) => {
    const [disk] = disks.toSorted((a, b) => fillOf(b) - fillOf(a))
    return disk ? <DiskUse disk={disk} /> : <span title={disks_error ?? undefined}>{NONE}</span>
  }
  return (
    <Table
      label="Brokers"
      rows={brokers}
      rowKey={({ id }) => id}
      columns={[
        { title: 'Broker', cell: name },
        { title: 'State', cell: (broker) => <StateBadge broker={broker} /> },
        { title: 'Zone', cell: ({ zone }) => zone ?? NONE },
        { title: 'Address', cell: ({ listeners: [first] }) => <span class="mono">{first && addressOf(first)}</span> },
        { title: 'Leaders', kind: 'number', cell: ({ leaders }) => formatNumber(leaders) },
        { title: 'Replicas', kind: 'number', cell: ({ replicas }) => formatNumber(replicas) },
        { title: 'Out of sync', kind: 'number', cell: outOfSync },
        { title: 'Logs', kind: 'number', cell: (broker) => formatBytes(logBytes(broker)) },
        { title: 'Fullest disk', cell: fullest },
      ]}
    />
  )
}
