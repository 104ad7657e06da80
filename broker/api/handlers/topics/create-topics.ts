// CreateTopics (19), v2–7. KIP-4, KIP-464 (defaults), KIP-525 (configs in the response, v5), KIP-516 (topic id, v7).
//
// Decided by the controller (controller/topics.ts).

import type { ApiError } from '../../../../protocol/api-error.ts'
import { refusal } from '../../../controller/topics.ts'
import { controlHandler } from '../handler.ts'
import { askController } from './controller-request.ts'

/** Earlier versions do not support THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_SINCE = 6

export const createTopics = controlHandler('CreateTopics', (services, request, client) => {
  const { apiVersion, quotaClient } = client
  const mutations = services.quotas.mutations?.forRequest(quotaClient, apiVersion >= STRICT_SINCE)
  const onNoResponse = (fault: ApiError) => {
    return { throttleTimeMs: 0, topics: request.topics.map(({ name }) => refusal(name, fault)) }
  }
  return askController(services, 'CreateTopics', request, onNoResponse, { client, mutations })
})
