// All routes of queues.

import type { Route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { browseRoutes } from './browse.ts'
import { consumeRoutes } from './consume.ts'
import { controlRoutes } from './control.ts'
import { groupRoutes } from './groups.ts'
import { inspectionRoutes } from './inspect.ts'
import { jobRoutes } from './jobs.ts'
import { limitRoutes } from './limits.ts'
import { maintenanceRoutes } from './maintenance.ts'
import { policyRoutes } from './policies.ts'
import { definitionRoutes } from './queues.ts'
import { scheduleRoutes } from './schedules.ts'
import { sendRoute } from './send.ts'
import { tagRoutes } from './tags.ts'

export const queueRoutes = (context: QueueContext): Route[] => [
  ...definitionRoutes(context),
  ...groupRoutes(context),
  sendRoute(context),
  ...consumeRoutes(context),
  ...controlRoutes(context),
  ...limitRoutes(context),
  ...jobRoutes(context),
  ...browseRoutes(context),
  ...inspectionRoutes(context),
  ...maintenanceRoutes(context),
  ...tagRoutes(context),
  ...policyRoutes(context),
  ...scheduleRoutes(context),
]
