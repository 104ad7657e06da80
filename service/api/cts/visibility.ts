// Which of a project's traces a caller may see. Those of a queue or a group are for the callers who may see it. Its
// policies end with it, so the traces of one that does not exist are only for the role that may change any policy.

import { isQueueGroup, isQueueTopic, resultsName } from '../../../broker/metadata/derived-topics.ts'
import type { AuditEvent, AuditFields } from '../../../client/audit/events.ts'
import { includesRole, type ProjectCaller } from '../../caller.ts'
import type { Hidden } from '../../queues/access.ts'
import type { QueueContext } from '../../queues/context.ts'
import { queueIdOf } from '../../queues/definition.ts'

/** The project's place is spelled out, because a project can have the name `queues`. */
const QUEUE_PATH = /\/v[\d.]+\/[^/]+\/queues\/([^/]+)(?:\/groups\/([^/]+))?/

/** Each is an id or a name. */
interface Mention {
  readonly queue: string
  readonly group: string | undefined
}

/** Decides by the queues and the caller's rights as they are now. */
export function traceFilter(context: QueueContext, caller: ProjectCaller): (event: AuditEvent) => boolean {
  const { access, store } = context
  const hidden = access.hiddenFrom(caller)
  const groups = store.ofProject(caller.project.id).flatMap((queue) => queue.groups)
  const groupIds = new Set(groups.flatMap(({ id, deadLetters }) => [id, deadLetters, resultsName(id)]))
  const exists = (resource: AuditFields): boolean => {
    const mention = mentionIn(resource)
    const name = `${resource['name']}`
    if (mention === null && isQueueTopic(name)) return store.get(queueIdOf(name)) !== undefined
    if (mention === null) return !isQueueGroup(name) || groupIds.has(name)
    const queue = store.get(mention.queue) ?? store.named(caller.project.id, mention.queue)
    if (queue === undefined || mention.group === undefined) return queue !== undefined
    return queue.groups.some((group) => group.id === mention.group || group.name === mention.group)
  }
  const seesDeleted = includesRole(caller.role, 'full')
  return ({ resources }) => resources.every((one) => !isHidden(one, hidden) && (seesDeleted || exists(one)))
}

/**
 * The creation of a queue or a group is recorded before it has an id, and a denial by a role has the call's path. A
 * call for a name that did not exist yet has that name in place of the id.
 */
function mentionIn({ type, id, name, queue }: AuditFields): Mention | null {
  const inPath = type === 'cluster' ? QUEUE_PATH.exec(percentDecoded(`${name}`)) : null
  if (inPath !== null) return { queue: inPath[1]!, group: inPath[2] }
  if (type === 'queue') return { queue: `${id ?? name}`, group: undefined }
  return queue === undefined ? null : { queue: `${queue}`, group: type === 'group' ? `${id ?? name}` : undefined }
}

function isHidden(resource: AuditFields, { ids, names }: Hidden): boolean {
  const { queue, group } = mentionIn(resource) ?? {}
  // A denial by an ACL names a topic or a group.
  const hasId = [resource['id'], resource['name'], queue, group].some((one) => typeof one === 'string' && ids.has(one))
  return hasId || (queue !== undefined && (names.has(queue) || names.has(`${queue}/${group}`)))
}

/** Names are ASCII. Unlike decodeURIComponent, this accepts any text. */
const percentDecoded = (path: string): string =>
  path.replace(/%([0-9a-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16)))
