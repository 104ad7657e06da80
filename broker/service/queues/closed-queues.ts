// Decides on Kafka clients for the queues whose ACLs would exceed milena.queues.max.acls (reconcile/acls.ts). In the
// metadata such a queue is closed to `User:*`. For each user who asks, this node derives from its catalog the ACLs that
// the user would otherwise have, and its authorizer uses those instead.

import type { Timer } from '../../../host/host.ts'
import { type Acl, EVERY_USER, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE } from '../../metadata/acl.ts'
import { isQueueTopic } from '../../metadata/derived-topics.ts'
import type { AclSource } from '../../security/acl/authorizer.ts'
import type { Services } from '../../services.ts'
import { Directory, PROJECTS, USERS } from '../identity/directory.ts'
import { QUEUES, type Queue } from './definition.ts'
import { type Pattern, queuePatterns, userAcls } from './reconcile/acls.ts'

/** Pairs of a pattern and a principal. */
const MAX_CACHED = 20_000
/** After this time a node without the catalog serves clients, and denies them the closed queues. */
const MAX_LOADING_MS = 15_000
const USER_PREFIX = 'User:'

const keyOf = ({ resourceType, resourceName }: Pattern): string => `${resourceType}/${resourceName}`

const closes = ({ patternType, permissionType }: Acl): boolean =>
  patternType === PATTERN_TYPE.prefixed && permissionType === PERMISSION.deny

export class ClosedQueues implements AclSource {
  readonly #services: Pick<Services, 'catalog'>
  readonly #directory: Directory
  /** By the keys of their patterns. null after a change of a queue. */
  #queues: Map<string, Queue> | null = null
  readonly #cache = new Map<string, readonly Acl[]>()
  #loadingTimer: Timer | null = null

  constructor(services: Pick<Services, 'host' | 'catalog' | 'metadata'>) {
    const { host, catalog, metadata } = services
    this.#services = services
    this.#directory = new Directory(catalog)
    catalog.subscribe(QUEUES, () => {
      this.#queues = null
      this.#cache.clear()
    })
    catalog.subscribe(USERS, () => this.#cache.clear())
    catalog.subscribe(PROJECTS, () => this.#cache.clear())
    const closesQueue = (acl: Acl) =>
      closes(acl) && acl.resourceType === RESOURCE_TYPE.topic && isQueueTopic(acl.resourceName)
    if ([...metadata.image.acls.patterns()].some((pattern) => pattern.get(EVERY_USER)?.some(closesQueue))) {
      this.#loadingTimer = host.timers.after(MAX_LOADING_MS, () => this.stop())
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
    if (queue === undefined) return null
    const user = principal.startsWith(USER_PREFIX) && this.#directory.userNamed(principal.slice(USER_PREFIX.length))
    if (!user) return []
    const cacheKey = `${key}/${user.key}`
    let acls = this.#cache.get(cacheKey)
    if (acls === undefined) {
      const own = userAcls(this.#services.catalog, queue, user).filter((acl) => keyOf(acl) === key)
      acls = own.map((acl) => ({ ...acl, id: closing.id }))
      if (this.#cache.size >= MAX_CACHED) this.#cache.clear()
      this.#cache.set(cacheKey, acls)
    }
    return acls
  }

  stop(): void {
    this.#loadingTimer?.cancel()
    this.#loadingTimer = null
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
