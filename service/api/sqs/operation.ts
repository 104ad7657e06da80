// An operation of SQS as a route, so that it passes the same checks as the routes of the REST API.

import { type Static, type TObject, type TProperties, type TString, Type } from 'typebox'
import type { AuditedResource } from '../../../broker/api/service-port.ts'
import type { HttpRequest } from '../../../host/http.ts'
import type { ProjectCaller, Role } from '../../caller.ts'
import { type Route, route } from '../../http/route.ts'
import type { QueueContext } from '../../queues/context.ts'
import { resultResponse } from './responses.ts'

export interface SqsCall {
  readonly context: QueueContext
  readonly caller: ProjectCaller
  readonly request: HttpRequest
}

/** Schemas check only types. Handlers check that members are present and in range, because AWS words each error. */
export const optionals = <Members extends TProperties>(members: Members) => Type.Partial(Type.Object(members))
export type Input<Members extends TProperties> = Partial<Static<TObject<Members>>>

export const Text: TString = Type.String()
export const Texts = Type.Array(Text)
export const TextMap = Type.Record(Text, Text)
export const Integer = Type.Integer()

interface Row<Members extends TProperties> extends Pick<Route, 'maxBodySize' | 'pool' | 'movesMessages'> {
  /** An operation that the role `read-only` may call changes nothing. */
  readonly role: Exclude<Role, 'admin'>
  readonly input: Members
  /** For a management operation. The names are those of the REST routes that do the same. */
  readonly audit?: { readonly name: string; resources(input: Input<Members>, call: SqsCall): AuditedResource[] }
  handle(call: SqsCall, input: Input<Members>): Promise<object>
}

export type Operation = (context: QueueContext, name: string) => Route

export function operation<Members extends TProperties>(row: Row<Members>): Operation {
  const { role, input, audit, handle, ...limits } = row
  // The dispatcher has validated the body against the schema of these members.
  const typed = (body: unknown) => body as Input<Members>
  return (context, name) =>
    route({
      method: 'POST',
      paths: ['/'],
      summary: name,
      access: role,
      body: optionals<TProperties>(input),
      responses: {},
      ...limits,
      audit:
        audit === undefined
          ? null
          : {
              name: audit.name,
              resources: ({ caller, request, body }) => audit.resources(typed(body), { context, caller, request }),
            },
      handle: async ({ caller, request, body }) =>
        resultResponse(
          context.services.host.random,
          request,
          name,
          await handle({ context, caller, request }, typed(body)),
        ),
    })
}
