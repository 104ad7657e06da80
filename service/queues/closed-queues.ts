// Decides on Kafka clients for the queues whose ACLs would exceed milena.queues.max.acls (reconcile/acls.ts). In the
// metadata such a queue is closed to `User:*`. For each user who asks, this node derives from its catalog the ACLs that
// the user would otherwise have, and its authorizer uses those instead.
//
// Revocations then arrive through the catalog, so a node that is cut off from it leaves the denial in force.

import type { AclSource, ServicePort } from '../../broker/api/service-port.ts'
import { CatalogUnavailable } from '../../broker/coordinator/catalog/entries.ts'
import { isQueueTopic } from '../../broker/metadata/derived-topics.ts'
import type { Timer } from '../../host/host.ts'
import { Task } from '../../host/scheduling/task.ts'
import { type Acl, type AclBinding, EVERY_USER, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE } from '../../protocol/acl.ts'
import { CATALOG_TOPIC } from '../../protocol/internal-topics.ts'
import { linksEverybody } from '../identity/principals.ts'
import { PROJECTS, USERS, UserStore } from '../identity/user-store.ts'
import { QUEUES, type Queue } from './definition.ts'
import { type Pattern, queuePatterns, userAcls } from './reconcile/acls.ts'

/** Pairs of a pattern and a principal. */
const MAX_CACHED = 20_000
/** After this time a node without the catalog serves clients, and denies them the closed queues. */
const MAX_LOADING_MS = 15_000
/** The pause between checks of the catalog, and the time limit of each. Three failures take about 30 seconds. */
const CHECK_MS = 5000
const MAX_FAILED_CHECKS = 3

type Services = Pick<ServicePort, 'host' | 'catalog' | 'metadata' | 'authorizer'>

const keyOf = ({ resourceType, resourceName }: Pattern): string => `${resourceType}/${resourceName}`

const closes = ({ patternType, permissionType }: Acl): boolean =>
  patternType === PATTERN_TYPE.prefixed && permissionType === PERMISSION.deny

export class ClosedQueues implements AclSource {
  changeCount = 0
  readonly #services: Services
  readonly #userStore: UserStore
  /** By the keys of their patterns. null after a change of a queue. */
  #queues: Map<string, Queue> | null = null
  readonly #cache = new Map<string, readonly Acl[]>()
  #loadingTimer: Timer | null = null
  /** The checks begin when a closed queue is used. */
  readonly #checks: Task
  #failedCheckCount = 0

  constructor(services: Services) {
    const { host, catalog, metadata } = services
    this.#services = services
    this.#checks = new Task(host, () => this.#check(), 'checking the access to queues')
    this.#userStore = new UserStore(catalog)
    catalog.subscribe(QUEUES, () => {
      this.#queues = null
      this.#onChange()
    })
    catalog.subscribe(USERS, () => this.#onChange())
    catalog.subscribe(PROJECTS, () => this.#onChange())
    let wereLinked = linksEverybody(services)
    metadata.subscribe(() => {
      if (wereLinked === linksEverybody(services)) return
      wereLinked = !wereLinked
      this.#onChange()
    })
    const closesQueue = (acl: Acl) =>
      closes(acl) && acl.resourceType === RESOURCE_TYPE.topic && isQueueTopic(acl.resourceName)
    if ([...metadata.image.acls.patterns()].some((pattern) => pattern.get(EVERY_USER)?.some(closesQueue))) {
      this.#loadingTimer = host.timers.after(MAX_LOADING_MS, () => {
        this.#loadingTimer = null
      })
    }
  }

  get isLoading(): boolean {
    return this.#loadingTimer !== null && !this.#services.catalog.isLoaded
  }

  replace(forEverybody: readonly Acl[], principal: string): readonly Acl[] | null {
    const closing = forEverybody.find(closes)
    if (closing === undefined) return null
    const key = keyOf(closing)
    const queue = this.#queuesByPattern().get(key)
    if (queue === undefined || this.#failedCheckCount >= MAX_FAILED_CHECKS) return null
    this.#checks.schedule(CHECK_MS)
    const user = this.#userStore.userNamed(principal.slice(principal.indexOf(':') + 1))
    if (!user) return []
    const cacheKey = `${key}/${principal}`
    let acls = this.#cache.get(cacheKey)
    if (acls === undefined) {
      const applies = (acl: AclBinding) => acl.principal === principal || acl.permissionType === PERMISSION.deny
      const own = userAcls(this.#services, queue, user).filter((acl) => keyOf(acl) === key && applies(acl))
      acls = own.map((acl) => ({ ...acl, id: closing.id }))
      if (this.#cache.size >= MAX_CACHED) this.#cache.clear()
      this.#cache.set(cacheKey, acls)
    }
    return acls
  }

  stop(): void {
    this.#checks.stop()
    this.#loadingTimer?.cancel()
  }

  #onChange(): void {
    this.#cache.clear()
    this.changeCount++
  }

  /**
   * A failure counts only while the controller responds and names a leader of the catalog. Otherwise stored ACLs could
   * not be revoked either, and clients, which give up after a denial, must outlast such an outage.
   */
  async #check(): Promise<number> {
    const { host, catalog, metadata } = this.#services
    try {
      await catalog.sync(CHECK_MS)
      this.#failedCheckCount = 0
    } catch (error) {
      if (!(error instanceof CatalogUnavailable)) throw error
      const hasController = !this.#checks.isStopped && (await metadata.catchUp(CHECK_MS))
      const hasLeader = (metadata.image.topics.partition(CATALOG_TOPIC, 0)?.leader ?? -1) >= 0
      if (hasController && hasLeader && ++this.#failedCheckCount === MAX_FAILED_CHECKS) {
        this.changeCount++
        const text =
          'queues: those beyond milena.queues.max.acls are denied to Kafka clients until the catalog responds'
        host.logger.warn(text, { problem: error.message })
      }
    }
    return CHECK_MS
  }

  #queuesByPattern(): ReadonlyMap<string, Queue> {
    this.#queues ??= new Map(
      this.#services.catalog
        .list(QUEUES)
        .flatMap(({ value: queue }) => queuePatterns(queue).map((pattern) => [keyOf(pattern), queue] as const)),
    )
    return this.#queues
  }
}
