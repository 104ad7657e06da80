// All routes of the REST API. This module, and with it the router and the validators, is loaded by the first request.

import { ctsRoutes } from './admin/audit/cts.ts'
import { auditRoutes } from './admin/audit/routes.ts'
import { brokerRoutes } from './admin/cluster/brokers.ts'
import { planRoutes } from './admin/cluster/plans.ts'
import { reassignmentRoutes } from './admin/cluster/reassignments.ts'
import type { AdminContext } from './admin/context.ts'
import { groupRoutes } from './admin/groups/routes.ts'
import { messageRoutes } from './admin/messages/routes.ts'
import { overviewRoutes } from './admin/overview/routes.ts'
import { aclRoutes } from './admin/security/acls.ts'
import { quotaRoutes } from './admin/security/quotas.ts'
import { scramUserRoutes } from './admin/security/scram-users.ts'
import { sessionRoutes } from './admin/session.ts'
import { topicRoutes } from './admin/topics/routes.ts'
import { hierarchyRoute } from './cloud-eye/hierarchy.ts'
import { cloudEyeRoutes } from './cloud-eye/routes.ts'
import type { CallCounts } from './http/call-counts.ts'
import { Dispatcher } from './http/dispatcher.ts'
import { withOpenApi } from './http/openapi.ts'
import { Authenticator } from './identity/authenticator.ts'
import type { Identity } from './identity/identity.ts'
import { PasswordChecks } from './identity/password-checks.ts'
import { accessKeyRoutes } from './identity/routes/access-keys.ts'
import { discoveryRoutes } from './identity/routes/discovery.ts'
import { projectRoutes } from './identity/routes/projects.ts'
import { roleRoutes } from './identity/routes/roles.ts'
import { secretRoutes } from './identity/routes/secrets.ts'
import { tokenRoutes } from './identity/routes/tokens.ts'
import { userRoutes } from './identity/routes/users.ts'
import { createInstanceContext } from './instances/context.ts'
import { instanceRoutes } from './instances/routes/table.ts'
import { dataKeyRoutes } from './kms/data-key-routes.ts'
import { keyRoutes } from './kms/key-routes.ts'
import type { Keys } from './kms/keys.ts'
import type { QueueContext } from './queues/context.ts'
import { withAuditedNames } from './queues/routes/audited-names.ts'
import { queueRoutes } from './queues/routes/table.ts'

/** The parts that run from the node's start, and that routes work with. */
export interface RunningParts {
  readonly identity: Identity
  readonly counts: CallCounts
  readonly keys: Keys
  readonly queues: QueueContext
}

export function createDispatcher({ identity, counts, keys, queues }: RunningParts): Dispatcher {
  const authenticator = new Authenticator(identity)
  const context = { identity, authenticator, passwordChecks: new PasswordChecks(identity, queues.shares) }
  const admin: AdminContext = queues
  const instances = createInstanceContext(admin)
  const routes = [
    ...discoveryRoutes(context),
    ...tokenRoutes(context),
    ...projectRoutes(context),
    ...userRoutes(context),
    ...roleRoutes(context),
    ...accessKeyRoutes(context),
    ...secretRoutes(context),
    ...withAuditedNames(queues, queueRoutes(queues)),
    ...instanceRoutes(instances),
    ...cloudEyeRoutes(queues),
    hierarchyRoute(instances),
    ...sessionRoutes(admin),
    ...topicRoutes(admin),
    ...messageRoutes(admin),
    ...groupRoutes(admin),
    ...overviewRoutes(queues),
    ...auditRoutes(admin),
    ...ctsRoutes(queues),
    ...brokerRoutes(admin),
    ...planRoutes(admin),
    ...reassignmentRoutes(admin),
    ...aclRoutes(admin),
    ...scramUserRoutes(admin),
    ...quotaRoutes(admin),
    ...keyRoutes(identity, keys),
    ...dataKeyRoutes(identity, keys),
  ]
  return new Dispatcher(queues, withOpenApi(routes), authenticator, counts)
}
