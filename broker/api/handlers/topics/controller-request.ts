// Requests that this broker forwards to the controller. The response waits until this broker's own image has the
// change, so that a client finds the topic that it has just created.

import { type ApiError, apiError } from '../../../../protocol/api-error.ts'
import { type ApiName, apis, type RequestOf, type ResponseInputOf } from '../../../../protocol/apis.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import {
  type ControllerApi,
  type ControllerSendOptions,
  EnvelopeRefused,
  type ForwardedClient,
  NotCommitted,
  TooManyRecords,
} from '../../../metadata/controller-channel.ts'
import { Superseded } from '../../../metadata/sender-fence.ts'
import type { ControlServices } from '../../services.ts'
import type { Handler, RequestContext } from '../handler.ts'

/** The bounds on a request's own timeoutMs, for finding a remote controller and for its response. */
const MIN_TIMEOUT_MS = 2_000
const MAX_TIMEOUT_MS = 25_000
/** After this the client gets its response although this broker's image lags: the change has been made. */
const CATCH_UP_MS = 5_000

/** `unanswered` builds the response for a request that the controller rejects or does not respond to. */
export async function askController<Name extends ControllerApi>(
  services: ControlServices,
  name: Name,
  request: RequestOf<Name>,
  onNoResponse: (fault: ApiError) => ResponseInputOf<Name>,
  options: Omit<ControllerSendOptions, 'timeoutMs' | 'needsGroups'>,
): Promise<ResponseInputOf<Name>> {
  if (isLate(name, request)) return onNoResponse(TIMED_OUT)
  const needsGroups = options.client !== undefined && services.authorizer.needsGroups(options.client)
  try {
    const response = await services.controller.send(name, request, {
      ...options,
      needsGroups,
      timeoutMs: timeoutOf(request),
    })
    await services.metadata.catchUp(CATCH_UP_MS)
    return response
  } catch (error) {
    if (error instanceof TooManyRecords) return onNoResponse(apiError(ErrorCode.UNKNOWN_SERVER_ERROR, error.message))
    if (error instanceof Superseded) return onNoResponse(apiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, error.message))
    if (error instanceof EnvelopeRefused) return onNoResponse(refusalOf(error, needsGroups))
    if (!(error instanceof NotCommitted)) throw error
    services.host.logger.warn('the controller did not respond', { api: name, error: error.message })
    return onNoResponse(TIMED_OUT)
  }
}

function timeoutOf(request: object): number {
  const wanted = 'timeoutMs' in request ? Number(request.timeoutMs) : MAX_TIMEOUT_MS
  return Math.min(MAX_TIMEOUT_MS, Math.max(MIN_TIMEOUT_MS, wanted))
}

const IGNORES_GROUPS = apiError(
  ErrorCode.CLUSTER_AUTHORIZATION_FAILED,
  "The controller cannot apply the ACLs of this client's groups, because it is Kafka's.",
)

/** Other errors concern the forwarding broker, and would mislead its client. */
function refusalOf({ errorCode, message }: EnvelopeRefused, needsGroups: boolean): ApiError {
  if (needsGroups && errorCode === ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE) return IGNORES_GROUPS
  const isClients = errorCode === ErrorCode.UNSUPPORTED_VERSION
  return apiError(isClients ? ErrorCode.UNSUPPORTED_VERSION : ErrorCode.UNKNOWN_SERVER_ERROR, message)
}

/** Kafka's controller looks at the time before it decides on these. */
const TIMED: ReadonlySet<string> = new Set([
  'CreateTopics',
  'DeleteTopics',
  'CreatePartitions',
  'ElectLeaders',
  'AlterPartitionReassignments',
])

function isLate(name: string, request: object): boolean {
  return 'timeoutMs' in request && Number(request.timeoutMs) < 0 && TIMED.has(name)
}

/** Nobody can say whether the request took effect; the client is to ask again. */
export const TIMED_OUT = apiError(ErrorCode.REQUEST_TIMED_OUT, null)

export interface ForwardedHandler<Name extends ApiName> extends Handler<Name, ControlServices> {
  /** The response to a request that fails as a whole. */
  readonly errorResponse: (request: RequestOf<Name>, error: ApiError) => ResponseInputOf<Name>
}

/** An API that is the controller's alone. */
export function forwarded<Name extends ControllerApi & ApiName>(
  name: Name,
  onNoResponse: (request: RequestOf<Name>, fault: ApiError) => ResponseInputOf<Name>,
): ForwardedHandler<Name> {
  const handle = (services: ControlServices, request: RequestOf<Name>, client: RequestContext) =>
    askController(services, name, request, (one) => onNoResponse(request, one), { client })
  return { name, handle, errorResponse: onNoResponse }
}

/** For topics that the broker creates on behalf of a client that sent another request. */
export function creatingClient({ clientId, clientHost, principal, groups }: RequestContext): ForwardedClient {
  return { apiVersion: apis.CreateTopics.maxVersion, clientId, clientHost, principal, groups }
}
