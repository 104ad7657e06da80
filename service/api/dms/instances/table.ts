// All routes of instances.

import type { Route } from '../../../http/route.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { httpAccessRoutes } from '../http-access/routes.ts'
import { actionRoutes } from './actions.ts'
import { authorityRoutes } from './authority.ts'
import { certificateRoute } from './certificate.ts'
import { createRoute } from './create.ts'
import { extendRoute } from './extend.ts'
import { definitionRoutes } from './instances.ts'
import { kafkaRoutes } from './kafka/table.ts'
import { offerRoutes } from './offers.ts'
import { tagRoutes } from './tags.ts'
import { taskRoutes } from './tasks.ts'
import { unsupportedRoutes } from './unsupported.ts'

export const instanceRoutes = (context: InstanceContext): Route[] => [
  createRoute(context),
  ...definitionRoutes(context),
  ...actionRoutes(context),
  extendRoute(context),
  certificateRoute(context),
  ...authorityRoutes(context),
  ...taskRoutes(context),
  ...tagRoutes(context),
  ...offerRoutes(context),
  ...kafkaRoutes(context),
  ...httpAccessRoutes(context),
  ...unsupportedRoutes(context),
]
