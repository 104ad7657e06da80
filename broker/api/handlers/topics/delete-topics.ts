// DeleteTopics (20), v0–6. KIP-4, KIP-516 (by id, v6). Decided by the controller (controller/topics/topics.ts).

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ZERO_UUID } from '../../../../protocol/wire.ts'
import { controlHandler } from '../handler.ts'
import { noteDeletion } from './auto-create.ts'
import { askController } from './controller-request.ts'

/** Earlier versions do not support TOPIC_DELETION_DISABLED. */
const DISABLED_SINCE = 3

/** Earlier versions do not support THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_SINCE = 5

export const deleteTopics = controlHandler('DeleteTopics', async (services, request, client) => {
  const { apiVersion, quotaClient } = client
  const mutations = services.quotas.mutations?.forRequest(quotaClient, apiVersion >= STRICT_SINCE)
  const onNoResponse = (fault: ApiError) => {
    const asked = [...request.topics, ...request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }))]
    return { throttleTimeMs: 0, responses: asked.map((topic) => ({ ...topic, ...fault })) }
  }
  const response = await askController(services, 'DeleteTopics', request, onNoResponse, { client, mutations })
  for (const { name, errorCode } of response.responses) {
    if (errorCode === ErrorCode.NONE && name !== null) noteDeletion(services, name, client)
  }
  if (apiVersion >= DISABLED_SINCE) return response
  const { throttleTimeMs, responses } = response
  return {
    throttleTimeMs,
    responses: responses.map((one) =>
      one.errorCode === ErrorCode.TOPIC_DELETION_DISABLED ? { ...one, errorCode: ErrorCode.INVALID_REQUEST } : one,
    ),
  }
})
