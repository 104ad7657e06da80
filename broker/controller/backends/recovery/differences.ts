// Tells an operator what one state of the metadata has that another lacks. No password or key is shown.

import { CONTROLLER_ANNOTATIONS } from '../../../../protocol/controller-annotations.ts'
import { brokerConfigRow } from '../../../config/broker-configs.ts'
import { isHistory } from '../../../metadata/history.ts'
import { type MetadataImage, RESOURCE } from '../../../metadata/image.ts'
import type { KnownRecord } from '../../../metadata/records.ts'
import { sameList } from '../../partitions/partition-change.ts'

const RESOURCE_WORDS: Readonly<Record<number, string>> = {
  [RESOURCE.topic]: 'topic',
  [RESOURCE.broker]: 'broker',
  [RESOURCE.clientMetrics]: 'client metrics',
  [RESOURCE.group]: 'group',
}

/** One phrase for each difference of `other` from `taken`. Leaders and in-sync replicas are left out. */
export function differences(taken: MetadataImage, other: MetadataImage): string[] {
  return [...ofTopics(taken, other), ...ofConfigs(taken, other), ...ofKeyedRecords(taken, other)]
}

function* ofTopics(taken: MetadataImage, other: MetadataImage): Generator<string> {
  for (const { id, name, partitions } of other.topics.values()) {
    const known = taken.topics.byId(id)?.partitions
    if (known === undefined) yield `has ${taken.topics.byName(name) ? 'another' : 'the'} topic ${name}`
    else if (known.length !== partitions.length) yield `has ${partitions.length} partitions of ${name}`
    else if (partitions.some(({ replicas }, index) => !sameList(replicas, known[index]!.replicas))) {
      yield `has other replicas of ${name}`
    }
  }
  for (const { name } of taken.topics.values()) if (!other.topics.byName(name)) yield `lacks the topic ${name}`
}

function* ofConfigs(taken: MetadataImage, other: MetadataImage): Generator<string> {
  const resources = new Map([...taken.configs, ...other.configs].map(([one]) => [`${one.type}:${one.name}`, one]))
  for (const { type, name } of resources.values()) {
    const isOtherTopic = type === RESOURCE.topic && taken.topics.byName(name)?.id !== other.topics.byName(name)?.id
    if (isOtherTopic || isHistory(type, name)) continue
    const subject = type === RESOURCE.broker && name === '' ? 'the cluster' : `${RESOURCE_WORDS[type]} ${name}`
    const [ours, theirs] = [taken.configs.of(type, name), other.configs.of(type, name)]
    for (const key of new Set([...ours.keys(), ...theirs.keys()])) {
      if (key === CONTROLLER_ANNOTATIONS || ours.get(key) === theirs.get(key)) continue
      const isSecret = type === RESOURCE.broker && (brokerConfigRow(key)?.type ?? 'PASSWORD') === 'PASSWORD'
      if (!theirs.has(key)) yield `lacks ${key} for ${subject}`
      else yield `has ${isSecret ? `another ${key}` : `${key}=${theirs.get(key)}`} for ${subject}`
    }
  }
}

function* ofKeyedRecords(taken: MetadataImage, other: MetadataImage): Generator<string> {
  for (const [key, record] of other.keyedRecords) {
    const [known, what] = [taken.keyedRecords.get(key), nameOf(record)]
    if (what === null || (known !== undefined && Buffer.compare(known.bytes, record.bytes) === 0)) continue
    yield `has ${known === undefined ? 'one more' : 'another'} ${what}`
  }
  for (const [key, record] of taken.keyedRecords) {
    if (nameOf(record) !== null && !other.keyedRecords.has(key)) yield `lacks one ${nameOf(record)}`
  }
}

function nameOf({ type, value }: KnownRecord): string | null {
  if (type === 'AccessControlEntryRecord') return `ACL of ${value.principal} on ${value.resourceName}`
  if (type === 'UserScramCredentialRecord') return `password of the user ${value.name}`
  if (type === 'DelegationTokenRecord') return `delegation token of ${value.owner}`
  if (type !== 'ClientQuotaRecord') return null
  return `${value.key} of ${value.entity.map((one) => `${one.entityType} ${one.entityName ?? '(default)'}`).join(', ')}`
}
