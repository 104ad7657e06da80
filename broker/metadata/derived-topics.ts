// Topics that belong to another one (docs/reference/delay-and-views.md): the inlet in which a topic's delayed records
// wait, and views, which hold a source topic's matching records. Only the controller writes the configs that link them,
// and each link is a topic id, so a topic that is created later under the same name is not linked.

import { type ConfigsImage, RESOURCE } from './image.ts'

export const DELAY_ENABLE = 'milena.delay.enable'
export const DELAY_TARGET_ID = 'milena.delay.target.id'
export const VIEW_SOURCE = 'milena.view.source'
export const VIEW_SOURCE_ID = 'milena.view.source.id'

const INLET_SUFFIX = '.delayed'

const QUEUE_TOPIC = /^k-[0-9a-f]{32}-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

/** Whether the name is one that service/queues/definition.ts gives to the topic of a queue. */
export const isQueueTopic = (name: string): boolean => QUEUE_TOPIC.test(name)

export const isQueueInlet = (name: string): boolean =>
  name.endsWith(INLET_SUFFIX) && isQueueTopic(name.slice(0, -INLET_SUFFIX.length))

const QUEUE_GROUP = /g-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

/** As `isQueueTopic`, for a queue's group and for the group of its dead letters, which has any prefix. */
export const isQueueGroup = (name: string): boolean => QUEUE_GROUP.test(name)

/** A queue's topic, or that of a group's dead letters. Their groups get no record that is past the retention. */
export const hasExpiringRecords = (topic: string): boolean => isQueueTopic(topic) || isQueueGroup(topic)

/** The topic of a group's results. It exists from the group's first result on. */
export const resultsName = (groupId: string): string => `job-results.${groupId}`

const RESULTS_TOPIC = /^job-results[._]g-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$/

/** Also true for the name with an underscore, whose topic would collide with that of the results. */
export const isResultsName = (name: string): boolean => RESULTS_TOPIC.test(name)

export function inletName(topic: string): string {
  return topic + INLET_SUFFIX
}

/** The topic into which an inlet releases its records; null if `name` is not an inlet. */
export function delayTargetOf(configs: ConfigsImage, name: string): string | null {
  const isInlet = name.endsWith(INLET_SUFFIX) && configs.of(RESOURCE.topic, name).has(DELAY_TARGET_ID)
  return isInlet ? name.slice(0, -INLET_SUFFIX.length) : null
}

export function hasInlet(configs: ConfigsImage, topic: string): boolean {
  return delayTargetOf(configs, inletName(topic)) !== null
}

/** null if `name` is not a view. */
export function viewSourceOf(configs: ConfigsImage, name: string): string | null {
  return configs.of(RESOURCE.topic, name).get(VIEW_SOURCE)?.trim() ?? null
}

/** Whether a value of DELAY_ENABLE, as a client spelt it, means true. */
export function enablesDelay(value: string | null | undefined): boolean {
  return value?.trim().toLowerCase() === 'true'
}
