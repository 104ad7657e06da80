// Decides which configs a mirrored topic takes from its source. Replication, fsyncs, tiering, backups and schema
// validation are this cluster's own choice. An encrypted topic stays encrypted, unless the mirror's own configs say
// otherwise.

import { type ConfigEntry, describeTopicConfigs } from '../../../client/admin/configs.ts'
import { asClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { CONTROLLER_ANNOTATIONS, parseAnnotations } from '../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { MirrorError, type MirrorFinding, type MirrorSettings } from '../../../protocol/mirrors.ts'
import { PROTECTION } from '../../../protocol/registry-topic.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { configFault } from '../../config/config-row.ts'
import { describeTopicDefaults, ENCRYPTION } from '../../config/describe.ts'
import { TIMESTAMP_DIFFERENCE, TIMESTAMP_LIMITS, topicConfigRow } from '../../config/log-configs.ts'
import { isSchemaConfig } from '../../config/schema-configs.ts'
import { whyUnreadable } from '../problems.ts'

/** These are set even where both clusters have the same default, because a later change of ours would delete data. */
const ALWAYS = /^(cleanup\.policy|retention\.(ms|bytes))$/
/** Applications depend on these, so a default of the source counts too. */
const EFFECTIVE =
  /^(delete\.retention\.ms|(min|max)\.compaction\.lag\.ms|max\.message\.bytes|message\.timestamp\.|compression\.type)/
const LOCAL =
  /^(min\.insync\.replicas|unclean\.|(leader|follower)\.replication\.|flush\.|remote\.|local\.|milena\.|internal\.)/
/** A queue's topics are copied as plain topics. */
const QUEUE_CONFIG = /^milena\.(delay\.enable|view\.source)$/
/** They need a bucket, which this cluster may not have. */
const NEEDS_BUCKET = /^(milena\.backup|remote\.storage)\.enable$/
/** For a topic whose configs may not be read. */
const KEEP_ALL = { 'cleanup.policy': 'delete', 'retention.ms': '-1', 'retention.bytes': '-1' }
/** A managed service may refuse a request that it lists among its APIs. */
const REFUSALS: readonly number[] = [
  ErrorCode.UNSUPPORTED_VERSION,
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  ErrorCode.INVALID_REQUEST,
  ErrorCode.POLICY_VIOLATION,
]

export const followsSource = (name: string): boolean =>
  topicConfigRow(name) !== undefined && !LOCAL.test(name) && !isSchemaConfig(name)

export interface CopiedConfigs {
  readonly configs: Readonly<Record<string, string>>
  readonly findings: readonly MirrorFinding[]
}

interface SourceConfigs {
  /** By topic name. */
  readonly entries: ReadonlyMap<string, readonly ConfigEntry[]>
  readonly encrypted: ReadonlySet<string>
  /** Why the other topics have no entries. */
  readonly reason: string
}

export async function readConfigs(source: KafkaClient, names: readonly string[]): Promise<SourceConfigs> {
  try {
    const entries = await describeTopicConfigs(source, names)
    const encrypted = await encryptedTopics(source, [...entries.keys()])
    return { entries, encrypted, reason: 'the login lacks the right DescribeConfigs on it' }
  } catch (thrown) {
    const error = asClientError(thrown)
    const reason = whyUnreadable(error, 'DescribeConfigs', 'DescribeConfigs')
    if (error.kind === 'unsupported' || REFUSALS.includes(error.errorCode)) {
      return { entries: new Map(), encrypted: new Set(), reason }
    }
    throw new MirrorError('unavailable', reason)
  }
}

/**
 * Milena shows encryption that a topic inherits only if it is asked by name, and release 0.4 only in the annotations.
 */
async function encryptedTopics(source: KafkaClient, names: readonly string[]): Promise<Set<string>> {
  const entries = await describeTopicConfigs(source, names, { keys: [ENCRYPTION, CONTROLLER_ANNOTATIONS] })
  const proves = ({ name, value }: ConfigEntry) =>
    name === CONTROLLER_ANNOTATIONS ? parseAnnotations(value).hasDataKey : name === ENCRYPTION && value === 'true'
  return new Set(names.filter((name) => entries.get(name)?.some(proves)))
}

/** Before Kafka 3.6, one config limits timestamps in both directions. Its default is wider than its successors'. */
function withTimestampLimits(entries: readonly ConfigEntry[]): readonly ConfigEntry[] {
  const difference = entries.find(({ name }) => name === TIMESTAMP_DIFFERENCE)
  if (difference === undefined) return entries
  const missing = TIMESTAMP_LIMITS.filter((limit) => !entries.some(({ name }) => name === limit))
  return [...entries, ...missing.map((name) => ({ ...difference, name }))]
}

/** Returns the function for one topic. */
export function configCopier(
  config: BrokerConfig,
  settings: MirrorSettings,
  { entries, encrypted, reason }: SourceConfigs,
) {
  const defaults = new Map(describeTopicDefaults(config).map(({ name, value }) => [name, value]))
  return (topic: string): CopiedConfigs => {
    const findings: MirrorFinding[] = []
    const warn = (message: string) => findings.push({ level: 'warning', subject: `topic ${topic}`, message })
    const configs: Record<string, string> = { ...KEEP_ALL, ...(encrypted.has(topic) && { [ENCRYPTION]: 'true' }) }
    if (!entries.has(topic)) {
      warn(`${reason}, so the copy has no retention, compaction or encryption from there: set its configs here`)
    }
    for (const { name, value, isOverride } of withTimestampLimits(entries.get(topic) ?? [])) {
      if (NEEDS_BUCKET.test(name) && value === 'true' && defaults.get(name) !== value && !(name in settings.configs)) {
        warn(`${name}=true is not copied: set it with --config`)
      }
      const isWanted = isOverride || ALWAYS.test(name) || (EFFECTIVE.test(name) && value !== defaults.get(name))
      if (value === null || !isWanted) continue
      const row = topicConfigRow(name)
      const fault = row === undefined ? 'Milena has no such config' : configFault(name, row, value)
      if (QUEUE_CONFIG.test(name)) warn(`${name} is not copied: a mirror makes plain topics`)
      else if (fault !== null) warn(`${name}=${value} is not copied: ${fault}`)
      else if (followsSource(name)) configs[name] = value
      else if (isSchemaConfig(name) && name !== PROTECTION && value !== row?.default && !(name in settings.configs)) {
        warn(`${name}=${value} is not copied: set it here before producers move`)
      }
    }
    Object.assign(configs, settings.configs)
    // Only topics without compaction can be tiered.
    if (configs['cleanup.policy']!.includes('compact')) delete configs['remote.storage.enable']
    return { configs, findings }
  }
}
