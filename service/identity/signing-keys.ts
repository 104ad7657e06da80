// The keys that sign tokens and the handles of messages. One signs. Those that it has replaced still verify until the
// last token that they can have signed has expired, unless a rotation ends them at once.

import { hkdfSync } from 'node:crypto'
import type { ServicePort } from '../../broker/api/service-port.ts'
import { readSecret, storeSecret } from '../../broker/api/service-port.ts'
import { ABSENT, type Change, catalogKind, put } from '../../broker/coordinator/catalog/entries.ts'

/** The key that signs, and a marker for each reset of the administrator. */
export const SETUP = catalogKind<string>('service-setup')
export const SIGNING_KEY = 'signing-key'
const CONTEXT = `${SETUP.name}/${SIGNING_KEY}`
/** A token that does not verify costs one MAC for each key. */
export const MAX_PREVIOUS_KEYS = 16

interface StoredKey {
  /** As stored-secrets.ts encodes it. */
  readonly secret: string
  readonly untilMs: number
}

const PREVIOUS = catalogKind<{ readonly format: 1; readonly keys: readonly StoredKey[] }>('previous-signing-keys')

export interface AcceptedKey {
  readonly key: Uint8Array
  readonly untilMs: number
}

/** As the catalog holds it. Rejects with KeyUnavailable. */
export const newSigningKey = (services: ServicePort): Promise<string> =>
  storeSecret(services, Buffer.from(services.host.random.fill(new Uint8Array(32))).toString('hex'), CONTEXT)

type KeyFor = (purpose: string) => Uint8Array

export class SigningKeys {
  readonly #services: ServicePort
  /** By the stored secret. */
  readonly #opened = new Map<string, KeyFor>()
  /** Lags behind the catalog only until the next `open`. */
  #signing: KeyFor | null = null

  constructor(services: ServicePort) {
    this.#services = services
  }

  /** Whether `open` has read the keys that this node's view has now. */
  get isOpen(): boolean {
    const current = this.#services.catalog.get(SETUP, SIGNING_KEY)
    return current === undefined || this.#opened.get(current.value) === this.#signing
  }

  /** Rejects with KeyUnavailable. */
  async open(): Promise<void> {
    // A rehearsal has the live cluster's keys, and may have passwords that have been changed since.
    const salt = this.#services.config.get('milena.remote.read.only') ? 'rehearsal' : ''
    const missing = () => this.#stored().find(({ secret }) => !this.#opened.has(secret))?.secret
    for (let secret = missing(); secret !== undefined; secret = missing()) {
      const root = Buffer.from(await readSecret(this.#services, secret, CONTEXT), 'hex')
      if (!this.#opened.has(secret)) this.#opened.set(secret, keysFrom(root, salt))
    }
    const secrets = this.#stored().map(({ secret }) => secret)
    for (const secret of this.#opened.keys()) if (!secrets.includes(secret)) this.#opened.delete(secret)
    this.#signing = this.#opened.get(secrets[0] ?? '') ?? null
  }

  readonly signing = (purpose: string): Uint8Array => {
    if (this.#signing === null) throw new Error(`assertion: the key for ${purpose} is used before the setup`)
    return this.#signing(purpose)
  }

  /** Newest first. It follows the view, so a key that has been ended is gone before its successor is open. */
  readonly accepted = (purpose: string): AcceptedKey[] => {
    const keys: AcceptedKey[] = []
    for (const { secret, untilMs } of this.#stored()) {
      const key = this.#opened.get(secret)?.(purpose)
      if (key !== undefined) keys.push({ key, untilMs })
    }
    return keys
  }

  /** The keys that still verify after a rotation at this moment, if that does not end them. */
  kept(): StoredKey[] {
    const { host, config } = this.#services
    const untilMs = host.clock.now() + config.get('milena.service.token.lifetime.ms')
    return this.#stored().map((key) => (key.untilMs === Infinity ? { ...key, untilMs } : key))
  }

  /** `secret` is from `newSigningKey`. */
  rotation(secret: string, keys: readonly StoredKey[]): Change[] {
    const revisionIn = (kind: typeof SETUP | typeof PREVIOUS) =>
      this.#services.catalog.get<unknown>(kind, SIGNING_KEY)?.revision ?? ABSENT
    return [
      put(SETUP, SIGNING_KEY, secret, revisionIn(SETUP)),
      put(PREVIOUS, SIGNING_KEY, { format: 1, keys }, revisionIn(PREVIOUS)),
    ]
  }

  #stored(): StoredKey[] {
    const { catalog, host } = this.#services
    const secret = catalog.get(SETUP, SIGNING_KEY)?.value
    if (secret === undefined) return []
    const previous = catalog.get(PREVIOUS, SIGNING_KEY)?.value.keys ?? []
    return [{ secret, untilMs: Infinity }, ...previous.filter(({ untilMs }) => untilMs > host.clock.now())]
  }
}

function keysFrom(root: Uint8Array, salt: string): KeyFor {
  const keys = new Map<string, Uint8Array>()
  return (purpose) => {
    const key = keys.get(purpose) ?? new Uint8Array(hkdfSync('sha256', root, salt, purpose, 32))
    keys.set(purpose, key)
    return key
  }
}
