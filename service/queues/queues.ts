// Starts the queues of the message service (docs/reference/queues.md). Their routes are loaded later, with the route
// table.

import type { ServiceParts } from '../parts.ts'
import { startBackground } from './background.ts'
import type { QueueContext } from './context.ts'
import { countQueues, queueFamilies } from './metrics.ts'
import { RecentSends } from './results/recent-sends.ts'

export function startQueues(parts: ServiceParts): QueueContext {
  const { services, localClient, userStore, metrics, shutdownHooks } = parts
  const { store, access, stop } = startBackground(services, localClient)
  const context = { ...parts, store, access, recentSends: new RecentSends() }
  shutdownHooks.push(stop)
  metrics.push(async () => queueFamilies(await countQueues(context)))
  userStore.projectDeletionGuards.push((projectId) => {
    const count = store.ofProject(projectId).length
    return count === 0 ? null : `it still has queues (${count})`
  })
  return context
}
