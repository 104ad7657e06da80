// The requests of brokers to the controller on a listener that also serves clients: the inter-broker listener of a node
// on etcd that has no controller listener. Fetch is both, and is routed by its topic id. On the other listeners, these
// requests get the response of a node that is not the controller.
//
// A node that shares the listener only with its own cores takes them only with its key as the client id. Without an
// authorizer, any client could otherwise read the metadata log, which holds secrets and the brokers' proofs.

import { isSameSecret } from '../../../../client/connection/sasl/scram-keys.ts'
import type { RequestOf, ResponseInputOf } from '../../../../protocol/apis.ts'
import { METADATA_TOPIC_ID } from '../../../../protocol/internal-topics.ts'
import type { ControlServices, Services } from '../../services.ts'
import type { Call, HandlerRow, RequestContext } from '../handler.ts'

export function withControllerRequests(
  rows: readonly HandlerRow[],
  controllerRows: readonly HandlerRow<ControlServices>[],
  listener: string,
): HandlerRow[] {
  const isAdmitted = ({ config }: Services, caller: Pick<RequestContext, 'listener' | 'clientId'>): boolean => {
    const key = config.get('milena.core.listener.key')
    return caller.listener === listener && (key === null || isSameSecret(key, caller.clientId ?? ''))
  }
  const restricted = controllerRows.map((row) => ({
    ...row,
    handle: (services: Services, request: never, context: RequestContext) =>
      row.handle!(
        isAdmitted(services, context) ? services : { ...services, activeController: () => null },
        request,
        context,
      ),
  }))
  const metadataFetch = restricted.find(({ name }) => name === 'Fetch')!
  const routed = (row: HandlerRow): HandlerRow => ({
    ...row,
    handleDeferred(services, request: RequestOf<'Fetch'>, call: Call<'Fetch'>) {
      // A row's type ties its request to its name; behind the table that tie is `never`.
      if (request.topics[0]?.topicId !== METADATA_TOPIC_ID || !isAdmitted(services, call)) {
        return row.handleDeferred!(services, request as never, call as never)
      }
      call.exemptFromQuotas()
      Promise.resolve(metadataFetch.handle(services, request as never, call))
        .then((response) => call.respond({ ...(response as ResponseInputOf<'Fetch'>), throttleTimeMs: 0 }))
        .catch((error: unknown) => {
          services.host.logger.error('a metadata fetch failed; its connection is closed', { error: String(error) })
          call.close()
        })
    },
  })
  return [
    ...rows.map((row) => (row.name === 'Fetch' ? routed(row) : row)),
    ...restricted.filter((row) => row !== metadataFetch).map((row) => ({ ...row, isExemptFromQuotas: true }) as const),
  ]
}
