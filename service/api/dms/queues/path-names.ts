// Lets a path name its queue and its group instead of giving their ids. Text in the form of an id is always an id.
// The route sees the id for a name that exists, and any other name in place of an unknown id, so it authorizes and
// audits both as it does ids.

import { ApiFailure } from '../../../http/failure.ts'
import type { Route } from '../../../http/route.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { QueueError } from '../../../queues/errors.ts'
import { isVisibleTo } from '../../../queues/policies.ts'
import { QUEUE_ERROR } from './errors.ts'

const UUID = '[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}'
const QUEUE_ID = new RegExp(`^${UUID}$`)
const GROUP_ID = new RegExp(`^g-${UUID}$`)
/** It bounds what a caller can write into an audit record. No queue or group has a longer name. */
const MAX_NAME_LENGTH = 100
const SYNC_TIMEOUT_MS = 3000

type Resolve = NonNullable<Route['resolveNames']>
type Params = Parameters<Resolve>[1]

const hasOnlyIds = ({ queue_id = '', group_id }: Params): boolean =>
  QUEUE_ID.test(queue_id) && (group_id === undefined || GROUP_ID.test(group_id))

export function withPathNames({ store, services }: QueueContext, routes: readonly Route[]): Route[] {
  const lookUp = (...[{ user, project }, params]: Parameters<Resolve>): Params => {
    const { queue_id: queueText = '', group_id: groupText } = params
    const queueId = QUEUE_ID.test(queueText) ? queueText : store.named(project!.id, queueText)?.id
    const resolved = { ...params, queue_id: queueId ?? queueText.slice(0, MAX_NAME_LENGTH) }
    if (groupText === undefined || GROUP_ID.test(groupText)) return resolved
    const queue = store.get(resolved.queue_id)
    // The audit record has the group's id, and the caller's project can read it.
    const isVisible = queue !== undefined && isVisibleTo(queue, { userId: user.id, projectId: project!.id })
    const group = isVisible ? queue.groups.find(({ name }) => name === groupText) : undefined
    return { ...resolved, group_id: group?.id ?? groupText.slice(0, MAX_NAME_LENGTH) }
  }
  const resolveNames: Resolve = (caller, params) => {
    const known = lookUp(caller, params)
    // It may have been created through another node a moment ago.
    return hasOnlyIds(known) ? known : services.catalog.sync(SYNC_TIMEOUT_MS).then(() => lookUp(caller, params))
  }
  const withNames = (row: Route): Route => ({
    ...row,
    resolveNames,
    handle: (call) => {
      const params = call.params as Params
      if (hasOnlyIds(params)) return row.handle(call)
      return (async () => row.handle(call))().catch((error: unknown) => Promise.reject(failureOf(error, params)))
    },
  })
  return routes.map((row) => (row.paths[0]!.includes('{queue_id}') ? withNames(row) : row))
}

/** A name that is not found gets the code that DMS has for a malformed id. */
function failureOf(error: unknown, { queue_id = '' }: Params): unknown {
  if (!(error instanceof QueueError)) return error
  if (error.reason === 'unknown-queue' && !QUEUE_ID.test(queue_id)) {
    return new ApiFailure(400, QUEUE_ERROR.queueIdFormat, 'The project has no queue with the name in the URL.')
  }
  if (error.reason !== 'unknown-group') return error
  return new ApiFailure(400, QUEUE_ERROR.groupIdFormat, 'The queue has no group with the name in the URL.')
}
