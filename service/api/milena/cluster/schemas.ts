// What the routes of brokers, clients and reassignments return.

import { type Static, Type } from 'typebox'
import { QueueLabels } from '../topics/schemas.ts'
import { nullable } from '../values.ts'

export const MAX_SHOWN_MOVES = 1000
export const MAX_SHOWN_FAILURES = 20

const Bytes = nullable(Type.Integer())

const Broker = Type.Object({
  id: Type.Integer(),
  zone: nullable(Type.String({ description: 'broker.rack' })),
  state: Type.Enum(['up', 'stopping', 'down']),
  faults: Type.Array(Type.String(), { description: 'Why a running broker is unhealthy; empty if it is not' }),
  listeners: Type.Array(Type.Object({ name: Type.String(), host: Type.String(), port: Type.Integer() })),
  leaders: Type.Integer(),
  replicas: Type.Integer(),
  out_of_sync_replicas: Type.Integer(),
  disks: Type.Array(
    Type.Object({
      path: Type.String(),
      offline: Type.Boolean(),
      total_bytes: Bytes,
      usable_bytes: Bytes,
      log_bytes: Bytes,
    }),
  ),
  disks_error: nullable(Type.String()),
})
export type Broker = Static<typeof Broker>

const Voter = Type.Object({
  id: Type.Integer(),
  state: Type.Enum(['leader', 'follower', 'leaderless', 'down', 'unknown'], {
    description:
      'The leader is the active controller. leaderless: it runs, but lacks a majority. unknown: no controller responds',
  }),
  is_broker: Type.Boolean({ description: 'false: the node is only a controller' }),
  listener: nullable(
    Type.Object({ host: Type.String(), port: Type.Integer() }, { description: "Known for several of Milena's voters" }),
  ),
})
export type Voter = Static<typeof Voter>

export const Cluster = Type.Object({
  cluster_id: Type.String(),
  controller_id: nullable(
    Type.Integer({ description: 'The node with the active controller; it need not be a broker' }),
  ),
  partitions: Type.Integer(),
  offline_partitions: Type.Integer(),
  unpreferred_leaders: Type.Integer({ description: 'Partitions that their first replica does not lead' }),
  reassignments: Type.Integer(),
  brokers: Type.Array(Broker),
  voters: Type.Array(Voter, { description: 'Empty if a broker is the only controller' }),
})
export type Cluster = Static<typeof Cluster>

export const Config = Type.Object({
  name: Type.String(),
  value: nullable(Type.String({ description: 'Always null for a secret' })),
  source: Type.String(),
  secret: Type.Boolean(),
  read_only: Type.Boolean(),
  documentation: nullable(Type.String()),
})
export type Config = Static<typeof Config>

export const BrokerIds = Type.Array(Type.Integer())

export const Result = Type.Object({
  succeeded: Type.Integer({ description: 'A number of partitions' }),
  failed: Type.Integer(),
  errors: Type.Array(Type.String(), { maxItems: MAX_SHOWN_FAILURES }),
})
export type Result = Static<typeof Result>

export const Reassignment = Type.Object({
  topic: Type.String(),
  partition: Type.Integer(),
  from: BrokerIds,
  to: BrokerIds,
  total_bytes: nullable(Type.Integer()),
  copied_bytes: Type.Integer(),
})
export type Reassignment = Static<typeof Reassignment>

export const Plan = Type.Object({
  plan_id: Type.String(),
  queue_labels: QueueLabels,
  move_count: Type.Integer(),
  copy_bytes: Type.Integer({ description: 'Without partitions whose size no broker reports' }),
  bytes_complete: Type.Boolean({ description: 'false: there are such partitions' }),
  brokers: Type.Array(
    Type.Object({ id: Type.Integer(), replicas_before: Type.Integer(), replicas_after: Type.Integer() }),
  ),
  moves: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      from: BrokerIds,
      to: BrokerIds,
      copy_bytes: nullable(Type.Integer()),
    }),
    { maxItems: MAX_SHOWN_MOVES },
  ),
})
export type Plan = Static<typeof Plan>

const tally = { count: Type.Integer(), last_at_ms: Type.Number() }

const Client = Type.Object({
  client_id: nullable(Type.String()),
  software_name: nullable(Type.String()),
  software_version: nullable(Type.String()),
  user: nullable(Type.String({ description: 'A principal; null before the login' })),
  address: Type.String(),
  listener: Type.String(),
  connections: Type.Integer({ description: 'Those that are open now' }),
  bytes_per_second: Type.Integer({ description: 'In and out. All rates cover the last 30 to 60 seconds' }),
  bytes_in_per_second: Type.Integer({ description: 'From the client to the brokers' }),
  bytes_out_per_second: Type.Integer(),
  requests_per_second: Type.Number(),
  throttled_ms: Type.Integer({ description: 'The pauses that quotas have imposed on its connections in that time' }),
  brokers: Type.Array(Type.Integer()),
  old_versions: Type.Array(Type.Object({ api: Type.String(), version: Type.Integer(), ...tally })),
  refusals: Type.Array(Type.Object({ kind: Type.String(), reason: Type.String(), ...tally })),
})
export type Client = Static<typeof Client>

export const ClientPage = Type.Object({
  total: Type.Integer({ description: 'The matches on all pages' }),
  clients: Type.Array(Client),
  unavailable_brokers: Type.Array(Type.Object({ id: Type.Integer(), reason: Type.String() }), {
    description: 'Their clients are missing',
  }),
  truncated_brokers: Type.Array(Type.Integer(), { description: 'A limit has left out some of their clients' }),
})
export type ClientPage = Static<typeof ClientPage>
