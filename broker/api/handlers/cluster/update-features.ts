// UpdateFeatures (57), v0–2. KIP-584, KIP-778 (upgrade types, v1). Decided by the controller (controller/features.ts).
//
// The `allowDowngrade` of version 0 is not looked at, as in Kafka: a downgrade asks for version 1.

import type { ApiError } from '../../../../protocol/api-error.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { askController, type ForwardedHandler } from '../topics/controller-request.ts'

const failed = (fault: ApiError) => ({ throttleTimeMs: 0, ...fault, results: [] })

export const updateFeatures: ForwardedHandler<'UpdateFeatures'> = {
  name: 'UpdateFeatures',
  errorResponse: (_request, fault) => failed(fault),
  async handle(services, request, client) {
    const response = await askController(services, 'UpdateFeatures', request, failed, { client })
    // A controller of Kafka 3.9 reports an error only in the results, which version 2 lacks.
    const refused = response.results?.find(({ errorCode }) => errorCode !== ErrorCode.NONE)
    if (refused === undefined || client.apiVersion < 2) return response
    return { ...response, errorCode: refused.errorCode, errorMessage: refused.errorMessage }
  },
}
