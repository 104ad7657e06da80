// All routes of the REST API. This module, and with it the router and the validators, is loaded by the first request.

import type { CallCounts } from '../http/call-counts.ts'
import { type Protocol, RestDispatcher } from '../http/dispatcher.ts'
import { failureResponse } from '../http/failure.ts'
import { withOpenApi } from '../http/openapi.ts'
import { RestRouter } from '../http/router.ts'
import type { Identity } from '../identity/identity.ts'
import type { PasswordChecks } from '../identity/password-checks.ts'
import { createInstanceContext } from '../instances/context.ts'
import type { Keys } from '../keys/keys.ts'
import type { Monitor } from '../monitoring/overview/monitor.ts'
import type { QueueContext } from '../queues/context.ts'
import { instanceNames, keyNames, queueNames, withAuditedNames } from './audited-names.ts'
import { hierarchyRoute } from './cloud-eye/hierarchy.ts'
import { cloudEyeRoutes } from './cloud-eye/routes.ts'
import { ctsRoutes } from './cts/routes.ts'
import { instanceErrors } from './dms/instances/errors.ts'
import { instanceRoutes } from './dms/instances/table.ts'
import { queueErrors } from './dms/queues/errors.ts'
import { refusingForeignFields } from './dms/queues/ignored-fields.ts'
import { withPathNames } from './dms/queues/path-names.ts'
import { queueRoutes } from './dms/queues/table.ts'
import { accessKeyRoutes } from './keystone/access-keys.ts'
import { Authenticator } from './keystone/authenticator.ts'
import { discoveryRoutes } from './keystone/discovery.ts'
import { oidcRoutes } from './keystone/oidc.ts'
import { projectRoutes } from './keystone/projects.ts'
import { roleRoutes } from './keystone/roles.ts'
import { secretRoutes } from './keystone/secrets.ts'
import { tokenRoutes } from './keystone/tokens.ts'
import { userRoutes } from './keystone/users.ts'
import { dataKeyRoutes } from './kms/data-key-routes.ts'
import { keyErrors } from './kms/errors.ts'
import { keyRoutes } from './kms/key-routes.ts'
import { auditRoutes } from './milena/audit/routes.ts'
import { backupRoutes } from './milena/backups/routes.ts'
import { brokerRoutes } from './milena/cluster/brokers.ts'
import { clientRoutes } from './milena/cluster/clients.ts'
import { planRoutes } from './milena/cluster/plans.ts'
import { reassignmentRoutes } from './milena/cluster/reassignments.ts'
import type { AdminContext } from './milena/context.ts'
import { groupRoutes } from './milena/groups/routes.ts'
import { messageRoutes } from './milena/messages/routes.ts'
import { mirrorRoutes } from './milena/mirrors/routes.ts'
import { overviewRoutes } from './milena/overview/routes.ts'
import { problemRoutes } from './milena/problems/routes.ts'
import { aclRoutes } from './milena/security/acls.ts'
import { quotaRoutes } from './milena/security/quotas.ts'
import { scramUserRoutes } from './milena/security/scram-users.ts'
import { sessionRoutes } from './milena/session.ts'
import { topicRoutes } from './milena/topics/routes.ts'
import { API_NAMES } from './operation-names.ts'

/** The parts that run from the node's start, and that routes work with. */
export interface RunningParts {
  readonly identity: Identity
  readonly passwordChecks: PasswordChecks
  readonly counts: CallCounts
  readonly keys: Keys
  readonly queues: QueueContext
  readonly monitor: Monitor
}

export function createDispatcher({
  identity,
  passwordChecks,
  counts,
  keys,
  queues,
  monitor,
}: RunningParts): RestDispatcher {
  const authenticator = new Authenticator(identity)
  const context = { identity, authenticator, passwordChecks }
  const admin: AdminContext = queues
  const instances = createInstanceContext(admin)
  const routes = [
    ...discoveryRoutes(context),
    ...tokenRoutes(context),
    ...oidcRoutes(context),
    ...projectRoutes(context),
    ...userRoutes(context),
    ...roleRoutes(context),
    ...accessKeyRoutes(context),
    ...secretRoutes(context),
    ...withPathNames(queues, withAuditedNames(queueNames(queues), refusingForeignFields(queueRoutes(queues)))),
    ...withAuditedNames(instanceNames(instances), instanceRoutes(instances)),
    ...cloudEyeRoutes(queues),
    hierarchyRoute(instances),
    ...sessionRoutes(admin),
    ...topicRoutes(admin),
    ...messageRoutes(admin),
    ...groupRoutes(admin, monitor),
    ...overviewRoutes(queues, monitor),
    ...problemRoutes(queues),
    ...auditRoutes(admin),
    ...ctsRoutes(queues),
    ...brokerRoutes(admin),
    ...clientRoutes(admin),
    ...planRoutes(admin),
    ...reassignmentRoutes(admin),
    ...withAuditedNames(instanceNames(instances), backupRoutes(admin, instances)),
    ...mirrorRoutes(admin),
    ...aclRoutes(admin),
    ...scramUserRoutes(admin),
    ...quotaRoutes(admin),
    ...withAuditedNames(keyNames(keys), [...keyRoutes(identity, keys), ...dataKeyRoutes(identity, keys)]),
  ]
  const router = new RestRouter(withOpenApi(routes, API_NAMES))
  const protocol: Protocol = {
    find: (request) => router.find(request),
    authentication: authenticator,
    errorTables: [instanceErrors, keyErrors, queueErrors],
    failureResponse: (failure, { path }) => failureResponse(failure, path),
  }
  return new RestDispatcher(queues, protocol, counts)
}
