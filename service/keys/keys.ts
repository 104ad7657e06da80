// The keys of projects (docs/guides/data-protection.md). Each is 32 random bytes in the catalog, sealed by the
// cluster's master key if there is one. They wrap the master keys of encrypted instances, and clients' own data keys.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { isSealed, readSecret, storeSecret } from '../../broker/api/service-port.ts'
import { ABSENT, type Change, catalogKind, type Entry, put } from '../../broker/coordinator/catalog/entries.ts'
import { decrypt, encrypt, KEY_SIZE } from '../../host/aes-gcm.ts'
import type { ProjectCaller } from '../caller.ts'
import { changeCatalog } from '../catalog-changes.ts'
import { projectDeleted, ResourceError } from '../errors.ts'
import { PROJECTS } from '../identity/user-store.ts'
import { newUuid } from '../uuid.ts'

export interface Key {
  readonly format: 1
  readonly id: string
  readonly alias: string
  readonly description: string
  /** As `storeSecret` returns it. */
  readonly material: string
  readonly isEnabled: boolean
  readonly createdAtMs: number
  /** null: no deletion is scheduled. */
  readonly deleteAtMs: number | null
  /** A label that clients read back; without it, the service's region. */
  readonly realm?: string
  readonly tags?: readonly { readonly key: string; readonly value: string }[]
}

/** By `PROJECT-ID/KEY-ID`. */
export const KEYS = catalogKind<Key>('kms-key')
/** No client can choose this alias. */
export const DEFAULT_ALIAS = 'dms/default'
export const MAX_KEYS_PER_PROJECT = 100

export class KeyError extends ResourceError<
  'unknown-key' | 'disabled' | 'pending-deletion' | 'default-key' | 'alias-exists' | 'too-many-keys' | 'cipher-text'
> {}

const nameOf = (projectId: string, id: string): string => `${projectId}/${id}`

export class Keys {
  /** Each returns what depends on a key, such as `instance orders`, or null. A key in use is never deleted. */
  readonly deletionGuards: ((projectId: string, keyId: string) => string | null)[] = []
  readonly #services: ServicePort

  constructor(services: ServicePort) {
    this.#services = services
  }

  /** Oldest first. */
  list(projectId: string): Key[] {
    const keys = this.#services.catalog.list(KEYS, `${projectId}/`).map(({ value }) => value)
    return keys.sort((a, b) => a.createdAtMs - b.createdAtMs || (a.id < b.id ? -1 : 1))
  }

  /** Throws KeyError. */
  get(projectId: string, id: string): Key {
    return this.#entry(projectId, id).value
  }

  /** Throws KeyError unless the key exists and is enabled. */
  require(projectId: string, id: string): Key {
    const key = this.get(projectId, id)
    checkNotPendingDeletion(key)
    if (!key.isEnabled) throw new KeyError('disabled', `The key ${id} is disabled.`)
    return key
  }

  async create(caller: ProjectCaller, alias: string, description: string, realm = ''): Promise<Key> {
    const projectId = caller.project.id
    const key = { ...(await this.#generate(projectId, alias, description)), ...(realm !== '' && { realm }) }
    await this.#change(() => {
      caller.confirm()
      const others = this.list(projectId).filter((other) => other.alias !== DEFAULT_ALIAS)
      if (others.length >= MAX_KEYS_PER_PROJECT) {
        throw new KeyError('too-many-keys', `A project may have ${MAX_KEYS_PER_PROJECT} keys.`)
      }
      return this.#write(projectId, key, ABSENT)
    })
    return key
  }

  /** Creates the key at its first use. */
  async defaultKey(projectId: string): Promise<Key> {
    const find = () => this.list(projectId).find(({ alias }) => alias === DEFAULT_ALIAS)
    if (find() === undefined) {
      const key = await this.#generate(projectId, DEFAULT_ALIAS, 'Encrypts instances that name no key')
      await this.#change(() => (find() === undefined ? this.#write(projectId, key, ABSENT) : []))
    }
    return find()!
  }

  /** `change` runs again after a conflicting write. */
  async update(caller: ProjectCaller, id: string, change: (key: Key) => Key): Promise<Key> {
    const projectId = caller.project.id
    await this.#change(() => {
      caller.confirm()
      const { value, revision } = this.#entry(projectId, id)
      if (value.alias === DEFAULT_ALIAS) throw new KeyError('default-key', 'The default key cannot be changed.')
      return this.#write(projectId, change(value), revision)
    })
    return this.get(projectId, id)
  }

  userOf(projectId: string, id: string): string | undefined {
    return this.deletionGuards.flatMap((guard) => guard(projectId, id) ?? [])[0]
  }

  /** `context` is authenticated. Resolves to base64. Rejects with KeyError or KeyUnavailable. */
  async encrypt(projectId: string, id: string, clear: Uint8Array, context = ''): Promise<string> {
    return encrypt(await this.#material(projectId, id), clear, context, this.#services.host.random)
  }

  /** Rejects with KeyError or KeyUnavailable. */
  async decrypt(projectId: string, id: string, text: string, context = ''): Promise<Buffer> {
    const clear = decrypt(await this.#material(projectId, id), text, context)
    if (clear !== null) return clear
    throw new KeyError('cipher-text', 'The cipher text was changed, or made with another key or context.')
  }

  async #change(plan: () => readonly Change[]): Promise<void> {
    await this.#services.catalog.sync()
    await changeCatalog(this.#services.catalog, () => ({ changes: plan() }))
  }

  #entry(projectId: string, id: string): Entry<Key> {
    const entry = this.#services.catalog.get(KEYS, nameOf(projectId, id))
    if (entry === undefined) throw new KeyError('unknown-key', 'The key does not exist.')
    return entry
  }

  async #material(projectId: string, id: string): Promise<Buffer> {
    const { material } = this.require(projectId, id)
    return Buffer.from(await readSecret(this.#services, material, `${KEYS.name}/${nameOf(projectId, id)}`), 'base64')
  }

  async #generate(projectId: string, alias: string, description: string): Promise<Key> {
    const { random, clock, logger } = this.#services.host
    const id = newUuid(random)
    const secret = Buffer.from(random.fill(new Uint8Array(KEY_SIZE))).toString('base64')
    const material = await storeSecret(this.#services, secret, `${KEYS.name}/${nameOf(projectId, id)}`)
    if (!isSealed(material)) {
      logger.warn('a new key is stored unencrypted in the catalog; set milena.encryption.key.file', { key: id })
    }
    return { format: 1, id, alias, description, material, isEnabled: true, createdAtMs: clock.now(), deleteAtMs: null }
  }

  #write(projectId: string, key: Key, revision: number): Change[] {
    const project = this.#services.catalog.get(PROJECTS, projectId)
    if (project === undefined) throw projectDeleted()
    const namesake = this.list(projectId).find(({ id, alias }) => alias === key.alias && id !== key.id)
    if (namesake !== undefined) throw aliasTaken(namesake)
    // Rewriting the project serializes this with changes of its other keys, and with its deletion.
    return [
      put(PROJECTS, projectId, project.value, project.revision),
      put(KEYS, nameOf(projectId, key.id), key, revision),
    ]
  }
}

function aliasTaken({ id, alias, deleteAtMs }: Key): KeyError {
  const advice = `: ${id}, which is scheduled for deletion. Cancel that to use it again, or choose another alias`
  return new KeyError('alias-exists', `A key with the alias ${alias} exists already${deleteAtMs ? advice : ''}.`)
}

export function checkNotPendingDeletion({ id, deleteAtMs }: Key): void {
  if (deleteAtMs !== null) throw new KeyError('pending-deletion', `The key ${id} is scheduled for deletion.`)
}
