// CreateTopics (19), v0–7. KIP-4, KIP-464 (defaults), KIP-525 (configs in the response, v5), KIP-516 (topic id, v7).
//
// Decided by the controller (controller/topics/topics.ts).

import type { ApiError } from '../../../../protocol/api-error.ts'
import { refusal } from '../../../controller/topics/topics.ts'
import { retryWithoutRemovedConfigs } from '../configs/removed-configs.ts'
import { controlHandler } from '../handler.ts'
import { askController } from './controller-request.ts'

/** Earlier versions do not support THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_SINCE = 6

export const createTopics = controlHandler('CreateTopics', async (services, request, client) => {
  const { apiVersion, quotaClient } = client
  const mutations = services.quotas.mutations?.forRequest(quotaClient, apiVersion >= STRICT_SINCE)
  let throttleTimeMs = 0
  const send = async (topics: typeof request.topics) => {
    const onNoResponse = (fault: ApiError) => ({ topics: topics.map(({ name }) => refusal(name, fault)) })
    const options = { client, mutations }
    const response = await askController(services, 'CreateTopics', { ...request, topics }, onNoResponse, options)
    throttleTimeMs = Math.max(throttleTimeMs, response.throttleTimeMs ?? 0)
    return response.topics
  }
  const first = await send(request.topics)
  const topics = await retryWithoutRemovedConfigs(services.host.logger, request.topics, first, ({ name }) => name, send)
  return { throttleTimeMs, topics }
})
