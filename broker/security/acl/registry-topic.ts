// Applies the protection of the schema registry's topic (protocol/registry-topic.ts) to requests. It depends only on
// the metadata, so it holds on every node, whether or not that serves the registry.

import type { Operation } from '../../../protocol/acl.ts'
import {
  MAX_REGISTRY_BATCH_SIZE,
  PROTECTION,
  PROTECTIONS,
  type Protection,
  protectionIn,
} from '../../../protocol/registry-topic.ts'
import { isListedByAny, REGISTRY_FEATURE } from '../../metadata/features.ts'
import { collisionKey, type MetadataImage, RESOURCE } from '../../metadata/image.ts'

type Configs = ReadonlyMap<string, string | null>

export const REGISTRY_TOPIC_REASON = `the schema registry keeps its schemas in the topic; see ${PROTECTION}`

/** The registry checks subjects by the names of topics, and the other two calls remove only what no client can read. */
const EXEMPT_APIS: ReadonlySet<string> = new Set(['Registry', 'DropDamage', 'DeleteSetAside'])

/** Any value of these configs keeps the schemas. */
const HARMLESS = /^(min\.insync\.replicas|\w+\.replication\.throttled\.replicas|milena\.(encryption|backup)\..*)$/

const isRegistryOn = ({ brokers }: MetadataImage): boolean => isListedByAny(brokers.values(), REGISTRY_FEATURE)

function protectionOf(image: MetadataImage, registryTopic: string): Protection {
  return isRegistryOn(image) ? protectionIn(image.configs.of(RESOURCE.topic, registryTopic)) : 'off'
}

/** Whether a client is refused the operation on `topic`. Changes of configs are judged by `harmfulConfig`. */
export function harmsRegistry(
  image: MetadataImage,
  registryTopic: string,
  api: string,
  operation: Operation,
  topic: string,
): boolean {
  // A topic such as .schemas would collide with the registry's, and prevent its creation.
  if (operation === 'create') {
    return topic !== registryTopic && collisionKey(topic) === collisionKey(registryTopic) && isRegistryOn(image)
  }
  if (topic !== registryTopic || EXEMPT_APIS.has(api) || image.topics.byName(topic) === undefined) return false
  if (operation === 'write') return protectionOf(image, topic) === 'full'
  return (operation === 'delete' || operation === 'alter') && protectionOf(image, topic) !== 'off'
}

/** The name of a config of the registry's topic that a client may not change like this. A null removes a value. */
export function harmfulConfig(image: MetadataImage, topic: string, changes: Configs): string | undefined {
  const level = protectionOf(image, topic)
  if (level === 'off' || image.topics.byName(topic) === undefined) return undefined
  const before = image.configs.of(RESOURCE.topic, topic)
  const changed = [...changes].filter(([name, value]) => (before.get(name) ?? null) !== value)
  const harmful = changed.find(([name, value]) => !isHarmless(name, value?.trim()))
  // A request that does not name a level must not lower it.
  const isWeaker = PROTECTIONS.indexOf(protectionIn(new Map([...before, ...changes]))) < PROTECTIONS.indexOf(level)
  return (harmful ?? (isWeaker && !changes.get(PROTECTION) ? changed[0] : undefined))?.[0]
}

function isHarmless(name: string, value: string | undefined): boolean {
  if (name === 'cleanup.policy') return value === 'compact'
  if (name === 'unclean.leader.election.enable') return value === 'false'
  if (name === 'max.message.bytes') return Number(value) >= MAX_REGISTRY_BATCH_SIZE
  return name === PROTECTION || HARMLESS.test(name)
}
