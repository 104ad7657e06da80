// Who may do what with a subject. A subject has the ACLs of its topic: that of `orders-key` and `orders-value` is
// `orders`. Any other subject has the ACLs that a topic of its own name would have. A context makes no difference.

import { Access, type Requester, type ServicePort } from '../../broker/api/service-port.ts'
import { withoutContext } from '../../schemas/contexts.ts'
import type { StoredVersion } from '../../schemas/topic-records.ts'
import { CommonError } from '../errors.ts'
import type { RegistryState } from './state.ts'

export type Operation = 'describe' | 'write' | 'delete' | 'alterConfigs'

const topicOf = (subject: string): string => withoutContext(subject).replace(/(?<=.)-(key|value)$/s, '')

export class SubjectAccess {
  /** Whose share of the node's time the caller's work counts for. */
  readonly user: string
  readonly #access: Access
  readonly #principal: string
  readonly #groupsNote: string
  readonly #hasAcls: boolean

  constructor(services: ServicePort, caller: Requester) {
    this.#access = new Access(services, caller, 'Registry')
    this.user = caller.principal === 'User:ANONYMOUS' ? caller.clientHost : caller.principal
    this.#principal = caller.principal
    this.#groupsNote = services.authorizer.groupsNote(caller)
    this.#hasAcls = services.authorizer.isEnabled
  }

  /** If not, the caller may see every subject. */
  get isRestricted(): boolean {
    return this.#access.isRestricted
  }

  /** Whether an authorizer lets the caller configure the whole registry. A Kafka principal has no role that says so. */
  get isOperator(): boolean {
    return this.#hasAcls && this.#access.allowsCluster('alterConfigs')
  }

  shows(subject: string): boolean {
    return !this.#access.isRestricted || this.#access.allows('describe', 'topic', topicOf(subject))
  }

  /**
   * Whether the caller may read one of these versions, or a version that refers to one of them, however indirectly.
   * A consumer needs the references of its topic's schemas, whatever their subjects are called.
   */
  showsAny(state: RegistryState, versions: readonly StoredVersion[]): boolean {
    if (versions.some(({ subject }) => this.shows(subject))) return true
    const reached = new Set(versions)
    for (const version of reached) {
      for (const referrer of state.referrersOf(version)) {
        if (!reached.has(referrer) && this.shows(referrer.subject)) return true
        reached.add(referrer)
      }
    }
    return false
  }

  /** Throws CommonError, and audits the denial. A context, also the default one (null), has the cluster's ACLs. */
  check(operation: Operation, subject: string | null): void {
    const topic = subject === null ? null : topicOf(subject) || null
    if (topic === null ? this.#access.checkCluster(operation) : this.#access.check(operation, 'topic', topic)) return
    const right = operation[0]!.toUpperCase() + operation.slice(1)
    const resource = topic === null ? 'the cluster' : `the topic ${topic}`
    throw new CommonError('denied', `${this.#principal} needs the right ${right} on ${resource}${this.#groupsNote}.`)
  }
}
