// MilenaCall (1000), v0, on the controller's listener: brokers fetch the calls of a controller that is no broker
// (network/peers/pulled-calls.ts).

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { refusal } from '../../../network/peers/private-calls.ts'
import type { Guard } from '../authorization/guard.ts'
import { controlHandler } from '../handler.ts'

export const controllerCall = controlHandler(
  'MilenaCall',
  ({ pulledCalls }, request) => pulledCalls?.receiveTrusted(request) ?? refusal(ErrorCode.UNSUPPORTED_VERSION),
)

export const controllerCallGuard: Guard<'MilenaCall'> = (access, request, next) =>
  access.checkCluster('clusterAction') ? next(request) : refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
