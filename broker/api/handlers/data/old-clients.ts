// What Produce, Fetch and ListOffsets do differently in the versions before message format 2.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { OldFetchRequest } from '../../../data/old-formats/old-fetch.ts'
import type { Services } from '../../services.ts'
import { type Call, NOT_THROTTLED } from '../handler.ts'

/** Old clients treat an error code that they do not know as fatal, so a retriable one is replaced. */
export function knownToOldClients(errorCode: number): number {
  if (errorCode === ErrorCode.KAFKA_STORAGE_ERROR) return ErrorCode.NOT_LEADER_OR_FOLLOWER
  return errorCode === ErrorCode.THROTTLING_QUOTA_EXCEEDED ? ErrorCode.REQUEST_TIMED_OUT : errorCode
}

/** The request quota counts the time of one thread, in percent of a second. */
export function chargeConversion({ quotas }: Services, call: Pick<Call<'Fetch'>, 'quotaClient'>, ms: number): void {
  quotas.request?.record(call.quotaClient, ms / 10)
}

/**
 * The request quota is checked before the conversion, whose time therefore throttles the next request. A throttled
 * response has no records, so otherwise a batch that takes longer than the quota allows would never be delivered.
 */
export async function fetchOldFormat(
  services: Services,
  call: Call<'Fetch'>,
  request: Omit<OldFetchRequest, 'signal'>,
  respond: () => void,
): Promise<void> {
  const connection = new AbortController()
  call.onDisconnect(() => connection.abort())
  try {
    if (call.requestThrottleMs() === NOT_THROTTLED) {
      const converter = await services.oldFormats.converter()
      await converter.fetch({ ...request, signal: connection.signal }, (ms) => chargeConversion(services, call, ms))
    }
    if (!connection.signal.aborted) respond()
  } catch (error) {
    const stack = error instanceof Error ? error.stack : String(error)
    services.host.logger.error('a fetch was not converted; its connection is closed', { error: stack })
    call.close()
  }
}
