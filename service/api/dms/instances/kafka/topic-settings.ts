// A topic's settings in the API as its configs in Kafka, and back. The configs are the truth, so a change by a Kafka
// client shows in the API too.

import { type Static, Type } from 'typebox'
import type { ConfigEntry } from '../../../../../client/admin/configs.ts'
import type { TopicDescription } from '../../../../../client/admin/topics.ts'
import { badRequest } from '../../../../http/failure.ts'
import { failsWith } from '../../../../http/route.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { ANNOTATIONS, annotationsOf, overrideOf } from './annotations.ts'
import { integer, ShortDescription } from './common.ts'
import {
  ConfigChanges,
  type ConfigRule,
  ConfigView,
  checkedConfigs,
  configView,
  MAX_MESSAGE_SIZE,
} from './config-rules.ts'

export const HOUR_MS = 3_600_000
const MAX_RETENTION_HOURS = 720
/** Retention deletes whole segments, so a message outlives its retention time by up to this share of it. */
const SEGMENTS_PER_RETENTION = 12
const SYNCHRONOUS_REPLICAS = 2
const MIN_ISR = 'min.insync.replicas'
const FLUSH_ON_ACKS_ALL = 'milena.flush.on.acks.all'
const FLUSH_MESSAGES = 'flush.messages'

const OTHER_CONFIGS = new Map<string, ConfigRule>([
  ['max.message.bytes', { min: 0, max: MAX_MESSAGE_SIZE, defaultValue: String(MAX_MESSAGE_SIZE) }],
  ['message.timestamp.type', { choices: ['CreateTime', 'LogAppendTime'], defaultValue: 'CreateTime' }],
])

/** The configs that `topicView` reads. */
export const VIEW_CONFIGS = [
  'retention.ms',
  MIN_ISR,
  FLUSH_ON_ACKS_ALL,
  FLUSH_MESSAGES,
  ANNOTATIONS,
  ...OTHER_CONFIGS.keys(),
]

const Switch = Type.Optional(
  Type.Unsafe<boolean | 'true' | 'false'>({
    enum: [true, false, 'true', 'false'],
    ...failsWith(INSTANCE_ERROR.parameter),
  }),
)
const isOn = (value: boolean | string): boolean => String(value) === 'true'

export const TopicSettings = Type.Object({
  retention_time: Type.Optional(integer(1, MAX_RETENTION_HOURS, INSTANCE_ERROR.retention)),
  sync_replication: Switch,
  sync_message_flush: Switch,
  topic_other_configs: Type.Optional(ConfigChanges),
  topic_desc: ShortDescription,
})

export interface Replication {
  readonly ordered: number
  readonly effective: number
}

/** The configs for the settings that are present; null deletes a config. Throws ApiFailure. */
export function configsOf(settings: Static<typeof TopicSettings>, { ordered, effective }: Replication) {
  const { retention_time: hours, sync_replication: isReplicated, sync_message_flush: isFlushed } = settings
  const configs = new Map<string, string | null>(checkedConfigs(OTHER_CONFIGS, settings.topic_other_configs ?? []))
  if (hours !== undefined) {
    configs.set('retention.ms', String(hours * HOUR_MS))
    configs.set('segment.ms', String((hours * HOUR_MS) / SEGMENTS_PER_RETENTION))
  }
  if (isReplicated !== undefined) {
    if (isOn(isReplicated) && ordered < SYNCHRONOUS_REPLICAS) {
      throw badRequest(INSTANCE_ERROR.replicas, 'sync_replication needs a replication of at least 2.')
    }
    configs.set(MIN_ISR, isOn(isReplicated) ? String(Math.min(SYNCHRONOUS_REPLICAS, effective)) : null)
  }
  if (isFlushed !== undefined) {
    // Clients send false when their user has said nothing, so false must not turn off the fsync of acks=all.
    if (isOn(isFlushed)) configs.set(FLUSH_ON_ACKS_ALL, 'true')
    configs.set(FLUSH_MESSAGES, isOn(isFlushed) ? '1' : null)
  }
  return configs
}

/** Terraform replaces a topic whose replication reads back differently, so a capped factor is shown as ordered. */
export function replicationOf({ replicationFactor }: TopicDescription, configs: readonly ConfigEntry[]): Replication {
  const { replication } = annotationsOf(configs)
  const ordered = replication?.effective === replicationFactor ? replication.ordered : replicationFactor
  return { ordered, effective: replicationFactor }
}

export const TopicView = Type.Object({
  id: Type.String(),
  name: Type.String(),
  partition: Type.Integer(),
  replication: Type.Integer({ description: 'As ordered' }),
  effective_replication: Type.Integer({ description: 'The replicas that exist' }),
  retention_time: Type.Integer({ description: 'Hours; -1: no limit' }),
  sync_replication: Type.Union([Type.Boolean(), Type.String()], { description: 'A string under /v1.0' }),
  sync_message_flush: Type.Union([Type.Boolean(), Type.String()], { description: 'A string under /v1.0' }),
  policiesOnly: Type.Boolean(),
  topic_type: Type.Integer(),
  external_configs: Type.Object({}),
  topic_other_configs: Type.Array(ConfigView),
  topic_desc: Type.String(),
  created_at: Type.Optional(Type.Integer()),
})

export function topicView(topic: TopicDescription, configs: readonly ConfigEntry[]) {
  const textOf = (name: string) => configs.find((entry) => entry.name === name)?.value ?? ''
  const { description = '', createdAtMs } = annotationsOf(configs)
  const { ordered, effective } = replicationOf(topic, configs)
  const retentionMs = Number(textOf('retention.ms'))
  const minIsr = Number(overrideOf(configs, MIN_ISR) ?? 0)
  return {
    id: topic.name,
    name: topic.name,
    partition: topic.partitions.length,
    replication: ordered,
    effective_replication: effective,
    retention_time: retentionMs < 0 ? -1 : Math.ceil(retentionMs / HOUR_MS),
    sync_replication: ordered >= SYNCHRONOUS_REPLICAS && minIsr >= Math.min(SYNCHRONOUS_REPLICAS, effective),
    // The broker lists milena.flush.on.acks.all only where it is set, and its default is true.
    sync_message_flush: textOf(FLUSH_MESSAGES) === '1' && overrideOf(configs, FLUSH_ON_ACKS_ALL) !== 'false',
    policiesOnly: false,
    topic_type: 0,
    external_configs: {},
    topic_other_configs: Array.from(OTHER_CONFIGS, ([name, rule]) => configView(name, textOf(name), rule, 'dynamic')),
    topic_desc: description,
    created_at: createdAtMs,
  }
}
