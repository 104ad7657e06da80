// Topics in requests and responses.

import { Type } from 'typebox'
import { Decimal, nullable } from '../context.ts'
import { OwningQueue, TOPIC_KINDS } from './ownership.ts'

export const TOPICS = '/milena/v1/topics'
export const TOPIC = `${TOPICS}/{topic}`

export const TopicName = Type.String({ pattern: '^[a-zA-Z0-9._-]+$', maxLength: 249 })
export const TopicParams = Type.Object({ topic: TopicName })

const Size = nullable(Type.Integer({ description: "Bytes of each partition's largest replica; null: unknown" }))

const common = {
  name: Type.String(),
  id: Type.String(),
  kind: Type.Enum(TOPIC_KINDS),
  queue: OwningQueue,
  related_topic: nullable(Type.String({ description: "An inlet's target, or a view's source" })),
  partition_count: Type.Integer(),
  replication_factor: Type.Integer(),
  offline_partitions: Type.Integer(),
  under_replicated_partitions: Type.Integer(),
  size: Size,
  /** Offsets: transaction markers and what compaction has removed count too. */
  messages: nullable(Decimal),
}

export const ListedTopic = Type.Object({
  ...common,
  group_count: nullable(Type.Integer()),
  lag: nullable(Decimal),
  lag_complete: Type.Boolean({ description: 'false: lag is a lower bound' }),
})

export const TopicDetails = Type.Object({
  ...common,
  delay_enabled: Type.Boolean(),
  partitions: Type.Array(
    Type.Object({
      partition: Type.Integer(),
      leader: nullable(Type.Integer()),
      replicas: Type.Array(Type.Integer()),
      in_sync_replicas: Type.Array(Type.Integer()),
      start_offset: nullable(Decimal),
      end_offset: nullable(Decimal),
      size: Size,
    }),
  ),
})
