// The voters that keep the cluster's metadata: which one leads, and which are down.

import type { Voter } from '../../../service/api/milena/cluster/schemas.ts'
import { NONE } from '../../core/format.ts'
import { href } from '../../core/location.ts'
import { Badge } from '../../ui/display.tsx'
import { Card } from '../../ui/layout.tsx'
import { Table } from '../../ui/table.tsx'
import { addressOf } from './cluster.tsx'

const STATES = {
  leader: ['Leader', 'info'],
  follower: ['Follower', 'success'],
  leaderless: ['Up, without a leader', 'warning'],
  down: ['Down', 'danger'],
  unknown: ['Unknown', 'warning'],
} as const

export function Voters({ voters }: { voters: readonly Voter[] }) {
  const name = ({ id, is_broker }: Voter) => (is_broker ? <a href={href(`/brokers/${id}`)}>Node {id}</a> : `Node ${id}`)
  const state = ({ state }: Voter) => (
    <Badge dot tone={STATES[state][1]}>
      {STATES[state][0]}
    </Badge>
  )
  const address = ({ listener }: Voter) => (listener ? <span class="mono">{addressOf(listener)}</span> : NONE)
  return (
    <Card title="Voters" description={summaryOf(voters)} flush>
      <Table
        label="Voters"
        rows={voters}
        rowKey={({ id }) => id}
        columns={[
          { title: 'Voter', cell: name },
          { title: 'State', cell: state },
          { title: 'Roles', cell: ({ is_broker }) => (is_broker ? 'Broker and controller' : 'Controller only') },
          { title: 'Controller listener', cell: address },
        ]}
      />
    </Card>
  )
}

function summaryOf(voters: readonly Voter[]): string {
  const needed = `A change of the metadata needs ${Math.floor(voters.length / 2) + 1} of ${voters.length}.`
  if (voters.some(({ state }) => state === 'leaderless')) {
    return `The voters have no leader. ${needed} Start those that are down, and leave the others running.`
  }
  if (voters.some(({ state }) => state === 'unknown')) return `No controller responds. ${needed}`
  return `${voters.filter(({ state }) => state !== 'down').length} up. ${needed}`
}
