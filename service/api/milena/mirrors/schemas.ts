// The bodies of the routes for mirrors. The brokers validate the settings further.

import { type Static, Type } from 'typebox'
import { matching } from '../../../http/route.ts'
import { nullable } from '../values.ts'

/** A misspelt `topics` would otherwise select all topics. */
const CLOSED = { additionalProperties: false }
const Text = Type.String({ maxLength: 1024 })
const Name = Type.String({ minLength: 1, maxLength: 64 })
const Patterns = (description: string) =>
  Type.Array(Text, { maxItems: 1000, description: `${description}; * stands for any text` })
const Groups = Type.Array(Text, { maxItems: 1000, description: 'Groups to copy besides those that the source lists' })
const Count = (description: string) => Type.Integer({ description })
const Figure = (description: string) => nullable(Count(description))

const Settings = Type.Object({
  // The port is required, so that no arbitrary word is taken for a host to connect to.
  source: Type.Array(
    Type.String({ maxLength: 1024, ...matching(':\\d{1,5}$', 'must be HOST:PORT'), description: 'HOST:PORT' }),
    {
      maxItems: 100,
    },
  ),
  topics: Patterns("The topics to copy, by default all users' topics"),
  exclude: Patterns('The topics to leave out'),
  groups: Groups,
  copies_acls: Type.Boolean(),
  copies_acl_patterns: Type.Boolean({ description: 'ACLs keep their prefixes and wildcards; needs copies_acls' }),
  copies_quotas: Type.Boolean(),
  throttle: Figure('Bytes per second for the whole mirror; null: no limit'),
  replication_factor: Figure('For the topics that the mirror creates'),
  configs: Type.Array(Type.Object({ name: Text, value: Text }), { maxItems: 100 }),
})

const changes = {
  ...Type.Partial(Settings).properties,
  source_config: Type.Optional(
    Type.String({ description: "The login, as the text of a Kafka client's properties. It may name no file" }),
  ),
}
export const MirrorParams = Type.Object({ name: Name })
export const MirrorChanges = Type.Object(changes, CLOSED)
export type MirrorChanges = Static<typeof MirrorChanges>
export const PlannedMirror = Type.Object({ ...changes, source: Settings.properties.source }, CLOSED)
export const NewMirror = Type.Object({ name: Name, ...PlannedMirror.properties }, CLOSED)
export const Promotion = Type.Object(
  {
    topics: Type.Optional(Patterns('By default the whole mirror')),
    force: Type.Optional(Type.Boolean()),
    groups: Type.Optional(Groups),
    accept_topics: Type.Optional(Patterns('Go on although these copies may be wrong')),
    accept_groups: Type.Optional(Patterns('Go on although these groups may repeat or skip records')),
  },
  CLOSED,
)

const Findings = Type.Array(
  Type.Object({ level: Type.Enum(['error', 'warning', 'note']), subject: Type.String(), message: Type.String() }),
)
export const CheckResult = Type.Object({
  source_cluster_id: Type.String(),
  topics: Type.Array(Type.String()),
  groups: nullable(Type.Array(Type.String(), { description: 'With offsets in those topics; null: unknown' })),
  partition_count: Type.Integer(),
  size: Figure('Bytes of one replica of each partition; null: unknown'),
  findings: Findings,
})
export type CheckResult = Static<typeof CheckResult>

const state = Type.Enum(['mirroring', 'paused', 'failed', 'promoting', 'promoted', 'deleting'])
const lag = Figure('Offsets that remain to be copied; null: unknown')

export const ListedMirror = Type.Object({
  name: Type.String(),
  state,
  is_paused: Type.Boolean(),
  settings: Settings,
  login: Type.String({ description: 'How the brokers log in to the source, without secrets' }),
  source_cluster_id: Type.String(),
  created_at_ms: Type.Integer(),
  topic_count: Type.Integer(),
  lag,
  progress: nullable(Type.Number({ description: 'From 0 to 1; null: unknown' })),
  time_left_ms: Figure('null while the lag does not shrink'),
  findings: Findings,
})
export type ListedMirror = Static<typeof ListedMirror>

const Partition = Type.Object({
  partition: Type.Integer(),
  end_offset: Figure('null: unknown'),
  source_end_offset: Figure('null: unknown'),
  cut_offset: Figure('The end of the copied records; null before the promotion'),
  lag,
  late_count: Count('Offsets that the source has beyond the cut'),
  lost_count: Count('Offsets that the source deleted before they were copied'),
  problem: nullable(Type.String()),
})
const Topic = Type.Object({
  name: Type.String(),
  state,
  lag,
  waiting_for: nullable(Type.String()),
  aborted: Type.Array(
    Type.Object({ partition: Type.Integer(), producer_id: Type.String(), first_offset: Type.Integer() }),
  ),
  partitions: Type.Array(Partition),
})
export type MirroredTopic = Static<typeof Topic>
export const MirrorDetails = Type.Object({
  ...ListedMirror.properties,
  topics: Type.Array(Topic),
  groups: nullable(Type.Array(Type.String(), { description: 'Those whose offsets have arrived; null: unknown' })),
  obstacles: Type.Array(
    Type.Object({ type: Type.Enum(['topic', 'group']), name: Type.String(), message: Type.String() }),
    { description: 'The trouble at which a planned promotion has stopped, with its remedies' },
  ),
})
export type MirrorDetails = Static<typeof MirrorDetails>
