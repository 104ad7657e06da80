// DescribeConfigs (32), v0–4. KIP-133, KIP-226 (synonyms), KIP-569 (type and documentation, v3), KIP-714 (client
// metrics), KIP-848 (groups). A null or empty list of keys means all keys. config/describe.ts decides what is shown for
// each resource type; the documentation texts are Milena's own.

import type { Timers } from '../../../../host/host.ts'
import type { NamedLogger } from '../../../../host/logging/loggers.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { Semaphore } from '../../../../host/scheduling/semaphore.ts'
import { type ApiError, apiError, invalidRequest } from '../../../../protocol/api-error.ts'
import type { ResponseInputOf } from '../../../../protocol/apis.ts'
import { CONTROLLER_ANNOTATIONS } from '../../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import {
  CONFIG_SOURCE,
  type DescribedConfig,
  describeAnnotations,
  describeBroker,
  describeBrokerDefault,
  describeClientMetricsValues,
  describeGroupValues,
  describeInheritedEncryption,
  describeTopicValues,
  ENCRYPTION,
} from '../../../config/describe.ts'
import { replicationInEffect } from '../../../controller/topics/default-replication.ts'
import { topicNameError } from '../../../controller/topics/topic-names.ts'
import { RESOURCE } from '../../../metadata/image.ts'
import { LARGE_REQUEST_SIZE } from '../../../network/large-requests.ts'
import type { ControlServices } from '../../services.ts'
import { controlHandler } from '../handler.ts'

type Result = ResponseInputOf<'DescribeConfigs'>['results'][number]

/** The most settings in one response, enough for 30,000 topics. Five bytes of a request can ask for 35 KB. */
const MAX_DESCRIBED = 1_000_000

/** A request for more resources is spread over turns, unless it is so large that it must release its memory at once. */
const MAX_AT_ONCE = 8
/** A host builds one long response at a time, because each may take hundreds of megabytes. */
const longResponses = new WeakMap<Timers, Semaphore>()

export const describeConfigs = controlHandler('DescribeConfigs', async (services, request, { requestSize }) => {
  let described = 0
  const resultOf = ({ resourceType, resourceName, configurationKeys }: (typeof request.resources)[number]): Result => {
    const found =
      described < MAX_DESCRIBED
        ? describe(services, resourceType, resourceName)
        : invalidRequest(`more than ${MAX_DESCRIBED} settings in one response; request fewer resources at a time`)
    if ('errorCode' in found) return { ...found, resourceType, resourceName, configs: [] }
    described += found.length
    const keys = (configurationKeys?.length ?? 0) === 0 ? null : new Set(configurationKeys)
    const asksForAnnotations = resourceType === RESOURCE.topic && keys?.has(CONTROLLER_ANNOTATIONS) === true
    const annotations = asksForAnnotations
      ? describeAnnotations(services.metadata.image.configs.of(resourceType, resourceName))
      : []
    const asksForEncryption = resourceType === RESOURCE.topic && keys?.has(ENCRYPTION) === true
    const encryption = asksForEncryption ? describeInheritedEncryption(services.config, resourceName) : []
    const configs = [...found, ...annotations, ...encryption]
      .filter(({ name }) => keys === null || keys.has(name))
      .map((config) => ({
        ...config,
        isDefault: isDefault(resourceType, config),
        synonyms: request.includeSynonyms ? config.synonyms : [],
        // A logger's empty documentation is sent even if it was not requested, as in Kafka.
        documentation: request.includeDocumentation || config.documentation === '' ? config.documentation : null,
      }))
    return { errorCode: ErrorCode.NONE, errorMessage: '', resourceType, resourceName, configs }
  }
  const { resources } = request
  if (resources.length <= MAX_AT_ONCE || requestSize >= LARGE_REQUEST_SIZE) return { results: resources.map(resultOf) }
  const { host } = services
  const lock = longResponses.get(host.timers) ?? new Semaphore(1)
  longResponses.set(host.timers, lock)
  const budget = new TimeBudget(host, 'bulk', 'DescribeConfigs')
  const results: Result[] = []
  await lock.run(() => budget.forEach(resources, (resource) => results.push(resultOf(resource))))
  return { results }
})

/** Version 0 has no sources. A value that a topic inherits from the broker counts as its default. */
function isDefault(resourceType: number, { configSource }: DescribedConfig): boolean {
  return resourceType === RESOURCE.topic ? configSource !== CONFIG_SOURCE.topic : configSource === CONFIG_SOURCE.default
}

function describe(services: ControlServices, type: number, name: string): DescribedConfig[] | ApiError | NoSuchTopic {
  const { config, metadata, nodeId } = services
  const own = metadata.image.configs.of(type, name)
  // Kafka's controllers apply their own default replication factor.
  const inEffect = () => (services.controller.isKafka ? undefined : replicationInEffect(config, metadata.image))
  switch (type) {
    case RESOURCE.topic: {
      const invalid = topicNameError(name)
      if (invalid !== null) return apiError(ErrorCode.INVALID_TOPIC_EXCEPTION, invalid)
      return metadata.image.topics.byName(name) === undefined ? NO_SUCH_TOPIC : describeTopicValues(config, own)
    }
    case RESOURCE.broker:
      if (name === '') return describeBrokerDefault(config)
      return otherBroker(name, `expected ${nodeId} or empty string`, nodeId) ?? describeBroker(config, inEffect())
    case RESOURCE.brokerLogger:
      if (name === '') return invalidRequest('Broker id must not be empty')
      return otherBroker(name, `expected ${nodeId}`, nodeId) ?? [...services.loggers].map(describedLogger)
    case RESOURCE.clientMetrics:
      if (name === '') return invalidRequest('Client metrics subscription name must not be empty')
      return describeClientMetricsValues(config, own)
    case RESOURCE.group:
      return name === '' ? invalidRequest('Group name must not be empty') : describeGroupValues(config, own)
    default:
      return invalidRequest(`Unexpected resource type UNKNOWN for resource ${name}`)
  }
}

interface NoSuchTopic {
  readonly errorCode: ErrorCode
  readonly errorMessage: ''
}
const NO_SUCH_TOPIC: NoSuchTopic = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: '' }

const describedLogger = ({ name, level }: NamedLogger): DescribedConfig => ({
  name,
  value: level.toUpperCase(),
  readOnly: false,
  configSource: CONFIG_SOURCE.dynamicBrokerLogger,
  isSensitive: false,
  synonyms: [],
  configType: 0,
  documentation: '',
})

function otherBroker(name: string, expected: string, nodeId: number): ApiError | null {
  if (!/^[+-]?\d+$/.test(name)) return invalidRequest(`Broker id must be an integer, but it is: ${name}`)
  return Number(name) === nodeId ? null : invalidRequest(`Unexpected broker id, ${expected}, but received ${name}`)
}
