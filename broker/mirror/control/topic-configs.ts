// Decides which configs a mirrored topic takes from its source. Replication, fsyncs, tiering and backups are this
// cluster's own choice. An encrypted topic stays encrypted, unless the mirror's own configs say otherwise.

import { type ConfigEntry, describeTopicConfigs } from '../../../client/admin/configs.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { NOTES, parseNotes } from '../../../protocol/controller-notes.ts'
import type { MirrorFinding, MirrorSettings } from '../../../protocol/mirrors.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { configFault } from '../../config/config-row.ts'
import { describeTopicDefaults, ENCRYPTION } from '../../config/describe.ts'
import { topicConfigRow } from '../../config/log-configs.ts'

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

export const followsSource = (name: string): boolean => topicConfigRow(name) !== undefined && !LOCAL.test(name)

export interface CopiedConfigs {
  readonly configs: Readonly<Record<string, string>>
  readonly findings: readonly MirrorFinding[]
}

/** Milena shows encryption that a topic inherits only if it is asked by name, and release 0.4 only in the notes. */
export async function encryptedTopics(source: KafkaClient, names: readonly string[]): Promise<Set<string>> {
  const entries = await describeTopicConfigs(source, names, { keys: [ENCRYPTION, NOTES] })
  const proves = ({ name, value }: ConfigEntry) =>
    name === NOTES ? parseNotes(value).hasDataKey : name === ENCRYPTION && value === 'true'
  return new Set(names.filter((name) => entries.get(name)?.some(proves)))
}

/** Returns the function for one topic. Its `entries` are undefined if the source does not show them. */
export function configCopier(config: BrokerConfig, settings: MirrorSettings, encrypted: ReadonlySet<string>) {
  const defaults = new Map(describeTopicDefaults(config).map(({ name, value }) => [name, value]))
  return (topic: string, entries: readonly ConfigEntry[] | undefined): CopiedConfigs => {
    const findings: MirrorFinding[] = []
    const warn = (message: string) => findings.push({ level: 'warning', subject: `topic ${topic}`, message })
    const configs: Record<string, string> = { ...KEEP_ALL, ...(encrypted.has(topic) && { [ENCRYPTION]: 'true' }) }
    if (entries === undefined)
      warn('its configs are not copied without the right DescribeConfigs, so it keeps all records, maybe in the clear')
    for (const { name, value, isOverride } of entries ?? []) {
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
    }
    Object.assign(configs, settings.configs)
    // Only topics without compaction can be tiered.
    if (configs['cleanup.policy']!.includes('compact')) delete configs['remote.storage.enable']
    return { configs, findings }
  }
}
