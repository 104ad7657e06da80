// What the routes of groups return.

import { type Static, Type } from 'typebox'
import { GROUP_TYPES } from '../../../../protocol/group-types.ts'
import { OwningQueue, QueueLabels } from '../topics/schemas.ts'
import { Decimal, nullable } from '../values.ts'

const LagSeconds = nullable(Type.Integer({ description: 'The age of the oldest message that is not consumed' }))

const common = {
  id: Type.String(),
  type: Type.Enum(GROUP_TYPES),
  state: Type.String(),
  queue: OwningQueue,
  lag: nullable(Decimal),
  lag_complete: Type.Boolean({ description: 'false: a partition has no commit or is offline; lag is a lower bound' }),
  lag_history: Type.Optional(
    Type.Array(Type.Object({ age_ms: Type.Integer(), lag: Type.Number() }), {
      description: 'With history=true: the lag in all topics during the last 10 minutes, oldest first',
    }),
  ),
}

export const ListedGroup = Type.Object({
  ...common,
  member_count: nullable(Type.Integer()),
  topics: Type.Array(Type.String(), { description: 'Those in which it has offsets or assigned partitions' }),
})
export type ListedGroup = Static<typeof ListedGroup>

export const GroupDetails = Type.Object({
  ...common,
  queue_labels: QueueLabels,
  lag_seconds: LagSeconds,
  caught_up: Type.Boolean({ description: 'true: any lag is only transaction markers, aborted or compacted records' }),
  open_transactions: Type.Array(
    Type.Object({
      transactional_id: nullable(Type.String({ description: 'null: it hangs, or the caller may not describe it' })),
      producer_id: Decimal,
      start_time: nullable(Type.Number({ description: 'Milliseconds since 1970' })),
      partitions: Type.Array(
        Type.Object({
          topic: Type.String(),
          partition: Type.Integer(),
          offset: Decimal,
          awaits: Type.String({
            description:
              'records: the transaction begins at the offset; offset: it would commit the offset for the group',
          }),
        }),
      ),
    }),
    { description: 'Those up to which the group has read, or which hold its offsets, oldest first' },
  ),
  assignor: nullable(Type.String()),
  members: Type.Array(
    Type.Object({
      id: Type.String(),
      instance_id: nullable(Type.String()),
      client_id: Type.String(),
      host: Type.String(),
      assignment: Type.Array(Type.Object({ topic: Type.String(), partitions: Type.Array(Type.Integer()) })),
    }),
  ),
  partitions: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      offset: nullable(Type.String({ description: "Committed, or a share group's start offset" })),
      start_offset: nullable(Decimal),
      end_offset: nullable(Decimal),
      lag: nullable(Decimal),
      lag_seconds: LagSeconds,
      client_ids: Type.Array(Type.String(), { description: 'Of the members to which it is assigned' }),
    }),
  ),
})
export type GroupDetails = Static<typeof GroupDetails>

export const ResetResponse = Type.Object({
  applied: Type.Boolean(),
  member_count: Type.Integer({ description: 'A reset is applied only while this is 0' }),
  partitions: Type.Array(
    Type.Object({
      topic: Type.String(),
      partition: Type.Integer(),
      old_offset: nullable(Type.String()),
      new_offset: Decimal,
      end_offset: Decimal,
    }),
  ),
})
export type ResetResponse = Static<typeof ResetResponse>
