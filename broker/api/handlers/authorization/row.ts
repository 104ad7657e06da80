// Makes a row of the handler table from a handler and its authorization. The row's `handle` runs the guard and writes
// the audit records, so a request gets both whether it comes from a listener or in an Envelope.

import type { Operation } from '../../../../protocol/acl.ts'
import type { ApiName, RequestOf } from '../../../../protocol/apis.ts'
import { Access } from '../../../security/acl/access.ts'
import type { ControlServices } from '../../services.ts'
import { audited } from '../auditing/audited.ts'
import { MANAGEMENT_OPERATIONS } from '../auditing/operations.ts'
import type { Handle, Handler, HandlerRow } from '../handler.ts'
import type { ForwardedHandler } from '../topics/controller-request.ts'
import { type Guard, onCluster } from './guard.ts'

/**
 * `anyone`: the API needs no permission. `in handler`: the handler makes the checks, because they depend on a session
 * or on paging. Only these two fit a handler of the data plane, which has no promises.
 */
export type Authorization<Name extends ApiName> = Guard<Name> | 'anyone' | 'in handler'

/** These could change a reserved topic or show a password, so their guards also run for unrestricted callers. */
const ALWAYS_GUARDED: ReadonlySet<ApiName> = new Set<ApiName>([
  'CreateTopics',
  'DeleteTopics',
  'CreatePartitions',
  'DeleteRecords',
  'AlterConfigs',
  'IncrementalAlterConfigs',
  'AddPartitionsToTxn',
  'WriteTxnMarkers',
  'DescribeDelegationToken',
])

export function authorized<Name extends ApiName, Parts extends ControlServices>(
  handler: Handler<Name, Parts>,
  authorization: NoInfer<Authorization<Name>>,
): HandlerRow<Parts> {
  const { name } = handler
  if (handler.handle === undefined) {
    if (typeof authorization === 'string') return { ...handler, authorization }
    throw new Error(`assertion: ${name} has a guard, but is handled on the data plane`)
  }
  const handle = withAudit(name, handler.handle)
  if (typeof authorization === 'string') return { ...handler, authorization, handle }
  return { ...handler, authorization: 'guard', handle: guarded(name, authorization, handle) }
}

export function needsOnCluster<Name extends ApiName>(operation: Operation, handler: ForwardedHandler<Name>) {
  return authorized(handler, onCluster(operation, handler.errorResponse))
}

/** Inside the guard: what that denies is audited as a denial, whose repetitions are only counted. */
function withAudit<Name extends ApiName, Parts extends ControlServices>(
  name: Name,
  handle: Handle<Name, Parts>,
): Handle<Name, Parts> {
  if (MANAGEMENT_OPERATIONS[name] === undefined) return handle
  return (services, request, context) =>
    audited(services, context, name, request, () => handle(services, request, context))
}

function guarded<Name extends ApiName, Parts extends ControlServices>(
  name: Name,
  guard: Guard<Name>,
  handle: Handle<Name, Parts>,
): Handle<Name, Parts> {
  const runsAlways = ALWAYS_GUARDED.has(name)
  return (services, request, context) => {
    if (!runsAlways && !services.authorizer.restricts(context.principal)) return handle(services, request, context)
    const next = async (allowed: RequestOf<Name>) => handle(services, allowed, context)
    return guard(new Access(services, context, name), request, next, context)
  }
}
