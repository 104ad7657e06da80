// Finds the defaults in which brokers differ. Each broker reports its own, and the one that collects the list compares
// them. A property that a broker does not report, because its release lacks it, is compared among the others.

import { brokersText } from '../../protocol/problem-entries.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { type BrokerConfigName, brokerConfigRow, brokerConfigs, serverSynonymsOf } from '../config/broker-configs.ts'
import type { ConfigRow } from '../config/config-row.ts'
import { groupConfigs } from '../config/group-configs.ts'
import { topicConfigs } from '../config/topic-configs.ts'
import { CLUSTER, type Condition, type Finding } from './condition.ts'

export const UNEQUAL = {
  defaults_differ: {
    severity: 'warning',
    title: 'Brokers have different defaults',
    meaning:
      'A property has different values on different brokers. Topics, groups and clients get the value of the broker ' +
      'that happens to serve them, so a failover can change it. This is expected while a change is rolled out.',
    remedy:
      'Choose the value with care, because a lower retention or another cleanup policy deletes records. Then give ' +
      'it to all nodes, one at a time. `milena configs describe --broker ID` shows where each value comes from.',
  },
} satisfies Record<string, Condition>

/** Whichever broker leads, coordinates or controls applies these too, although no topic or group inherits them. */
const RULES: readonly BrokerConfigName[] = [
  'allow.everyone.if.no.acl.found',
  'authorizer.class.name',
  'auto.create.topics.enable',
  'default.replication.factor',
  'delete.topic.enable',
  'group.consumer.max.size',
  'group.coordinator.rebalance.protocols',
  'group.max.session.timeout.ms',
  'group.max.size',
  'group.min.session.timeout.ms',
  'group.share.max.size',
  'log.cleaner.enable',
  'milena.queues.partitions',
  'num.partitions',
  'offset.metadata.max.bytes',
  'offsets.retention.minutes',
  'producer.id.expiration.ms',
  'transaction.max.timeout.ms',
  'transactional.id.expiration.ms',
]

/** A row without `doc` has no effect. */
const hasEffect = (name: string | undefined): name is BrokerConfigName =>
  name !== undefined && Object.hasOwn(brokerConfigs, name) && brokerConfigRow(name)?.doc !== undefined

const INHERITING: readonly ConfigRow[] = [...Object.values(topicConfigs), ...Object.values(groupConfigs)]
const COMPARED = [...new Set([...INHERITING.map(({ server }) => server).filter(hasEffect), ...RULES])]

export interface Default {
  readonly name: string
  /** It is the same for all ways to write the value. */
  readonly value: string
  /** As the operator has written it, such as `log.retention.hours=1`. */
  readonly text: string
}

export function defaultsOf(config: BrokerConfig): Default[] {
  return COMPARED.map((name) => {
    const value: unknown = config.get(name)
    const names = [name, ...serverSynonymsOf(name).map((synonym) => synonym.name)]
    const written = names.find((one) => config.text(one) !== null) ?? name
    const text = `${written}=${config.text(written) ?? ''}`
    return { name, value: String(Array.isArray(value) ? value.toSorted() : (value ?? '')), text }
  })
}

/** The rarest value of each property comes first. */
export function* differencesIn(
  reports: readonly { readonly brokerId: number; readonly defaults: readonly Default[] }[],
): Generator<Finding & { readonly part: string }> {
  const all = reports
    .toSorted((a, b) => a.brokerId - b.brokerId)
    .flatMap(({ brokerId, defaults }) => defaults.map((one) => ({ ...one, brokerId })))
  for (const [part, ofName] of Map.groupBy(all, ({ name }) => name)) {
    const byValue = [...Map.groupBy(ofName, ({ value }) => value).values()].sort((a, b) => a.length - b.length)
    if (byValue.length === 1) continue
    const texts = byValue.map((same) => `${same[0]!.text} on ${brokersText(same.map(({ brokerId }) => brokerId))}`)
    yield { name: 'defaults_differ', subject: CLUSTER, part, detail: texts.join('; ') }
  }
}
