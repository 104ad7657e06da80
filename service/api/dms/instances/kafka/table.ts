// The routes for what is inside an instance (docs/reference/instance-api.md). They act through the instance's Kafka
// protocol.

import type { Route } from '../../../../http/route.ts'
import type { InstanceContext } from '../../../../instances/context.ts'
import { clusterRoutes } from './cluster.ts'
import { configRoutes } from './configs.ts'
import { groupViewRoutes } from './group-views.ts'
import { groupRoutes } from './groups.ts'
import { Turns } from './instance-locks.ts'
import { messageChangeRoutes } from './message-changes.ts'
import { messageQueryRoutes } from './message-queries.ts'
import { policyRoutes } from './policies.ts'
import { quotaRoutes } from './quotas.ts'
import { reassignmentRoutes } from './reassignments.ts'
import { topicDetailRoutes } from './topic-details.ts'
import { topicRoutes } from './topics.ts'
import { userRoutes } from './users.ts'

export function kafkaRoutes(context: InstanceContext): Route[] {
  const turns = new Turns(context.shares)
  return [
    ...topicRoutes(context, turns),
    ...topicDetailRoutes(context),
    ...userRoutes(context, turns),
    ...policyRoutes(context, turns),
    ...groupViewRoutes(context),
    ...groupRoutes(context, turns),
    ...messageQueryRoutes(context),
    ...messageChangeRoutes(context),
    ...configRoutes(context),
    ...quotaRoutes(context, turns),
    ...reassignmentRoutes(context),
    ...clusterRoutes(context),
  ]
}
