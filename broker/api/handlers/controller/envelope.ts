// Envelope (58), v0. KIP-590. A broker forwards a client's admin request; it is handled as if that client had sent it
// here, with its version, client id, address and principal. Source: EnvelopeUtils.

import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { MalformedRequest } from '../../../../protocol/errors.ts'
import type { EnvelopeRequest } from '../../../../protocol/messages/cluster/envelope.ts'
import {
  decodeAddress,
  decodeEnvelopedHeader,
  decodePrincipal,
  encodeEnvelopedResponse,
} from '../../../metadata/envelope.ts'
import { quotaClient } from '../../../network/quotas/client-quota.ts'
import type { ControlServices } from '../../services.ts'
import { controlHandler, type HandlerRow, NOT_THROTTLED, type RequestContext, servedVersions } from '../handler.ts'

type Row = HandlerRow<ControlServices>

/** `rows`: the admin APIs of the controller. */
export function envelope(rows: readonly Row[]) {
  return controlHandler('Envelope', async (services, request, outer) => {
    if (services.activeController()?.isStopped !== false) return { errorCode: ErrorCode.NOT_CONTROLLER }
    const identity = decodePrincipal(request.requestPrincipal)
    if (identity === null) return { errorCode: ErrorCode.PRINCIPAL_DESERIALIZATION_FAILURE }
    const opened = open(request, rows)
    if (typeof opened === 'number') return { errorCode: opened }
    const { api, header, row, body, clientHost } = opened
    const context: RequestContext = {
      isForwarded: true,
      apiVersion: header.requestApiVersion,
      clientId: header.clientId,
      clientSoftwareName: '',
      clientSoftwareVersion: '',
      clientHost,
      clientPort: 0,
      ...identity,
      listener: outer.listener,
      connectionId: outer.connectionId,
      requestSize: request.requestData.length,
      quotaClient: quotaClient(identity.principal, header.clientId),
      onDisconnect: (run) => outer.onDisconnect(run),
    }
    // The row's type ties its request to its name; behind the table that tie is `never`.
    const response = Object.assign(
      { throttleTimeMs: NOT_THROTTLED },
      await row.handle?.(services, body as never, context),
    )
    return { errorCode: ErrorCode.NONE, responseData: encodeEnvelopedResponse(api, header, response) }
  })
}

/** The client's request, or the error code for the Envelope. */
function open({ requestData, clientHostAddress }: EnvelopeRequest, rows: readonly Row[]) {
  try {
    const { api, header, reader } = decodeEnvelopedHeader(requestData)
    const row = rows.find(({ name }) => name === api.name)
    if (row === undefined || !api.forwardable) return ErrorCode.INVALID_REQUEST
    const { minVersion, maxVersion } = servedVersions(row)
    const version = header.requestApiVersion
    if (version < minVersion || version > maxVersion) return ErrorCode.UNSUPPORTED_VERSION
    return { api, header, row, body: api.request.decode(reader, version), clientHost: decodeAddress(clientHostAddress) }
  } catch (error) {
    if (error instanceof MalformedRequest) return ErrorCode.INVALID_REQUEST
    throw error
  }
}
