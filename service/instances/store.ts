// Reads and changes the definitions of instances at any node.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { ABSENT, type Change, catalogKind, put } from '../../broker/coordinator/catalog/entries.ts'
import type { Address } from '../../host/network.ts'
import { within } from '../../host/scheduling/sleep.ts'
import { changeCatalog } from '../catalog-changes.ts'
import { projectDeleted, unavailable } from '../errors.ts'
import { PROJECTS } from '../identity/user-store.ts'
import {
  allBrokersOf,
  BROKER_REPORTS,
  type BrokerReport,
  CLIENT_PORTS,
  INSTANCES,
  type Instance,
  type InstanceBroker,
  type LeavingBroker,
  leavingOf,
  RESTORING_FORMAT,
  reportKey,
} from './definition.ts'
import { unknownInstance } from './errors.ts'

/** A conflict means that another write has succeeded, so this many attempts outlast any burst within the quotas. */
const CONFLICTS = { maxAttempts: 1000, problem: 'too many instances are being changed at once' }
/** Every write of a definition rewrites this one entry, so that decisions on names, ports and quotas are serialized. */
const LAST_WRITTEN = catalogKind<string>('instance-last-written')
/** Ten times the default range, and about 20 KB. */
const MAX_REMEMBERED_PORTS = 4000

export interface BrokerView extends InstanceBroker {
  /** undefined until the node has reported. It may be from an earlier process of the node. */
  readonly report: BrokerReport | undefined
  /** `unreachable`: the node is fenced, or no longer in the cluster. */
  readonly state: BrokerReport['state'] | 'unreachable'
}

export class InstanceStore {
  readonly #services: ServicePort

  constructor(services: ServicePort) {
    this.#services = services
  }

  /** From this node's view, of any project. */
  get(id: string): Instance | undefined {
    const instance = this.#services.catalog.get(INSTANCES, id)?.value
    return instance?.state === 'deleted' ? undefined : instance
  }

  /** The current definition. An instance of another project counts as unknown. */
  async require(projectId: string, id: string): Promise<Instance> {
    await this.#services.catalog.sync()
    const instance = this.get(id)
    if (instance?.projectId !== projectId) throw unknownInstance(id)
    return readable(instance)
  }

  /** With those that are deleted but still have a directory on some node. */
  all(): Instance[] {
    return this.#services.catalog.list(INSTANCES).map(({ value }) => value)
  }

  /** Oldest first. */
  ofProject(projectId: string): Instance[] {
    const instances = this.all().filter((one) => one.projectId === projectId && one.state !== 'deleted')
    return instances.sort((a, b) => a.createdAtMs - b.createdAtMs || (a.name < b.name ? -1 : 1))
  }

  brokersOf({ id, brokers }: Instance): BrokerView[] {
    return this.#views(id, brokers)
  }

  leavingBrokersOf(instance: Instance): (BrokerView & LeavingBroker)[] {
    return this.#views(instance.id, leavingOf(instance))
  }

  /** With the leaving ones. */
  allBrokersOf(instance: Instance): (BrokerView & Partial<LeavingBroker>)[] {
    return [...this.brokersOf(instance), ...this.leavingBrokersOf(instance)]
  }

  #views<Broker extends InstanceBroker>(id: string, brokers: readonly Broker[]): (BrokerView & Broker)[] {
    const { catalog, metadata } = this.#services
    return brokers.map((broker) => {
      const report = catalog.get(BROKER_REPORTS, reportKey(id, broker.id))?.value
      const node = metadata.image.brokers.get(broker.nodeId)
      if (report?.state === 'removed') return { ...broker, report, state: 'removed' }
      if (node === undefined || node.fenced) return { ...broker, report, state: 'unreachable' }
      return { ...broker, report, state: report?.incarnationId === node.incarnationId ? report.state : 'starting' }
    })
  }

  /** Where clients reach the brokers that have ever served. */
  addressesOf(instance: Instance): (Address & { readonly id: number })[] {
    // A creation that fails removes the directories, so no client may be sent to a broker before it has succeeded.
    if (instance.state === 'creating' || instance.state === 'failed') return []
    return this.brokersOf(instance).flatMap(({ id, port, report }) =>
      report?.hasServed ? { id, host: report.host, port } : [],
    )
  }

  /** `define` sees all earlier writes of definitions, and runs again after a conflict. */
  async create(projectId: string, define: () => Instance): Promise<Instance> {
    const { catalog } = this.#services
    await catalog.sync()
    const plan = () => {
      const project = catalog.get(PROJECTS, projectId)
      if (project === undefined) throw projectDeleted()
      const instance = define()
      // Rewriting the project serializes this with its deletion.
      const ofProject = put(PROJECTS, projectId, project.value, project.revision)
      return { instance, changes: [ofProject, ...this.#changes(instance, ABSENT)] }
    }
    return (await changeCatalog(catalog, plan, CONFLICTS)).instance
  }

  /** `change` gets the current definition, and runs again after a conflict. null: no change. */
  async update(id: string, change: (current: Instance) => Instance | null): Promise<Instance> {
    const { catalog } = this.#services
    await catalog.sync()
    const plan = () => {
      const entry = catalog.get(INSTANCES, id)
      if (entry === undefined || entry.value.state === 'deleted') throw unknownInstance(id)
      const changed = change(readable(entry.value))
      return { instance: changed ?? entry.value, changes: changed && this.#changes(changed, entry.revision) }
    }
    return (await changeCatalog(catalog, plan, CONFLICTS)).instance
  }

  /** Resolves to false if the definition, or its absence, has not passed `test` within the time limit. */
  when(id: string, test: (instance: Instance | undefined) => boolean, timeoutMs: number): Promise<boolean> {
    const { catalog, host } = this.#services
    if (test(this.get(id))) return Promise.resolve(true)
    const passed = Promise.withResolvers<boolean>()
    const unsubscribe = catalog.subscribe(INSTANCES, () => {
      if (test(this.get(id))) passed.resolve(true)
    })
    return within(host.timers, timeoutMs, passed.promise, false).finally(unsubscribe)
  }

  #changes(instance: Instance, revision: number): Change[] {
    const last = this.#services.catalog.get(LAST_WRITTEN, 'id')?.revision ?? ABSENT
    // A deletion is a write too, so the ports are in the order in which they were given up.
    const known = this.#services.catalog.get(CLIENT_PORTS, 'all')
    const own = new Set(allBrokersOf(instance).map(({ port }) => port))
    const ports = [...(known?.value ?? []).filter((port) => !own.has(port)), ...own].slice(-MAX_REMEMBERED_PORTS)
    return [
      put(INSTANCES, instance.id, instance, revision),
      put(LAST_WRITTEN, 'id', instance.id, last),
      put(CLIENT_PORTS, 'all', ports, known?.revision ?? ABSENT),
    ]
  }
}

function readable(instance: Instance): Instance {
  if (instance.format <= RESTORING_FORMAT) return instance
  throw unavailable(`The instance ${instance.id} was defined by a later release; upgrade this node.`)
}
