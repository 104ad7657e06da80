// The identity state of a node: it completes the setup, and keeps its view of the users current enough to trust.

import type { IdentityProvider, ServicePort } from '../../broker/api/service-port.ts'
import { CatalogUnavailable, type Change } from '../../broker/coordinator/catalog/entries.ts'
import { DiskError } from '../../host/disk.ts'
import { Backoff } from '../../host/scheduling/backoff.ts'
import { sleep, within } from '../../host/scheduling/sleep.ts'
import { KeyUnavailable } from '../../storage/log-cipher.ts'
import { changeCatalog } from '../catalog-changes.ts'
import { unavailable } from '../errors.ts'
import { Passwords } from './passwords.ts'
import { Setup } from './setup.ts'
import { SigningKeys } from './signing-keys.ts'
import { UserStore } from './user-store.ts'

const RETRY = { firstMs: 100, maxMs: 5_000 }
const SETUP_WAIT_MS = 10_000
/** The view follows the catalog by itself. A sync only proves that it does, and starts at this age of the last. */
const SYNC_AFTER_MS = 5_000
/** A node that is cut off cannot learn of revocations, so it stops accepting credentials at this age. */
const MAX_VIEW_AGE_MS = 30_000

export class Identity {
  readonly services: ServicePort
  readonly userStore: UserStore
  readonly passwords: Passwords
  readonly keys: SigningKeys
  /** For single sign-on; null without it. */
  readonly provider: IdentityProvider | null
  /** Resolves when the setup has been attempted once, successfully or not. */
  readonly attempted: Promise<void>
  readonly #setup: Setup
  readonly #setupEnded: Promise<void>
  #isSetUp = false
  #syncedAtMs = Number.NEGATIVE_INFINITY
  #runningSync: Promise<unknown> | null = null
  #nextSync: Promise<void> | null = null
  #isClosed = false

  constructor(services: ServicePort, logDir: string, provider: IdentityProvider | null) {
    this.services = services
    this.provider = provider
    this.userStore = new UserStore(services.catalog)
    this.passwords = new Passwords(services.host, services.config.get('milena.service.password.cost'))
    const attempted = Promise.withResolvers<void>()
    this.attempted = attempted.promise
    this.keys = new SigningKeys(services)
    this.#setup = new Setup(services, this.userStore, this.passwords, logDir)
    this.#setupEnded = this.#runSetup(attempted.resolve)
  }

  /** See `Setup.generatedPassword`. Throws DiskError. */
  generatedPassword(): string | null {
    return this.#setup.generatedPassword()
  }

  /** Resolves when credentials can be checked. Rejects with CommonError, CatalogUnavailable or KeyUnavailable. */
  async ready(): Promise<void> {
    const { clock, timers } = this.services.host
    if (!this.#isSetUp) await within(timers, SETUP_WAIT_MS, this.#setupEnded, undefined)
    if (!this.#isSetUp) throw unavailable('The service is not set up yet. The command "milena problems" says why.')
    const ageMs = clock.monotonic() - this.#syncedAtMs
    if (ageMs > MAX_VIEW_AGE_MS) await this.sync()
    else if (ageMs > SYNC_AFTER_MS && this.#runningSync === null) this.#startSync()
    if (!this.keys.isOpen) await this.keys.open()
  }

  /** Resolves when the view holds every earlier write. Concurrent calls share one read of the catalog. */
  sync(): Promise<void> {
    if (this.#runningSync === null) return this.#startSync()
    this.#nextSync ??= this.#runningSync.then(() => {
      this.#nextSync = null
      return this.#startSync()
    })
    return this.#nextSync
  }

  /** Writes the changes that `plan` derives from a current view, and plans again after a conflicting write. */
  async change(plan: () => readonly Change[]): Promise<void> {
    await this.sync()
    await changeCatalog(this.services.catalog, () => ({ changes: plan() }))
  }

  close(): void {
    this.#isClosed = true
  }

  /** Nobody has to await the result: a failure leaves the view to age, which `ready` reports. */
  #startSync(): Promise<void> {
    const startMs = this.services.host.clock.monotonic()
    const sync = this.services.catalog.sync().then(async () => {
      this.#syncedAtMs = Math.max(this.#syncedAtMs, startMs)
      if (!this.keys.isOpen) await this.keys.open()
    })
    this.#runningSync = Promise.allSettled([sync]).then(() => {
      this.#runningSync = null
    })
    return sync
  }

  async #runSetup(onAttempted: () => void): Promise<void> {
    const { logger, timers, failures } = this.services.host
    let problem = ''
    for (const backoff = new Backoff(RETRY); !this.#isClosed;) {
      try {
        await this.#setup.run()
        await this.keys.open()
        this.#isSetUp = true
        return
      } catch (error) {
        failures?.repeated('setting up the REST service', error, RETRY.maxMs)
        const isKnown =
          error instanceof CatalogUnavailable || error instanceof KeyUnavailable || error instanceof DiskError
        if (!isKnown) logger.error('the setup of the REST service failed', { error })
        else if (error.message !== problem && !this.#isClosed) {
          problem = error.message
          logger.warn('the REST service is not ready yet', { reason: problem })
        }
      } finally {
        onAttempted()
      }
      await sleep(timers, backoff.next())
    }
  }
}
