// The controller's rules for the configs of schema validation and of the registry's topic. Only what a request changes
// is judged, so that the configs which a topic has brought from Confluent do not block changes of its other configs.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import {
  CONTEXT,
  enablingConfigs,
  PARTS,
  STRATEGIES,
  strategyConfigsOf,
  strategyOf,
} from '../../../protocol/records/schema-rule.ts'
import { PROTECTION } from '../../../protocol/registry-topic.ts'
import { isExempt } from '../../config/schema-configs.ts'
import { DELAY_ENABLE, VIEW_SOURCE } from '../../metadata/derived-topics.ts'
import { isKafka, isListedByAny, REGISTRY_FEATURE, supports } from '../../metadata/features.ts'
import { RESOURCE } from '../../metadata/image.ts'
import type { ControllerState } from '../decision.ts'

type Configs = ReadonlyMap<string, string | null>

const DEAD_LETTERS = 'errors.deadletterqueue.group.enable'

/** `changes` has the new values of a topic, which may be new itself. A null removes a value. */
export function schemaConfigError(state: ControllerState, topic: string, changes: Configs): ApiError | null {
  const before = state.image.configs.of(RESOURCE.topic, topic)
  const after = new Map([...before, ...changes].filter(([, value]) => value !== null))
  const fault =
    strategyFault(before, after) ??
    registryTopicFault(state, topic, before, after) ??
    contextFault(state, before, after) ??
    enablingFault(state, topic, before, after)
  return fault === null ? null : apiError(ErrorCode.INVALID_CONFIG, fault)
}

function strategyFault(before: Configs, after: Configs): string | null {
  for (const part of PARTS) {
    const names = strategyConfigsOf(part).filter((name) => after.has(name))
    const changed = names.filter((name) => after.get(name) !== before.get(name))
    const unknown = changed.find((name) => strategyOf(after.get(name)) === undefined)
    if (unknown !== undefined) return `${unknown} must be one of ${STRATEGIES.join(', ')}.`
    const strategies = new Set(names.map((name) => strategyOf(after.get(name))))
    if (changed.length > 0 && strategies.size > 1) return `${names.join(' and ')} differ; set only one of them.`
  }
  return null
}

/** The broker writes to a view, and to a topic with delays or dead letters, past the protection of the topic. */
function registryTopicFault({ image, config }: ControllerState, topic: string, before: Configs, after: Configs) {
  const isSet = (name: string) =>
    after.has(name) && after.get(name) !== before.get(name) && after.get(name)?.trim().toLowerCase() !== 'false'
  const registryTopic = config.get('milena.registry.topic')
  if (topic !== registryTopic) return isSet(PROTECTION) ? `${PROTECTION} can be set only on ${registryTopic}.` : null
  const name = [VIEW_SOURCE, DELAY_ENABLE, DEAD_LETTERS].find(isSet)
  if (name === undefined || !isListedByAny(image.brokers.values(), REGISTRY_FEATURE)) return null
  return `${name} cannot be set on the topic of the schema registry.`
}

function contextFault({ image }: ControllerState, before: Configs, after: Configs): string | null {
  if (after.get(CONTEXT) === before.get(CONTEXT) || (after.get(CONTEXT) ?? 'default') === 'default') return null
  const unable = [...image.brokers.values()].find((broker) => !supports(broker, 'validationContexts'))
  return unable ? `${CONTEXT} cannot be set: broker ${unable.id} would validate in the default context.` : null
}

function enablingFault({ image, config }: ControllerState, topic: string, before: Configs, after: Configs) {
  const enabled = (configs: Configs) => PARTS.flatMap((part) => enablingConfigs(configs, part))
  const blocksLetters = (configs: Configs) =>
    enabled(configs).length > 0 && configs.get(DEAD_LETTERS)?.trim().toLowerCase() === 'true'
  if (blocksLetters(after) && !blocksLetters(before)) {
    return `A topic with ${DEAD_LETTERS}=true cannot validate schemas, because it has to take every dead letter.`
  }
  const name = enabled(after).find((one) => !enabled(before).includes(one))
  if (name === undefined) return null
  const registryTopic = config.get('milena.registry.topic')
  if (isExempt(topic, after, registryTopic)) {
    return `${name} cannot be set on a view, an internal topic, the topic of a queue, or that of the schema registry.`
  }
  // A fenced broker counts too, because it can come back and lead.
  const unable = [...image.brokers.values()].find(isKafka)
  if (unable !== undefined) {
    return `${name} cannot be set: broker ${unable.id} runs Kafka, and would not validate.`
  }
  if (isListedByAny(image.brokers.values(), REGISTRY_FEATURE) || image.topics.byName(registryTopic)) return null
  return `${name} needs the schema registry: set milena.registry.listeners on at least one broker.`
}
