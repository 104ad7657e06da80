// What a topic demands of the schemas of its records (docs/guides/schema-registry.md#validate-records), and
// how its configs say so.

/** The ways in which serializers name a subject. */
export const STRATEGIES = ['TopicNameStrategy', 'RecordNameStrategy', 'TopicRecordNameStrategy'] as const
export type Strategy = (typeof STRATEGIES)[number]

export interface PartRule {
  readonly strategy: Strategy
  /** The data must also decode with the schema that it names. */
  readonly checksContent: boolean
}

/** A part that is null is not checked. At least one part is. */
export interface SchemaRule {
  /** The topic after which the subjects are named. For an inlet it is the topic that gets the records. */
  readonly topic: string
  /** What the subjects begin with, such as `:.west:`. It is empty for the registry's default context. */
  readonly context: string
  readonly key: PartRule | null
  readonly value: PartRule | null
}

export const PARTS = ['key', 'value'] as const
export type Part = (typeof PARTS)[number]
/** A topic's own values, as text. */
export type OwnConfigs = ReadonlyMap<string, string | null>

export const CONTEXT = 'confluent.schema.validation.context.name'
export const JAVA_PACKAGE = 'io.confluent.kafka.serializers.subject.'

const isOn = (own: OwnConfigs, name: string): boolean => own.get(name)?.trim().toLowerCase() === 'true'
export const idConfigOf = (part: Part): string => `confluent.${part}.schema.validation`
export const contentConfigOf = (part: Part): string => `milena.${part}.content.validation`

/** Those of the part's configs that turn validation on. Any one of them is enough. */
export const enablingConfigs = (own: OwnConfigs, part: Part): string[] =>
  [idConfigOf(part), `redpanda.${part}.schema.id.validation`, contentConfigOf(part)].filter((name) => isOn(own, name))

export const strategyConfigsOf = (part: Part): string[] =>
  ['confluent', 'redpanda'].map((vendor) => `${vendor}.${part}.subject.name.strategy`)

/** Takes the name with or without its Java package. */
export function strategyOf(text: string | null | undefined): Strategy | undefined {
  return STRATEGIES.find((name) => text?.trim() === name || text?.trim() === JAVA_PACKAGE + name)
}

/** The prefix of the context's subjects, which is empty for the default context. undefined for an invalid name. */
export function contextIn(text: string | null | undefined): string | undefined {
  const name = /^:?\.?([\w.-]{0,255}):?$/.exec(text?.trim() ?? '')?.[1]
  return name === undefined ? undefined : name === '' || text?.trim() === 'default' ? '' : `:.${name}:`
}

/** null if the configs ask for no validation. A strategy that is unknown gives way to the default. */
export function ruleIn(topic: string, own: OwnConfigs): SchemaRule | null {
  const [key = null, value = null] = PARTS.map((part): PartRule | null => {
    if (enablingConfigs(own, part).length === 0) return null
    const [confluent, redpanda] = strategyConfigsOf(part).map((name) => strategyOf(own.get(name)))
    return { strategy: confluent ?? redpanda ?? 'TopicNameStrategy', checksContent: isOn(own, contentConfigOf(part)) }
  })
  return (key ?? value) === null ? null : { topic, context: contextIn(own.get(CONTEXT)) ?? '', key, value }
}

/** Whether the rule can accept a record by a schema of this subject. No record's name has a hyphen or a colon. */
export function usesSubject(rule: SchemaRule, subject: string): boolean {
  if (!subject.startsWith(rule.context)) return false
  const name = subject.slice(rule.context.length)
  return PARTS.some((part) => {
    const strategy = rule[part]?.strategy
    if (strategy === 'TopicNameStrategy') return name === `${rule.topic}-${part}`
    const prefix = strategy === 'TopicRecordNameStrategy' ? `${rule.topic}-` : ''
    return strategy !== undefined && name.startsWith(prefix) && /^[^-:]+$/.test(name.slice(prefix.length))
  })
}
