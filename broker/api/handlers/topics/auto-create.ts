// Topics created because someone asked for them by name. Source: AutoTopicCreationManager.
//
// The request waits briefly and gets the new topic, or else LEADER_NOT_AVAILABLE, which every client retries. Kafka
// without ZooKeeper responds with UNKNOWN_TOPIC_OR_PARTITION, on which KafkaJS gives up.
//
// Programs also ask for a topic to confirm its deletion, and so create it again. That response does not show the topic,
// because the deletion would seem to have failed. The connection that has deleted it gets UNKNOWN_TOPIC_OR_PARTITION.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import { stateLimitOf } from '../../../config/state-limits.ts'
import { createdOrLate } from '../../../metadata/creation-wait.ts'
import type { TopicImage } from '../../../metadata/image.ts'
import { type LimitedState, StateLimit } from '../../../network/clients/state-limit.ts'
import type { ControlServices, Services } from '../../services.ts'
import { audited } from '../auditing/audited.ts'
import type { RequestContext } from '../handler.ts'
import { askController, creatingClient } from './controller-request.ts'

const TIMEOUT_MS = 30_000
const DEFAULT = -1
const LIMIT = 'milena.max.partitions.for.auto.create'
/** The most failed topics of one request that get a log line each. */
const MAX_LOGGED = 10

/** How many deleted topics a broker remembers. */
const MAX_DELETIONS = 1000
/** After these errors, a later request can create the topic. */
const NOT_FINAL: ReadonlySet<number> = new Set([
  ErrorCode.THROTTLING_QUOTA_EXCEEDED,
  ErrorCode.REQUEST_TIMED_OUT,
  ErrorCode.NOT_CONTROLLER,
])

interface Creation {
  /** Resolves when the creation has ended, or has taken too long to wait for. */
  readonly wait: Promise<void>
  /** The topics that the controller has refused for good. */
  readonly refused: Set<string>
}

interface State {
  /** By topic name: all clients of a new topic ask for it at the same time. */
  readonly inFlight: Map<string, Creation>
  /** By topic name, the connection that has deleted it; the oldest comes first. */
  readonly deleters: Map<string, number>
}

const states = new WeakMap<ControlServices, State>()

function stateOf(services: ControlServices): State {
  const state = states.get(services) ?? { inFlight: new Map(), deleters: new Map() }
  states.set(services, state)
  return state
}

/** New topics are spread evenly, so the partitions of this broker stand for those of any other. */
export function createTopicLimit({
  host,
  config,
  replicas,
}: Pick<Services, 'host' | 'config' | 'replicas'>): LimitedState {
  const maxCount = config.get('auto.create.topics.enable') ? stateLimitOf(LIMIT, config, host) : null
  const size = () => replicas.directories.reduce((sum, { logCount }) => sum + logCount, 0)
  return new StateLimit(host.clock, LIMIT, maxCount).add({ name: 'topics', size })
}

export function noteDeletion(services: ControlServices, name: string, { connectionId }: RequestContext): void {
  const { deleters } = stateOf(services)
  deleters.set(name, connectionId)
  if (deleters.size > MAX_DELETIONS) deleters.delete(deleters.keys().next().value!)
}

/** Resolves to each topic, or to the error code that stands for it in the response. */
export async function autoCreateTopics(
  services: Services,
  names: readonly string[],
  context: RequestContext,
): Promise<Map<string, TopicImage | ErrorCode>> {
  const { inFlight, deleters } = stateOf(services)
  const wanted = names.filter((name) => !inFlight.has(name))
  if (wanted.length > 0) start(services, wanted, context)
  const creations = names.map((name) => inFlight.get(name)!)
  for (const { wait } of new Set(creations)) await wait
  const outcome = (name: string, { refused }: Creation) => {
    if (refused.has(name) || deleters.get(name) === context.connectionId) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const topic = deleters.has(name) ? undefined : services.metadata.image.topics.byName(name)
    return topic ?? ErrorCode.LEADER_NOT_AVAILABLE
  }
  return new Map(names.map((name, index) => [name, outcome(name, creations[index]!)]))
}

/**
 * Internal topics are created by their coordinators, which know their settings: Burrow reads `__consumer_offsets`
 * before any group exists.
 */
function start(services: Services, names: readonly string[], context: RequestContext): void {
  const { inFlight } = stateOf(services)
  const refused = new Set<string>()
  const requests = names.filter(isInternalTopic).map((name) => services.coordinators.createTopic(name))
  const userTopics = names.filter((name) => !isInternalTopic(name))
  if (userTopics.length > 0) requests.push(create(services, userTopics, context, refused))
  const end = Promise.all(requests)
    .catch((error: unknown) => services.host.logger.error('topics were not created', { error: String(error) }))
    .then(() => {
      for (const name of names) inFlight.delete(name)
    })
  const creation = { wait: createdOrLate(services.host.timers, end), refused }
  for (const name of names) inFlight.set(name, creation)
}

async function create(
  services: Services,
  names: readonly string[],
  context: RequestContext,
  refused: Set<string>,
): Promise<void> {
  const { logger } = services.host
  if (services.topicLimit.admit(names.length * services.config.get('num.partitions'), context) !== null) {
    for (const name of names) refused.add(name)
    return
  }
  const topics = names.map((name) => ({
    name,
    numPartitions: DEFAULT,
    replicationFactor: DEFAULT,
    assignments: [],
    configs: [],
  }))
  // Its partitions count against the client that has named it, who is not told: it will ask again.
  const mutations = services.quotas.mutations?.forRequest(context.quotaClient, true)
  const request = { topics, timeoutMs: TIMEOUT_MS, validateOnly: false }
  const onNoResponse = ({ errorCode }: ApiError) => ({ throttleTimeMs: 0, topics: [], errorCode })
  const response = await audited(services, context, 'CreateTopics', request, () =>
    askController(services, 'CreateTopics', request, onNoResponse, { client: creatingClient(context), mutations }),
  )
  const failed = response.topics.filter(
    ({ errorCode }) => errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS,
  )
  for (const { name, errorCode } of failed) if (!NOT_FINAL.has(errorCode)) refused.add(name)
  for (const { name, errorCode, errorMessage } of failed.slice(0, MAX_LOGGED)) {
    logger.warn('topic was not created', { name, error: errorName(errorCode), reason: errorMessage })
  }
  if (failed.length > MAX_LOGGED) logger.warn('more topics were not created', { count: failed.length - MAX_LOGGED })
}
