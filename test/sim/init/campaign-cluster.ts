// The cluster of a campaign. Most seeds give it the properties of `milena init`, with TLS, logins, ACLs, the audit log
// and the service; the campaign's own properties override those. The other seeds keep the defaults.

import type { Broker } from '../../../broker/assembly/broker.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import type { Host } from '../../../host/host.ts'
import { NetworkError } from '../../../host/network.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import type { Backend } from '../../harness/cluster.ts'
import '../../service/preload.ts'
import { FaultyCluster } from '../faulty-cluster.ts'
import { StoppedDisk } from '../stopped-disk.ts'
import { AccessAudit } from './access-audit.ts'
import { withLogin } from './logins.ts'
import { controllerProperties, initProperties, keyFiles, PORTS, voterProperties } from './settings.ts'
import { ADMIN, APPLICATION, createUsers } from './users.ts'

/** The names for `--only`. */
export const SET_UPS = { init: null, defaults: null }

/** Four of five seeds. The campaigns make other choices by a seed's remainders of two and three. */
export function usesInit(seed: number, only: readonly string[]): boolean {
  return only.includes('init') || (!only.includes('defaults') && seed % 5 !== 0)
}

type Properties = ReturnType<FaultyCluster['propertiesOf']>

export class CampaignCluster extends FaultyCluster {
  readonly isInit: boolean
  readonly #own: Properties
  readonly #hosts: { readonly admin: Host; readonly application: Host }
  readonly #withKeys = new Set<number>()
  #access: AccessAudit | null = null
  #hasUsers = false

  constructor(
    properties: Properties,
    seed: number,
    { isInit = false, ...backend }: Backend & { isInit?: boolean } = {},
  ) {
    super(properties, seed, backend)
    this.isInit = isInit
    this.#own = properties
    const { host } = this.simulation.node('client')
    // Kafka's clients give up after a refused login.
    const fail = (error: Error) => this.watch(Promise.reject(error))
    // While the metadata is lost, a node may found a new cluster, which has only the administrator.
    const mayLackUser = () => this.#access === null || this.refusals !== null
    const onRefused = (error: Error) => (mayLackUser() ? this.note(error.message) : fail(error))
    this.#hosts = isInit
      ? { admin: withLogin(host, ADMIN, fail), application: withLogin(host, APPLICATION, onRefused) }
      : { admin: host, application: host }
  }

  override get clientHost(): Host {
    return this.#hosts.admin
  }

  override get applicationHost(): Host {
    return this.#hosts.application
  }

  override get peerPort(): number {
    return this.isInit ? PORTS.nodes : super.peerPort
  }

  override propertiesOf(id: number): Properties {
    const defaults = super.propertiesOf(id)
    if (!this.isInit) return defaults
    const init = initProperties(id, this.machine(id))
    const voters = this.firstVoterIds.map((one) => this.machine(one))
    const controller =
      this.voters === null
        ? this.hasOneController && controllerProperties(init, this.machine(1), id === 1)
        : voterProperties(id, this.machine(id), voters)
    return { ...defaults, ...init, ...controller, ...this.#own }
  }

  /** The operator accepts each replaced disk, as the node's refusal advises. */
  override async launch(id: number, properties: Properties = {}, signal?: AbortSignal): Promise<Broker> {
    if (!this.isInit) return await super.launch(id, properties, signal)
    this.#installKeys(id)
    this.#access?.onStart(id)
    try {
      return await super.launch(id, properties, signal)
    } catch (error) {
      if (!(error instanceof StorageFault && error.message.includes('If the disk was replaced'))) throw error
      this.note(`the operator accepts the disks of node ${id}`)
      new StoppedDisk(this.node(id)).remove(String(this.propertiesOf(id)['milena.known.dirs.file']))
      return await super.launch(id, properties, signal)
    }
  }

  /** The first start also creates the users. */
  override async startAll(ids?: readonly number[]): Promise<void> {
    await super.startAll(ids)
    if (!this.isInit || this.#hasUsers) return
    this.#hasUsers = true
    const admin = new WireClient(this.clientHost, { bootstrap: this.bootstrap })
    await this.runUntilSettled(createUsers(admin))
    admin.close()
    for (const id of this.nodeIds) await this.runUntilSettled(this.#awaitUser(id))
    this.#access = new AccessAudit(this, new SeededRandom(this.simulation.seed).fork())
  }

  override onFault(): void {
    super.onFault()
    this.#access?.onFault()
  }

  /** To be called at the end of a run. Returns counts for its report. */
  checkAccess(): Record<string, number> {
    this.#access?.checkDisks()
    return { init: Number(this.isInit), refusedStrangers: this.#access?.refusalCount ?? 0 }
  }

  #installKeys(id: number): void {
    if (this.#withKeys.has(id)) return
    this.#withKeys.add(id)
    const disk = new StoppedDisk(this.node(id), this.node(id).host.disk)
    for (const [path, text] of Object.entries(keyFiles(id, this.machine(id)))) disk.write(path, text)
    this.node(id).host.disk.syncDirectory('/')
  }

  async #awaitUser(id: number): Promise<void> {
    for (;;) {
      try {
        return (await this.applicationHost.network.connect({ host: this.machine(id), port: PORTS.clients })).destroy()
      } catch (error) {
        if (!(error instanceof NetworkError)) throw error
      }
    }
  }
}
