// CreatePartitions (37), v0–3. KIP-195. Decided by the controller (controller/topics/topics.ts).

import type { ApiError } from '../../../../protocol/api-error.ts'
import { controlHandler } from '../handler.ts'
import { askController } from './controller-request.ts'

/** Earlier versions do not support THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_SINCE = 3

export const createPartitions = controlHandler('CreatePartitions', (services, request, client) => {
  const { apiVersion, quotaClient } = client
  const mutations = services.quotas.mutations?.forRequest(quotaClient, apiVersion >= STRICT_SINCE)
  const onNoResponse = (fault: ApiError) => {
    return { throttleTimeMs: 0, results: request.topics.map(({ name }) => ({ name, ...fault })) }
  }
  return askController(services, 'CreatePartitions', request, onNoResponse, { client, mutations })
})
