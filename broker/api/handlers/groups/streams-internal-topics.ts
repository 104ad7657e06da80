// Creates repartition and changelog topics when a member of a streams group first needs them. The group assigns no
// tasks until they exist. A creation failure is reported in the following heartbeats, and retried after a delay.
// Source: AutoTopicCreationManager of Apache Kafka.

import { keyPart } from '../../../../host/memory/text-key.ts'
import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import type { TopicInfo } from '../../../coordinator/group/streams/topology.ts'
import { truncated } from '../../../network/clients/client.ts'
import type { Services } from '../../services.ts'
import { audited } from '../auditing/audited.ts'
import type { RequestContext } from '../handler.ts'
import { askController, creatingClient, TIMED_OUT } from '../topics/controller-request.ts'

interface Failure {
  readonly message: string
  /** Monotonic ms. */
  readonly until: number
}

interface Creations {
  /** The topics whose creation request is in flight. */
  readonly inFlight: Set<string>
  /** By name. */
  readonly failures: Map<string, Failure>
}

const TIMEOUT_MS = 30_000
const DEFAULT = -1
/** These bound the memory that a client can use by naming new topics. */
const MAX_FAILURES = 1_000
const MAX_MESSAGE_LENGTH = 1_000

const creationsOf = new WeakMap<Services, Creations>()

/** Does not wait for the creation. Returns the cached failures of these topics, by name. */
export function createInternalTopics(
  services: Services,
  topics: readonly TopicInfo[],
  retryMs: number,
  context: RequestContext,
): ReadonlyMap<string, string> {
  const creations = creationsOf.get(services) ?? { inFlight: new Set(), failures: new Map() }
  creationsOf.set(services, creations)
  const { inFlight, failures } = creations
  const now = services.host.clock.monotonic()
  for (const [name, { until }] of failures) if (until <= now) failures.delete(name)
  const known = topics.flatMap(({ name }) => {
    const failure = failures.get(keyPart(name))
    return failure === undefined ? [] : [[name, failure.message] as const]
  })
  const wanted = topics.filter(({ name }) => !inFlight.has(name) && !failures.has(keyPart(name)))
  if (wanted.length > 0) create(services, creations, wanted, retryMs, context)
  return new Map(known)
}

function create(
  services: Services,
  creations: Creations,
  topics: readonly TopicInfo[],
  retryMs: number,
  context: RequestContext,
): void {
  const { inFlight, failures } = creations
  const { logger, clock } = services.host
  const fail = (name: string, message: string): void => {
    logger.warn('internal topic was not created', { name, reason: message })
    const failure = { message: truncated(message, MAX_MESSAGE_LENGTH), until: clock.monotonic() + retryMs }
    if (failures.size < MAX_FAILURES) failures.set(keyPart(name), failure)
  }
  for (const { name } of topics) inFlight.add(name)
  const creatable = topics.map(({ name, partitions, replicationFactor, topicConfigs }) => ({
    name,
    numPartitions: partitions,
    replicationFactor: replicationFactor === 0 ? DEFAULT : replicationFactor,
    assignments: [],
    configs: topicConfigs.map(({ key, value }) => ({ name: key, value })),
  }))
  const request = { topics: creatable, timeoutMs: TIMEOUT_MS, validateOnly: false }
  const onNoResponse = (fault: ApiError) => {
    // After a timeout the topics may still exist by the next heartbeat.
    if (fault !== TIMED_OUT) for (const { name } of topics) fail(name, fault.errorMessage ?? errorName(fault.errorCode))
    return { throttleTimeMs: 0, topics: [], errorCode: fault.errorCode }
  }
  const ask = () => askController(services, 'CreateTopics', request, onNoResponse, { client: creatingClient(context) })
  Promise.resolve(audited(services, context, 'CreateTopics', request, ask))
    .then((response) => {
      for (const { name, errorCode, errorMessage } of response.topics) {
        if (errorCode === ErrorCode.NONE || errorCode === ErrorCode.TOPIC_ALREADY_EXISTS) continue
        fail(name, errorMessage ?? errorName(errorCode))
      }
    })
    .catch((error: unknown) => {
      for (const { name } of topics) fail(name, String(error))
    })
    .finally(() => {
      for (const { name } of topics) inFlight.delete(name)
    })
}
