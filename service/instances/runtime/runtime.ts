// Keeps four workers for each instance of the catalog: one for this node's broker of it, and three that advance its
// state, move its brokers and watch its backup while this node leads the catalog.

import { RESOURCE } from '../../../broker/metadata/image.ts'
import { AUTHORITIES, Authority } from '../authority.ts'
import { InstanceClients } from '../clients.ts'
import { BROKER_REPORTS, INSTANCES, RESTORING_FORMAT } from '../definition.ts'
import { missingProtection } from '../protection.ts'
import { InstanceStore } from '../store.ts'
import { BackupWatch } from './backup-watch.ts'
import type { InstanceNode } from './node.ts'
import { Progress } from './progress.ts'
import { Relocation } from './relocation.ts'
import { Supervisor } from './supervisor.ts'

interface Workers {
  readonly supervisor: Supervisor
  readonly progress: Progress
  readonly relocation: Relocation
  readonly backup: BackupWatch
}

export class InstanceRuntime {
  readonly #node: InstanceNode
  readonly #store: InstanceStore
  readonly #authority: Authority
  readonly #clients: InstanceClients
  /** By instance id. */
  readonly #workers = new Map<string, Workers>()
  readonly #stopping = new Set<Promise<void>>()
  #isStopped = false

  constructor(node: InstanceNode) {
    const { services } = node
    const { catalog, metadata } = services
    this.#node = node
    this.#store = new InstanceStore(services)
    this.#authority = new Authority(services)
    this.#clients = new InstanceClients(services, this.#store, this.#authority)
    const backups = services.tiering?.backups
    if (backups)
      backups.takeInstancePoints = () => Promise.all([...this.#workers.values()].map((one) => one.backup.take()))
    catalog.subscribe(INSTANCES, (id) => this.#wake(id))
    catalog.subscribe(BROKER_REPORTS, (key) => this.#wake(key.slice(0, key.indexOf('/'))))
    catalog.subscribe(AUTHORITIES, () => this.#wakeAll())
    catalog.onStatusChange(() => this.#wakeAll())
    metadata.subscribe((_image, { changedBrokers, changedConfigs }) => {
      // The controller records in a node's configs that it is drained.
      const isOfNode = [...changedConfigs].some(({ type }) => type === RESOURCE.broker)
      if (changedBrokers.size > 0 || isOfNode) this.#wakeAll()
    })
    services.problems.ofService.unprotectedInstances = () =>
      this.#store.all().flatMap(({ id, name, protocol }) => {
        const missing = missingProtection(services, protocol)
        return missing === null ? [] : { id, detail: `${name} has no ${missing}` }
      })
    this.#wakeAll()
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    for (const id of [...this.#workers.keys()]) this.#forget(id)
    this.#clients.close()
    await Promise.all(this.#stopping)
  }

  #wakeAll(): void {
    for (const { id } of this.#store.all()) this.#wake(id)
  }

  #wake(id: string): void {
    const { catalog, host } = this.#node.services
    const instance = catalog.get(INSTANCES, id)?.value
    if (this.#isStopped) return
    if (instance === undefined || instance.format > RESTORING_FORMAT) {
      if (instance !== undefined) host.logger.warn('instances: one is of a later release; upgrade', { instance: id })
      // The directory stays: a catalog that has lost an entry must not cost the data.
      this.#forget(id)
      return
    }
    const workers = this.#workers.get(id) ?? {
      supervisor: new Supervisor(this.#node, this.#store, this.#authority, this.#clients, id),
      progress: new Progress(this.#node, this.#store, this.#clients, id),
      relocation: new Relocation(this.#node, this.#store, this.#clients, id),
      backup: new BackupWatch(this.#node, this.#store, this.#clients, id),
    }
    this.#workers.set(id, workers)
    workers.supervisor.worker.wake()
    workers.progress.worker.wake()
    workers.relocation.worker.wake()
    workers.backup.worker.wake()
  }

  #forget(id: string): void {
    const workers = this.#workers.get(id)
    if (workers === undefined) return
    this.#workers.delete(id)
    workers.progress.worker.stop()
    workers.relocation.worker.stop()
    workers.backup.worker.stop()
    const stopping = workers.supervisor.stop().finally(() => this.#stopping.delete(stopping))
    this.#stopping.add(stopping)
  }
}
