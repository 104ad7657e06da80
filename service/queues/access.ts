// Finds the queue and the group that a request names, and authorizes the caller. The queue's policies decide, with or
// without an authorizer; an ACL that denies the same to Kafka clients denies it here too. An ACL alone grants nothing.

import { Access, type Denial, type Requester, type ServicePort } from '../../broker/api/service-port.ts'
import type { ProjectCaller } from '../caller.ts'
import { CommonError } from '../errors.ts'
import { type Group, type Queue, resultsOf, topicOf } from './definition.ts'
import { QueueError, unknownGroup, unknownQueue } from './errors.ts'
import { ACTIONS, type Action, effectOf, isVisibleTo, kafkaResource } from './policies.ts'
import type { QueueStore } from './store.ts'

const SYNC_TIMEOUT_MS = 3000
/** The first use of a share group in a cluster also creates the coordinators' topics. */
const READY_TIMEOUT_MS = 15_000

/** As much of a caller as a decision needs. Background work has no more than this. */
export interface Principal extends Requester {
  readonly user: { readonly id: string }
  readonly project: { readonly id: string }
}

export interface GroupIds {
  readonly queueId: string
  readonly groupId: string
}

export interface QueueGroup {
  readonly queue: Queue
  readonly group: Group
}

/** For operations that wait, and have to confirm the caller's rights afterwards. */
export interface GrantedGroup extends QueueGroup {
  readonly caller: ProjectCaller
}

/** The queues and groups that a caller may not see. */
export interface Hidden {
  /** Their ids, and the names of their topics. */
  readonly ids: ReadonlySet<string>
  /** A queue's name, and QUEUE_ID/NAME for a group. */
  readonly names: ReadonlySet<string>
}

export class QueueAccess {
  readonly #services: ServicePort
  readonly #store: QueueStore

  constructor(services: ServicePort, store: QueueStore) {
    this.#services = services
    this.#store = store
  }

  /** Without an audit record, for filtering lists. */
  allows(caller: Principal, action: Action, queue: Queue, group?: Group): boolean {
    return this.#denial(caller, action, queue, group) === null
  }

  /** For metrics and traces, which refer to the project's queues. A group is hidden with its queue. */
  hiddenFrom(caller: ProjectCaller): Hidden {
    const [ids, names] = [new Set<string>(), new Set<string>()]
    for (const queue of this.#store.ofProject(caller.project.id)) {
      const isShown = this.allows(caller, 'GetQueue', queue)
      if (!isShown) {
        ids.add(queue.id).add(topicOf(queue))
        names.add(queue.name)
      }
      for (const group of queue.groups) {
        if (isShown && this.allows(caller, 'GetGroups', queue, group)) continue
        for (const id of [group.id, group.deadLetters, resultsOf(group)]) if (id !== null) ids.add(id)
        names.add(`${queue.id}/${group.name}`).add(`${queue.name}/${group.name}`)
      }
    }
    return { ids, names }
  }

  /** The right becomes a condition of the call, which `caller.confirm` checks again. */
  async queue(caller: ProjectCaller, action: Action, queueId: string): Promise<Queue> {
    if (!this.#isAllowedHere(caller, action, queueId)) await this.#sync(caller)
    caller.addCondition(() => void this.#allowedQueue(caller, action, queueId))
    return this.#allowedQueue(caller, action, queueId)
  }

  /** As `queue`. */
  async group(caller: ProjectCaller, action: Action, { queueId, groupId }: GroupIds): Promise<GrantedGroup> {
    const isWanted = ({ id }: Group) => id === groupId
    if (!this.#isAllowedHere(caller, action, queueId)) await this.#sync(caller)
    if (!this.#allowedQueue(caller, action, queueId).groups.some(isWanted)) await this.#sync(caller)
    const allowedGroup = (): GrantedGroup => {
      const queue = this.#allowedQueue(caller, action, queueId)
      const group = queue.groups.find(isWanted)
      if (group === undefined) throw unknownGroup(groupId)
      this.enforce(caller, action, queue, group)
      return { caller, queue, group }
    }
    caller.addCondition(allowedGroup)
    return allowedGroup()
  }

  /** As `queue`, and then waits until the queue can be used. */
  async readyQueue(caller: ProjectCaller, action: Action, queueId: string): Promise<Queue> {
    const queue = await this.queue(caller, action, queueId)
    await this.whenReady(queue)
    return queue
  }

  /** As `group`, and then waits until the group can be used. */
  async readyGroup(caller: ProjectCaller, action: Action, ids: GroupIds): Promise<GrantedGroup> {
    const found = await this.group(caller, action, ids)
    await this.whenReady(found.queue, found.group)
    return found
  }

  /** Resolves when the resources of the queue, and of the group if one is given, can be used at this node. */
  async whenReady({ id }: Queue, group?: Group): Promise<void> {
    const version = group?.version ?? 1
    if (this.#store.isApplied(id, version)) return
    if (!(await this.#store.whenApplied(id, version, READY_TIMEOUT_MS))) {
      throw new QueueError('being-created')
    }
    if (this.#store.get(id) === undefined) throw unknownQueue(id)
  }

  /** If not, the queue may have been created or shared through another node a moment ago. */
  #isAllowedHere(caller: ProjectCaller, action: Action, queueId: string): boolean {
    const known = this.#store.get(queueId)
    return known !== undefined && this.allows(caller, action, known)
  }

  async #sync(caller: ProjectCaller): Promise<void> {
    await this.#services.catalog.sync(SYNC_TIMEOUT_MS)
    caller.confirm()
  }

  #allowedQueue(caller: ProjectCaller, action: Action, queueId: string): Queue {
    const queue = this.#store.get(queueId)
    if (queue === undefined) throw unknownQueue(queueId)
    this.enforce(caller, action, queue)
    return queue
  }

  /** Throws and audits a denial. */
  enforce(caller: Principal, action: Action, queue: Queue, group?: Group): void {
    const denial = this.#denial(caller, action, queue, group)
    if (denial === null) return
    const isVisible = isVisibleTo(queue, actorOf(caller))
    // A trace in the caller's project would reveal that the queue exists, and its topic names the owner.
    this.#services.audit.denied(isVisible ? caller : { ...caller, auditProjectId: undefined }, denial)
    if (!isVisible) throw unknownQueue(queue.id)
    throw new CommonError('denied', `${denial.api} is denied on this queue: ${denial.reason}.`)
  }

  #denial(caller: Principal, action: Action, queue: Queue, group: Group | undefined): Denial | null {
    const { rights } = ACTIONS[action]
    const api = `DMS:${action}`
    const effect = effectOf(queue, actorOf(caller), action)
    if (effect !== 'Allow') {
      const reason = effect === null ? 'no matching policy' : 'policy'
      return { api, operation: rights[0]![0], resourceType: 'topic', resourceName: topicOf(queue), reason, acl: null }
    }
    if (!this.#services.authorizer.restricts(caller.principal)) return null
    const access = new Access(this.#services, caller, api)
    for (const [operation, resource] of rights) {
      const named = kafkaResource(resource, queue, group)
      if (named === null) continue
      const { isAllowed, reason, acl } = access.decide(operation, named.resourceType, named.resourceName)
      // The ACLs that allow follow the policies and the roles with a delay, so their absence means nothing.
      const isUndecided = reason === 'no matching ACL' || reason === 'resource without ACLs'
      if (!isAllowed && !isUndecided) return { api, operation, ...named, reason, acl }
    }
    return null
  }
}

const actorOf = ({ user, project }: Principal) => ({ userId: user.id, projectId: project.id })
