// The bodies of the routes of backups.

import { type Static, Type } from 'typebox'
import { ClusterOverview } from '../overview/schemas.ts'
import { nullable } from '../values.ts'

export const RestorePoint = Type.Object({
  id: Type.String(),
  time: Type.Number({ description: 'In epoch milliseconds' }),
  complete_time: nullable(Type.Number({ description: 'Before time if the point is partial' })),
  pin: nullable(Type.String({ description: 'Why it is not thinned out: manual, deletion or purge' })),
  tiered_size: nullable(Type.Number({ description: 'The bytes that a restore leaves in the bucket' })),
  download_size: nullable(Type.Number()),
  damage: Type.Optional(Type.String({ description: 'Why it cannot be restored. Only the newest point is checked' })),
  omissions: Type.Optional(Type.Array(Type.String({ description: 'What a restore would lack; the point is partial' }))),
})
export type RestorePoint = Static<typeof RestorePoint>

const SavedTopic = Type.Object({
  name: Type.String(),
  partition_count: Type.Integer(),
  saved_partition_count: Type.Integer(),
  offset_count: Type.Number(),
  size: Type.Number(),
})
export type SavedTopic = Static<typeof SavedTopic>

const SavedQueue = Type.Object({
  id: Type.String(),
  name: Type.String(),
  project: Type.String(),
  group_ids: Type.Array(Type.String()),
  topics: Type.Array(Type.String({ description: 'Has its jobs, its delayed jobs, or the dead letters of a group' })),
  partition_count: Type.Integer(),
  saved_partition_count: Type.Integer(),
  size: Type.Number(),
})
export type SavedQueue = Static<typeof SavedQueue>

export const PointDetails = Type.Object({
  ...RestorePoint.properties,
  group_count: Type.Integer(),
  topics: Type.Array(SavedTopic),
  queues: Type.Optional(Type.Array(SavedQueue)),
})
export type PointDetails = Static<typeof PointDetails>

export const TakenPoint = Type.Object({
  ...RestorePoint.properties,
  lacking: Type.Array(Type.String({ description: 'A partition whose newest state is not saved, and why' })),
})
export type TakenPoint = Static<typeof TakenPoint>

export const BackupState = Type.Object({
  has_bucket: Type.Boolean(),
  ...ClusterOverview.properties.backup.properties,
  checked_time: nullable(Type.Number({ description: 'When the cluster last finished checking its backup' })),
  instances: Type.Array(
    Type.Object({ id: Type.String(), name: Type.String(), is_saved: Type.Boolean(), problem: nullable(Type.String()) }),
  ),
})
export type BackupState = Static<typeof BackupState>
