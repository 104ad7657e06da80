// ShareAcknowledge (79), v1–2. KIP-932; KIP-1222 (renewal, v2). Acknowledgements without a fetch; with epoch -1 the
// session ends, and what the member still has is released. The response waits until all of it is durable.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { FINAL_EPOCH, INITIAL_EPOCH } from '../../../data/fetch/session-epochs.ts'
import { Access } from '../../../security/acl/access.ts'
import { deferredHandler, NOT_THROTTLED } from '../handler.ts'
import { acknowledgeAll, isMemberId, RENEWAL_SINCE } from './acknowledgements.ts'
import { hasShareGroups } from './enabled.ts'
import { byTopic, NO_LEADER, nameLeaders, refusal } from './response.ts'

export const shareAcknowledge = deferredHandler('ShareAcknowledge', (services, request, call) => {
  const { shares } = services
  const { groupId, memberId, shareSessionEpoch: epoch } = request
  const refuse = (errorCode: number) => call.respond(refusal(errorCode))
  if (!hasShareGroups(services)) return refuse(ErrorCode.UNSUPPORTED_VERSION)
  if (groupId === null) return refuse(ErrorCode.INVALID_REQUEST)
  const access = new Access(services, call, 'ShareAcknowledge')
  if (!access.check('read', 'group', groupId)) return refuse(ErrorCode.GROUP_AUTHORIZATION_FAILED)
  if (!isMemberId(memberId)) return refuse(ErrorCode.INVALID_REQUEST)
  if (epoch === INITIAL_EPOCH) return refuse(ErrorCode.INVALID_SHARE_SESSION_EPOCH)
  const session = shares.sessions.resolve(shares.subscriptionOf(groupId, call.clientId), memberId, epoch)
  if (typeof session === 'number') return refuse(session)
  const options = { mayRenew: call.apiVersion >= RENEWAL_SINCE, isRenewal: request.isRenewAck }
  acknowledgeAll(access, shares, session, request.topics, options, (responses) => {
    const sendResponse = () => {
      const results = responses.map((one) => ({ ...one, currentLeader: NO_LEADER }))
      const nodeEndpoints = nameLeaders(services, call.listener, results)
      call.respond({
        throttleTimeMs: NOT_THROTTLED,
        errorCode: ErrorCode.NONE,
        errorMessage: null,
        acquisitionLockTimeoutMs: shares.settingsOf(groupId).lockDurationMs,
        responses: byTopic(results),
        nodeEndpoints,
      })
    }
    if (epoch === FINAL_EPOCH) shares.sessions.close(session, sendResponse)
    else sendResponse()
  })
})
