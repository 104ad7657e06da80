// Users, projects and access keys as the catalog holds them, and look-ups in this node's view of it.

import type { Catalog } from '../../broker/api/service-port.ts'
import { catalogKind, type Entry } from '../../broker/coordinator/catalog/entries.ts'
import type { Random } from '../../host/host.ts'
import { type Groups, NO_GROUPS, UNKNOWN_GROUPS } from '../../protocol/acl.ts'
import { ROLES, type Role } from '../caller.ts'

/** The only domain. */
export const DOMAIN = { id: 'default', name: 'default' } as const

export interface User {
  readonly name: string
  readonly description: string
  readonly isEnabled: boolean
  /** null: the user has access keys only. */
  readonly passwordHash: string | null
  /** Tokens carry this number, so raising it ends them all. */
  readonly tokenEpoch: number
  /** The expiry time of each token that was revoked, by its id. */
  readonly revokedTokens: Readonly<Record<string, number>>
  readonly defaultProjectId: string | null
  /** `target` is a project's id, or the domain's for a role in every project. */
  readonly grants: readonly { readonly target: string; readonly role: Role }[]
  /** Whether the Kafka login of this name is the same user (principals.ts). Absent until somebody has decided. */
  readonly isLinked?: boolean
  /** Set for a user of the identity provider, who has no password and no access keys. The grants end at `untilMs`. */
  readonly provider?: {
    readonly issuer: string
    readonly subject: string
    readonly untilMs: number
    /** Those of the latest login. Absent if an earlier release has served that login. */
    readonly groups?: Groups
  }
}

export const MAX_USERS = 10_000

export const NEW_USER: Omit<User, 'name'> = {
  description: '',
  isEnabled: true,
  passwordHash: null,
  tokenEpoch: 0,
  revokedTokens: {},
  defaultProjectId: null,
  grants: [],
}

export interface Project {
  readonly name: string
  readonly description: string
  readonly isEnabled: boolean
}

export interface AccessKey {
  readonly userId: string
  /** As stored-secrets.ts encodes it. */
  readonly secret: string
  readonly description: string
  readonly isActive: boolean
  readonly createdAtMs: number
}

/** Users and projects are keyed by their ids, which are 32 hexadecimal digits. */
export const USERS = catalogKind<User>('user')
export const PROJECTS = catalogKind<Project>('project')
export const ACCESS_KEYS = catalogKind<AccessKey>('access-key')
/** From a name to its id. A conditional write of this entry keeps names unique. */
export const PROJECT_NAMES = catalogKind<string>('project-name')
export const USER_NAMES = catalogKind<string>('user-name')

export const newId = (random: Random): string => Buffer.from(random.fill(new Uint8Array(16))).toString('hex')

/** A local user is in no group. */
export const groupsOf = ({ provider }: User): Groups =>
  provider === undefined ? NO_GROUPS : (provider.groups ?? UNKNOWN_GROUPS)

/** The highest role in a project; for null, the highest on the domain. */
export function roleOf({ grants }: User, projectId: string | null): Role | null {
  let highest = -1
  for (const { target, role } of grants) {
    if (target === DOMAIN.id || target === projectId) highest = Math.max(highest, ROLES.indexOf(role))
  }
  return ROLES[highest] ?? null
}

export class UserStore {
  /** Each returns why a project cannot be deleted, such as the queues that it still has, or null. */
  readonly projectDeletionGuards: ((projectId: string) => string | null)[] = []
  readonly #catalog: Catalog

  constructor(catalog: Catalog) {
    this.#catalog = catalog
  }

  user(id: string): Entry<User> | undefined {
    return this.#catalog.get(USERS, id)
  }

  userNamed(name: string): Entry<User> | undefined {
    const id = this.#catalog.get(USER_NAMES, name)?.value
    return id === undefined ? undefined : this.user(id)
  }

  project(id: string): Entry<Project> | undefined {
    return this.#catalog.get(PROJECTS, id)
  }

  projectNamed(name: string): Entry<Project> | undefined {
    const id = this.#catalog.get(PROJECT_NAMES, name)?.value
    return id === undefined ? undefined : this.project(id)
  }

  accessKeysOf(userId: string): Entry<AccessKey>[] {
    return this.#catalog.list(ACCESS_KEYS).filter(({ value }) => value.userId === userId)
  }
}
