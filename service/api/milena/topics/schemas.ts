// Topics in requests and responses.

import { type Static, Type } from 'typebox'
import { matching } from '../../../http/route.ts'
import { Decimal, nullable } from '../values.ts'

export const TOPICS = '/milena/v1/topics'
export const TOPIC = `${TOPICS}/{topic}`

export const TopicName = Type.String({
  ...matching('^[a-zA-Z0-9._-]+$', 'can have only letters, digits, dots, _ and -'),
  maxLength: 249,
})
export const TopicParams = Type.Object({ topic: TopicName })

export const TOPIC_KINDS = ['topic', 'internal', 'queue', 'dead-letters', 'results', 'inlet', 'view'] as const
export type TopicKind = (typeof TOPIC_KINDS)[number]

export const OwningQueue = nullable(
  Type.Object({
    id: Type.String(),
    name: Type.String(),
    project_id: Type.String(),
    project_name: nullable(Type.String()),
  }),
)
export type OwningQueue = NonNullable<Static<typeof OwningQueue>>

export type QueueLabels = Readonly<Record<string, string>>
export const QueueLabels = Type.Optional(
  Type.Unsafe<QueueLabels>({
    type: 'object',
    additionalProperties: { type: 'string' },
    description: 'For each topic and group of a queue that the response names, the names of the queue and its group',
  }),
)

const Size = nullable(Type.Integer({ description: "Bytes of each partition's largest replica on disk; null: unknown" }))

const Figure = (description: string) => nullable(Type.Integer({ description: `${description}; null: unknown` }))
const Tier = Type.Object(
  {
    bucket_size: Figure('Bytes in the bucket, of which some may also be on disk'),
    pending_size: Figure('Bytes of the closed segments that are not completely uploaded'),
    upload_lag_ms: Figure('How long the oldest record that is not in the bucket has waited'),
    error: nullable(Type.String({ description: 'Why uploads or retention fail; of a topic, the first error' })),
  },
  { description: 'Only for a tiered topic' },
)
export type Tier = Static<typeof Tier>

const common = {
  name: Type.String(),
  id: Type.String(),
  kind: Type.Enum(TOPIC_KINDS),
  queue: OwningQueue,
  is_validated: Type.Boolean({ description: 'It refuses messages that lack a schema of its subjects' }),
  is_protected: Type.Boolean({ description: 'It holds the schemas of the registry, and cannot be deleted' }),
  related_topic: nullable(Type.String({ description: "An inlet's target, or a view's source" })),
  partition_count: Type.Integer(),
  replication_factor: Type.Integer(),
  offline_partitions: Type.Integer(),
  under_replicated_partitions: Type.Integer(),
  size: Size,
  tier: Type.Optional(Tier),
  /** Offsets: transaction markers and what compaction has removed count too. */
  messages: nullable({ ...Decimal, description: 'Offsets, including markers and aborted or compacted records' }),
}

export const ListedTopic = Type.Object({
  ...common,
  group_count: nullable(Type.Integer()),
  lag: nullable(Decimal),
  lag_complete: Type.Boolean({ description: 'false: lag is a lower bound' }),
})
export type ListedTopic = Static<typeof ListedTopic>

export const TopicDetails = Type.Object({
  ...common,
  queue_labels: QueueLabels,
  mirror: Type.Optional(Type.String({ description: 'The mirror that fills the topic, until it is promoted' })),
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
      tier: Type.Optional(Tier),
    }),
  ),
})
export type TopicDetails = Static<typeof TopicDetails>

export const Config = Type.Object({
  name: Type.String(),
  value: nullable(Type.String()),
  default_value: nullable(Type.String({ description: 'What applies if the topic has no value of its own' })),
  source: Type.Enum(['topic', 'broker', 'cluster', 'static', 'default']),
  read_only: Type.Boolean(),
  documentation: nullable(Type.String()),
})
export type Config = Static<typeof Config>
