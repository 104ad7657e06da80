// The schema registry of a node. Its code is loaded, and its topic is read, by the first call.

import type { LocalClient, SchemaSource, ServicePort } from '../../broker/api/service-port.ts'
import { SchemaWorker } from '../../client/registry/schema-worker.ts'
import type { Registry, RegistryCaller } from './registry.ts'
import type { RegistryStore } from './store.ts'
import type { SchemaChecks } from './validation/batch-check.ts'

export type RegistryOf = (caller: RegistryCaller) => Registry

export class RegistryOnDemand implements SchemaSource {
  checks: SchemaChecks | null = null
  /** Does the node's work on schemas, also on those of an external registry. Only `checks` has others. */
  readonly worker: SchemaWorker
  readonly #services: ServicePort
  readonly #client: LocalClient
  #loaded: RegistryOf | null = null
  #store: RegistryStore | null = null
  #isClosed = false

  constructor(services: ServicePort, client: LocalClient) {
    this.#services = services
    this.#client = client
    this.worker = new SchemaWorker(services.host)
  }

  async as(caller: RegistryCaller): Promise<Registry> {
    return (this.#loaded ?? (await this.load()))(caller)
  }

  async load(): Promise<RegistryOf> {
    const { Registry, createParts } = await import('./registry.ts')
    if (this.#loaded !== null) return this.#loaded
    const parts = createParts(this.#services, this.#client, this.worker)
    this.#store = parts.store
    if (this.#isClosed) parts.store.close()
    this.#loaded = (caller) => new Registry(parts, caller)
    return this.#loaded
  }

  async loadChecks(): Promise<SchemaChecks> {
    const [{ SchemaChecks }] = await Promise.all([import('./validation/batch-check.ts'), this.load()])
    this.checks ??= new SchemaChecks(this.#services.host, this.#store!)
    return this.checks
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#store?.close()
    await Promise.all([this.worker.close(), this.checks?.contents.close()])
  }
}
