// ConfirmClock, inside MilenaCall. It needs Alter on the cluster, because retention then deletes by that clock.
// Describe is enough to ask for the lag, as milena doctor does.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import {
  CONFIRM_CLOCK,
  ConfirmClockRequest,
  ConfirmClockResponse,
} from '../../../../protocol/messages/cluster/confirm-clock.ts'
import type { MilenaCallRequest } from '../../../../protocol/messages/cluster/milena-call.ts'
import { decodeOrNull, refusal } from '../../../network/peers/private-calls.ts'
import { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import type { HandlerResponse, RequestContext } from '../handler.ts'

/** The caller has read its clock before it connected and logged in. */
const MAX_DIFFERENCE_MS = 10_000

export async function confirmClock(
  services: Services,
  { callVersion, body }: MilenaCallRequest,
  context: RequestContext,
): Promise<HandlerResponse<'MilenaCall'>> {
  if (callVersion !== 0) return { ...refusal(ErrorCode.UNSUPPORTED_VERSION), maxCallVersion: 0 }
  const request = decodeOrNull(ConfirmClockRequest, body, 0)
  if (request === null) return refusal(ErrorCode.INVALID_REQUEST)
  const isAllowed = new Access(services, context, CONFIRM_CLOCK).checkCluster(
    request.validateOnly ? 'describe' : 'alter',
  )
  if (!isAllowed) return refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
  const { clusterClock: clock, audit, host } = services
  const { machineBase, lagMs } = clock
  const machineMs = Math.floor(machineBase + clock.monotonic())
  const isMatching = Math.abs(machineMs - request.timeMs) <= MAX_DIFFERENCE_MS
  if (isMatching && lagMs > 0 && !request.validateOnly) {
    const operation = { api: CONFIRM_CLOCK, resources: [{ timeMs: machineMs, lagMs }] }
    await audit.operation(
      context,
      operation,
      () => clock.confirm(machineBase),
      () => ({ outcome: 'success', errors: [] }),
    )
    host.logger.info("an operator has confirmed this node's clock", { principal: context.principal, lagMs })
  }
  return { errorCode: ErrorCode.NONE, body: ConfirmClockResponse.encodeBytes({ machineMs, lagMs, isMatching }, 0) }
}
