// The topic configs of schema validation, under Confluent's and Redpanda's names, and the rule that they make.

import { isInternalTopic } from '../../protocol/internal-topics.ts'
import { type PartRule, type SchemaRule, STRATEGIES, type Strategy } from '../../protocol/records/schema-rule.ts'
import { PROTECTION, PROTECTIONS } from '../../protocol/registry-topic.ts'
import { isQueueTopic, VIEW_SOURCE } from '../metadata/derived-topics.ts'
import { boolean, string } from './config-row.ts'

export const PARTS = ['key', 'value'] as const
type Part = (typeof PARTS)[number]
/** A topic's own values, as text. */
type Own = ReadonlyMap<string, string | null>

const JAVA_PACKAGE = 'io.confluent.kafka.serializers.subject.'

const idRow = (part: Part) =>
  boolean(false, { doc: `Whether each ${part} must name a schema of its subject in the schema registry.` })
/** The controller checks a new value, because a topic from Confluent may have stored the name of any Java class. */
const strategyRow = (part: Part) =>
  string(`${JAVA_PACKAGE}TopicNameStrategy`, {
    doc: `How the subject of a ${part} is named: ${STRATEGIES.join(', ')}.`,
  })
const contentRow = (part: Part) =>
  boolean(false, { doc: `Whether each ${part} must name a schema of its subject, and also decode with it.` })
const sameAs = (name: string) => ({ doc: `Redpanda's name for ${name}.` })

export const CONTEXT = 'confluent.schema.validation.context.name'

export const schemaConfigs = {
  'confluent.key.schema.validation': idRow('key'),
  'confluent.key.subject.name.strategy': strategyRow('key'),
  [CONTEXT]: string('default', {
    check: (text) => (contextIn(text) === undefined ? 'Must be default, or the name of a context such as .west' : null),
    doc: "The registry's context that has the topic's subjects, such as .west.",
  }),
  'confluent.value.schema.validation': idRow('value'),
  'confluent.value.subject.name.strategy': strategyRow('value'),
  'milena.key.content.validation': contentRow('key'),
  [PROTECTION]: string(null, {
    values: PROTECTIONS,
    doc: "On the registry's topic: full refuses clients' changes, and deletion all but appends. The registry sets it.",
  }),
  'milena.value.content.validation': contentRow('value'),
  'redpanda.key.schema.id.validation': boolean(false, sameAs('confluent.key.schema.validation')),
  'redpanda.key.subject.name.strategy': string('TopicNameStrategy', sameAs('confluent.key.subject.name.strategy')),
  'redpanda.value.schema.id.validation': boolean(false, sameAs('confluent.value.schema.validation')),
  'redpanda.value.subject.name.strategy': string('TopicNameStrategy', sameAs('confluent.value.subject.name.strategy')),
}

export const isSchemaConfig = (name: string): boolean => Object.hasOwn(schemaConfigs, name)

const isOn = (own: Own, name: string): boolean => own.get(name)?.trim().toLowerCase() === 'true'
const contentConfigOf = (part: Part): string => `milena.${part}.content.validation`

/** Those of the part's configs that turn validation on. Any one of them is enough. */
export const enablingConfigs = (own: Own, part: Part): string[] =>
  [`confluent.${part}.schema.validation`, `redpanda.${part}.schema.id.validation`, contentConfigOf(part)].filter(
    (name) => isOn(own, name),
  )

export const strategyConfigsOf = (part: Part): string[] =>
  ['confluent', 'redpanda'].map((vendor) => `${vendor}.${part}.subject.name.strategy`)

/** Takes the name with or without its Java package. */
export function strategyOf(text: string | null | undefined): Strategy | undefined {
  return STRATEGIES.find((name) => text?.trim() === name || text?.trim() === JAVA_PACKAGE + name)
}

/** The prefix of the context's subjects, which is empty for the default context. undefined for an invalid name. */
function contextIn(text: string | null | undefined): string | undefined {
  const name = /^:?\.?([\w.-]{0,255}):?$/.exec(text?.trim() ?? '')?.[1]
  return name === undefined ? undefined : name === '' || text?.trim() === 'default' ? '' : `:.${name}:`
}

/** The broker itself writes to these topics, and could do nothing about a refusal. */
export function isExempt(topic: string, own: Own, registryTopic: string): boolean {
  return isInternalTopic(topic) || isQueueTopic(topic) || topic === registryTopic || own.has(VIEW_SOURCE)
}

/** null for a topic without validation. A stored strategy that is unknown gives way to the default. */
export function schemaRuleOf(topic: string, own: Own, registryTopic: string): SchemaRule | null {
  const ruleOf = (part: Part): PartRule | null => {
    if (enablingConfigs(own, part).length === 0) return null
    const [confluent, redpanda] = strategyConfigsOf(part).map((name) => strategyOf(own.get(name)))
    return { strategy: confluent ?? redpanda ?? 'TopicNameStrategy', checksContent: isOn(own, contentConfigOf(part)) }
  }
  const [key, value] = [ruleOf('key'), ruleOf('value')]
  return (key ?? value) === null || isExempt(topic, own, registryTopic)
    ? null
    : { topic, context: contextIn(own.get(CONTEXT)) ?? '', key, value }
}
