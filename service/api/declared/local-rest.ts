// The REST routes that a resource file needs, called by the node itself. No listener leads to this dispatcher.

import { BROKER } from '../../../broker/api/service-port.ts'
import { invalidArgument } from '../../../client/errors.ts'
import type { HttpRequest } from '../../../host/http.ts'
import { keepDigits } from '../../../protocol/json.ts'
import type { Caller } from '../../caller.ts'
import { type Protocol, RestDispatcher } from '../../http/dispatcher.ts'
import { ApiFailure, type ErrorTable, failureResponse, unavailableFailure } from '../../http/failure.ts'
import { RestRouter } from '../../http/router.ts'
import { DEFAULT_PROJECT } from '../../identity/setup.ts'
import { QueueError } from '../../queues/errors.ts'
import { queueNames, withAuditedNames } from '../audited-names.ts'
import { queueErrors } from '../dms/queues/errors.ts'
import { groupRoutes } from '../dms/queues/groups.ts'
import { limitRoutes } from '../dms/queues/limits.ts'
import { definitionRoutes } from '../dms/queues/queues.ts'
import { scheduleRoutes } from '../dms/queues/schedules.ts'
import { accessKeyRoutes } from '../keystone/access-keys.ts'
import { Authenticator } from '../keystone/authenticator.ts'
import { roleRoutes } from '../keystone/roles.ts'
import { userRoutes } from '../keystone/users.ts'
import type { RunningParts } from '../route-table.ts'
import type { RestApi } from './plan.ts'

/** DMS responds to this temporary state with 400, which would not be retried. */
const beingCreated: ErrorTable = (error) =>
  error instanceof QueueError && error.reason === 'being-created'
    ? unavailableFailure('Another node is creating the queue.')
    : null

/** Acts as an administrator in the project `default`. Rejects as `identity.ready` does, or with ClientError. */
export async function localRest(parts: RunningParts, signal: AbortSignal): Promise<RestApi> {
  const { identity, passwordChecks, queues, counts } = parts
  await identity.ready()
  const projectId = identity.userStore.projectNamed(DEFAULT_PROJECT)?.key
  if (projectId === undefined) throw invalidArgument(`the project ${DEFAULT_PROJECT} does not exist`)
  const caller: Caller = {
    ...BROKER,
    auditProjectId: projectId,
    user: { id: BROKER.principal, name: BROKER.principal },
    project: { id: projectId, name: DEFAULT_PROJECT },
    role: 'admin',
    domainRole: 'admin',
  }
  const context = { identity, passwordChecks, authenticator: new Authenticator(identity) }
  const router = new RestRouter([
    ...userRoutes(context),
    ...roleRoutes(context),
    ...accessKeyRoutes(context),
    ...withAuditedNames(queueNames(queues), [
      ...definitionRoutes(queues),
      ...groupRoutes(queues),
      ...limitRoutes(queues),
      ...scheduleRoutes(queues),
    ]),
  ])
  const protocol: Protocol = {
    find: (request) => router.find(request),
    authentication: { authenticate: async () => () => caller },
    errorTables: [beingCreated, queueErrors],
    failureResponse: (failure, { path }) => failureResponse(failure, path),
  }
  const dispatcher = new RestDispatcher(queues, protocol, counts)
  return {
    projectId,
    async call(method, target, body) {
      signal.throwIfAborted()
      const response = await dispatcher.handle(requestOf(method, target, body, signal))
      const value = JSON.parse(Buffer.concat(response.body).toString() || 'null', keepDigits)
      if (response.status >= 400) throw new ApiFailure(response.status, response.status, value.error_msg)
      return value
    },
  }
}

function requestOf(method: string, target: string, body: object | undefined, signal: AbortSignal): HttpRequest {
  const [path = '', query] = target.split('?')
  const address = { host: BROKER.clientHost, port: BROKER.clientPort }
  return {
    method,
    path,
    query: new URLSearchParams(query),
    headers: {},
    peer: address,
    local: address,
    usesTls: false,
    signal,
    waitSignal: signal,
    readBody: async () => Buffer.from(JSON.stringify(body) ?? ''),
    attribute: () => {},
    protect: () => {},
    finished: Promise.resolve(),
  }
}
