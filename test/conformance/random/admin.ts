// Topics that are made, grown, set and deleted, and quotas, in requests of every version that are right more often than
// not.

import type { RequestInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { pause } from '../scenarios/share-group.ts'
import type { Session } from '../session.ts'
import { Walk } from './walk.ts'

type Creatable = RequestInputOf<'CreateTopics'>['topics'][number]

const NODE = 1
const PATIENCE_MS = 30_000
/** Setting → values that topics may be given, and some that they may not. */
const SETTINGS: Readonly<Record<string, readonly string[]>> = {
  'retention.ms': ['1000', '-1', '-2'],
  'cleanup.policy': ['compact', 'delete', 'compact,delete', 'delete,delete', 'neither'],
  'max.message.bytes': ['1000', ' 2000 ', '1e3'],
  'segment.bytes': ['2000000', '1'],
  'unclean.leader.election.enable': ['true', 'FALSE', 'maybe'],
  'no.such.setting': ['1'],
}
const KEYS = Object.keys(SETTINGS).filter((name) => !name.startsWith('no.'))
const QUOTAS = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage', 'no_such_rate']

export async function admin(s: Session, seed: number): Promise<void> {
  const walk = new Walk(s, 'admin', seed)
  const { random } = walk
  const names = ['a', 'b', 'c'].map((what) => walk.name(what))
  /** Of those that there are: how many partitions. */
  const topics = new Map<string, number>()

  /** What the controller has decided, the broker knows a moment later. */
  const settle = async () => {
    const end = performance.now() + PATIENCE_MS
    for (;;) {
      const asked = names.map((name) => ({ name, topicId: ZERO_UUID }))
      const { topics: known } = await s.get('Metadata', 12, { topics: asked, allowAutoTopicCreation: false })
      const isKnown = known.every(({ name, partitions }) => partitions.length === (topics.get(name ?? '') ?? 0))
      const areLed = known.every(({ partitions }) => partitions.every(({ errorCode }) => errorCode === ErrorCode.NONE))
      if (isKnown && areLed) return
      if (performance.now() > end) throw new Error(`${JSON.stringify([...topics])} are not known`)
      await pause(10)
    }
  }
  const setting = () => {
    const name = random.pick(Object.keys(SETTINGS))
    return { name, value: random.chance(0.05) ? null : random.pick(SETTINGS[name]!) }
  }
  const told = (settings: readonly { name: string; value: string | null }[]) =>
    settings.map(({ name, value }) => `${name}=${value}`).join(' ')

  const create = async () => {
    const made = Array.from({ length: random.pick([1, 1, 1, 2]) }, (): Creatable => {
      const isAssigned = random.chance(0.2)
      const count = random.pick([1, 2, 3, 4])
      return {
        name: random.pick(names),
        numPartitions: isAssigned ? -1 : random.pick([count, count, count, -1, 0]),
        replicationFactor: isAssigned ? -1 : random.pick([1, 1, 1, 1, -1, 2]),
        assignments: isAssigned
          ? Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex, brokerIds: [NODE] }))
          : [],
        configs: Array.from({ length: random.pick([0, 0, 1, 2]) }, setting),
      }
    })
    const validateOnly = random.chance(0.15)
    const version = walk.version('CreateTopics')
    const label = made
      .map((one) => `${one.name.slice(-1)} of ${one.numPartitions} × ${one.replicationFactor} ${told(one.configs)}`)
      .join(' and ')
    const body = { topics: made, validateOnly, timeoutMs: 10_000 }
    const response = await walk.ask(
      `create ${label}${validateOnly ? ', if it may be' : ''}`,
      'CreateTopics',
      version,
      body,
    )
    if (validateOnly) return
    for (const { name, errorCode } of response?.topics ?? []) {
      if (errorCode !== ErrorCode.NONE) continue
      const { numPartitions, assignments } = made.find((one) => one.name === name)!
      topics.set(name, assignments.length > 0 ? assignments.length : Math.abs(numPartitions))
    }
    await settle()
  }
  const grow = async () => {
    const name = random.pick(names)
    const now = topics.get(name) ?? 1
    const count = now + random.pick([-1, 0, 1, 1, 1, 2])
    const more = Math.max(0, count - now + (random.chance(0.1) ? 1 : 0))
    const assignments = random.chance(0.3) ? Array.from({ length: more }, () => ({ brokerIds: [NODE] })) : null
    const validateOnly = random.chance(0.2)
    const label = `grow ${name.slice(-1)} to ${count}, ${assignments?.length ?? 'none'} assigned`
    const response = await walk.ask(
      `${label}${validateOnly ? ', if it may be' : ''}`,
      'CreatePartitions',
      walk.version('CreatePartitions'),
      { topics: [{ name, count, assignments }], validateOnly, timeoutMs: 10_000 },
    )
    if (validateOnly || response?.results[0]?.errorCode !== ErrorCode.NONE) return
    topics.set(name, count)
    await settle()
  }
  const remove = async () => {
    const name = random.pick(names)
    const version = walk.version('DeleteTopics')
    const body = { topicNames: [name], topics: [{ name, topicId: ZERO_UUID }], timeoutMs: 10_000 }
    const response = await walk.ask(`delete ${name.slice(-1)}`, 'DeleteTopics', version, body)
    if (response?.responses[0]?.errorCode === ErrorCode.NONE) topics.delete(name)
    await settle()
  }
  const alter = async () => {
    const resourceName = random.pick(names)
    const configs = Array.from({ length: random.pick([1, 1, 2]) }, () => {
      return { ...setting(), configOperation: random.pick([0, 0, 0, 1, 2, 3]) }
    })
    const operations = configs.map(({ configOperation }) => ['set', 'delete', 'append', 'subtract'][configOperation])
    const label = `${operations} ${told(configs)} of ${resourceName.slice(-1)}`
    const resources = [{ resourceType: 2, resourceName, configs }]
    const validateOnly = random.chance(0.2)
    await walk.ask(label, 'IncrementalAlterConfigs', walk.version('IncrementalAlterConfigs'), {
      resources,
      validateOnly,
    })
    await walk.known()
  }
  const replace = async () => {
    const resourceName = random.pick(names)
    const configs = Array.from({ length: random.pick([0, 1, 2]) }, setting)
    const resources = [{ resourceType: 2, resourceName, configs }]
    const label = `all of ${resourceName.slice(-1)} be ${told(configs)}`
    await walk.ask(label, 'AlterConfigs', walk.version('AlterConfigs'), { resources, validateOnly: random.chance(0.2) })
    await walk.known()
  }
  const limit = async () => {
    const entity = [
      { entityType: 'user', entityName: random.pick([names[0]!, names[1]!]) },
      ...(random.chance(0.4) ? [{ entityType: 'client-id', entityName: random.pick([null, names[2]!]) }] : []),
    ]
    const ops = Array.from({ length: random.pick([1, 1, 2]) }, () => {
      return { key: random.pick(QUOTAS), value: random.pick([1e9, 1e8, 1.5e9, 0, -1]), remove: random.chance(0.3) }
    })
    const label = ops.map(({ key, value, remove }) => (remove ? `no ${key}` : `${key} ${value}`)).join(' and ')
    const entries = [{ entity, ops }]
    const body = { entries, validateOnly: random.chance(0.2) }
    await walk.ask(`${label} for ${entity.length}`, 'AlterClientQuotas', walk.version('AlterClientQuotas'), body)
    await walk.known()
  }
  const look = async () => {
    const asked = names.map((name) => ({ name, topicId: ZERO_UUID }))
    const version = walk.version('Metadata', 4)
    await walk.ask('topics', 'Metadata', version, { topics: asked, allowAutoTopicCreation: false })
    await walk.ask('partitions', 'DescribeTopicPartitions', 0, { topics: names.map((name) => ({ name })) })
    await walk.ask('settings', 'DescribeConfigs', walk.version('DescribeConfigs'), {
      resources: names.map((resourceName) => ({ resourceType: 2, resourceName, configurationKeys: KEYS })),
      includeSynonyms: true,
      includeDocumentation: false,
    })
    for (const match of names.slice(0, 2)) {
      const components = [{ entityType: 'user', matchType: 0, match }]
      const body = { components, strict: random.chance(0.5) }
      await walk.ask('quotas', 'DescribeClientQuotas', walk.version('DescribeClientQuotas'), body)
    }
  }

  await create()
  await walk.steps(120, [
    [6, create],
    [4, grow],
    [2, remove],
    [5, alter],
    [2, replace],
    [3, limit],
    [3, look],
  ])
  await look()
}
