// Lets a path name its queue and its group instead of giving their ids. The route then sees the ids, so it authorizes
// and audits the call as any other. Text that has the form of an id is always an id.

import { ApiFailure } from '../../../http/failure.ts'
import type { Route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { unknownQueue } from '../../../queues/errors.ts'
import { isVisibleTo } from '../../../queues/policies.ts'
import { QUEUE_ERROR } from './errors.ts'

const UUID = '[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'
const QUEUE_ID = new RegExp(`^${UUID}$`)
const GROUP_ID = new RegExp(`^g-${UUID}$`)
const SYNC_TIMEOUT_MS = 3000

type Resolve = NonNullable<Route['resolveNames']>

export function withPathNames({ store, services }: QueueContext, routes: readonly Route[]): Route[] {
  /** A name that is not found gets the code that DMS has for a malformed id. */
  const lookUp = (...[{ user, project }, params]: Parameters<Resolve>) => {
    const { queue_id: queueText = '', group_id: groupText } = params
    const queueId = QUEUE_ID.test(queueText) ? queueText : store.named(project!.id, queueText)?.id
    if (queueId === undefined) {
      return new ApiFailure(400, QUEUE_ERROR.queueIdFormat, 'The project has no queue with the name in the URL.')
    }
    if (groupText === undefined || GROUP_ID.test(groupText)) return { ...params, queue_id: queueId }
    const queue = store.get(queueId)
    if (!queue || !isVisibleTo(queue, { userId: user.id, projectId: project!.id })) return unknownQueue(queueId)
    const groupId = queue.groups.find(({ name }) => name === groupText)?.id
    if (groupId !== undefined) return { ...params, queue_id: queueId, group_id: groupId }
    return new ApiFailure(400, QUEUE_ERROR.groupIdFormat, 'The queue has no group with the name in the URL.')
  }
  const resolveNames: Resolve = (caller, params) => {
    const known = lookUp(caller, params)
    if (!(known instanceof Error)) return known
    // It may have been created through another node a moment ago.
    return services.catalog.sync(SYNC_TIMEOUT_MS).then(() => {
      const found = lookUp(caller, params)
      if (found instanceof Error) throw found
      return found
    })
  }
  return routes.map((row) => (row.paths[0]!.includes('{queue_id}') ? { ...row, resolveNames } : row))
}
