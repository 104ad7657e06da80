// Topics created because someone asked for them by name. Source: AutoTopicCreationManager.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode, errorName } from '../../../../protocol/error-codes.ts'
import { isInternalTopic } from '../../../../protocol/internal-topics.ts'
import type { Services } from '../../services.ts'
import { audited } from '../auditing/audited.ts'
import type { RequestContext } from '../handler.ts'
import { askController, creatingClient } from './controller-request.ts'

const TIMEOUT_MS = 30_000
const DEFAULT = -1
/** The most failed topics of one request that get a log line each. */
const MAX_LOGGED = 10

/** The names that each broker is creating: all clients of a new topic ask for it at the same time. */
const inFlight = new WeakMap<Services, Set<string>>()

/**
 * Starts the creation in the background; its result shows in the metadata image. Internal topics are created by their
 * coordinators, which know their settings: Burrow reads `__consumer_offsets` before any group exists.
 */
export function autoCreateTopics(services: Services, names: readonly string[], context: RequestContext): void {
  if (names.length === 0) return
  const creating = inFlight.get(services) ?? new Set<string>()
  inFlight.set(services, creating)
  const wanted = names.filter((name) => !creating.has(name))
  for (const name of wanted) creating.add(name)
  const creations = wanted.filter(isInternalTopic).map((name) => services.coordinators.createTopic(name))
  const userTopics = wanted.filter((name) => !isInternalTopic(name))
  if (userTopics.length > 0) creations.push(create(services, userTopics, context))
  Promise.all(creations)
    .catch((error: unknown) => services.host.logger.error('topics were not created', { error: String(error) }))
    .finally(() => {
      for (const name of wanted) creating.delete(name)
    })
}

async function create(services: Services, names: readonly string[], context: RequestContext): Promise<void> {
  const { logger } = services.host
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
  const refused = response.topics.filter(
    ({ errorCode }) => errorCode !== ErrorCode.NONE && errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS,
  )
  for (const { name, errorCode, errorMessage } of refused.slice(0, MAX_LOGGED)) {
    logger.warn('topic was not created', { name, error: errorName(errorCode), reason: errorMessage })
  }
  if (refused.length > MAX_LOGGED) logger.warn('more topics were not created', { count: refused.length - MAX_LOGGED })
}
