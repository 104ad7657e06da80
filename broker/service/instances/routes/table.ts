// All routes of instances.

import type { Route } from '../../http/route.ts'
import type { InstanceContext } from '../context.ts'
import { tagRoutes } from './tags.ts'

export const instanceRoutes = (context: InstanceContext): Route[] => [...tagRoutes(context)]
