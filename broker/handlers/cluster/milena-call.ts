// MilenaCall (1000), v0. Not one of Kafka's APIs: the calls between Milena brokers of peers/private-calls.ts.

import { ErrorCode } from '../../../protocol/error-codes.ts'
import { refusal } from '../../peers/private-calls.ts'
import { handler } from '../handler.ts'

export const milenaCall = handler('MilenaCall', ({ privateCalls }, request, { listener }) =>
  privateCalls.receive(request, listener),
)

export const milenaCallError = () => refusal(ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
