// The topic configs of schema validation, under Confluent's and Redpanda's names, and the rule that they make.

import { isInternalTopic } from '../../protocol/internal-topics.ts'
import {
  CONTEXT,
  contextIn,
  JAVA_PACKAGE,
  type OwnConfigs,
  type Part,
  ruleIn,
  type SchemaRule,
  STRATEGIES,
} from '../../protocol/records/schema-rule.ts'
import { PROTECTION, PROTECTIONS } from '../../protocol/registry-topic.ts'
import { isQueueTopic, VIEW_SOURCE } from '../metadata/derived-topics.ts'
import { boolean, string } from './config-row.ts'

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

/** The broker itself writes to these topics, and could do nothing about a refusal. */
export function isExempt(topic: string, own: OwnConfigs, registryTopic: string): boolean {
  return isInternalTopic(topic) || isQueueTopic(topic) || topic === registryTopic || own.has(VIEW_SOURCE)
}

/** null for a topic without validation. */
export function schemaRuleOf(topic: string, own: OwnConfigs, registryTopic: string): SchemaRule | null {
  const rule = ruleIn(topic, own)
  return rule === null || isExempt(topic, own, registryTopic) ? null : rule
}
