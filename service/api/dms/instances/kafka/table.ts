// The routes for what is inside an instance (docs/reference/instances.md). They act through the instance's Kafka
// protocol.

import type { Route } from '../../../../http/route.ts'
import type { InstanceContext } from '../../../../instances/context.ts'
import { clusterRoutes } from './cluster.ts'
import { configRoutes } from './configs.ts'
import { groupViewRoutes } from './group-views.ts'
import { groupRoutes } from './groups.ts'
import { InstanceLocks } from './instance-locks.ts'
import { messageBrowsingRoutes } from './message-browsing.ts'
import { messageChangeRoutes } from './message-changes.ts'
import { messageQueryRoutes } from './message-queries.ts'
import { policyRoutes } from './policies.ts'
import { quotaRoutes } from './quotas.ts'
import { reassignmentRoutes } from './reassignments.ts'
import { topicDetailRoutes } from './topic-details.ts'
import { topicRoutes } from './topics.ts'
import { userRoutes } from './users.ts'

export function kafkaRoutes(context: InstanceContext): Route[] {
  const locks = new InstanceLocks(context.shares)
  return [
    ...topicRoutes(context, locks),
    ...topicDetailRoutes(context),
    ...userRoutes(context, locks),
    ...policyRoutes(context, locks),
    ...groupViewRoutes(context),
    ...groupRoutes(context, locks),
    ...messageQueryRoutes(context),
    ...messageBrowsingRoutes(context),
    ...messageChangeRoutes(context),
    ...configRoutes(context),
    ...quotaRoutes(context, locks),
    ...reassignmentRoutes(context),
    ...clusterRoutes(context),
  ]
}
