// Derives the properties of each core's broker from those of the node. Writes nothing.

import type { Host, Random } from '../../../host/host.ts'
import { type Address, formatAddress } from '../../../host/network.ts'
import { brokerIdOf, MAX_NODE_ID } from '../../../protocol/broker-ids.ts'
import { BrokerConfig } from '../../config/broker-config.ts'
import { CORES_DIRECTORY, coreCount, MAX_CORES } from '../../config/cores.ts'
import { logDirPaths } from '../../config/log-dir-path.ts'
import type { Properties } from '../../config/properties.ts'
import { exists } from '../../controller/backends/marker.ts'
import { type ListenerSetup, readListeners } from '../../network/listener-setup.ts'
import type { ListenerAddress, PlannedListener } from '../../network/listeners.ts'
import { requestMemory } from '../../network/server-limits.ts'
import { ConfigError } from '../options.ts'

const MAX_PORT = 65_535
const KEY_SIZE = 16
const MEBIBYTE = 1024 * 1024
/** The memory limits that the cores share, each with the least that one core gets unless the node has less. */
const BUDGETS = {
  'queued.max.request.bytes': 8 * MEBIBYTE,
  'milena.queued.max.response.bytes': 8 * MEBIBYTE,
  'log.cleaner.dedupe.buffer.size': 2 * MEBIBYTE,
  'milena.queues.max.deduplication.ids': 100,
} as const
const WEB_LISTENERS = ['milena.http.listeners', 'milena.service.listeners', 'milena.registry.listeners']
/** Only core 0 acts on these. */
const OF_FIRST_CORE = [
  ...WEB_LISTENERS,
  'broker.id',
  'log.dir',
  'metadata.log.dir',
  'milena.auto.format.enable',
  'milena.cores',
  'milena.instances.dir',
  'milena.joins.voters',
  'milena.known.dirs.file',
  'milena.remote.restore',
  'milena.resources.file',
  'milena.service.admin.password',
]

const OF_WEB_LISTENER = /^listener\.name\.(service|registry)\./

export class CoreLayout {
  readonly wantedCount: number
  /** The cores beside core 0 that are wanted or have a directory, in ascending order. */
  readonly further: readonly number[]
  /** The properties of core 0. */
  readonly first: Properties
  readonly #config: BrokerConfig
  readonly #listeners: ListenerSetup
  /** Core 0 is the controller or a voter, and the further cores are only brokers. */
  readonly #hasOwnController: boolean

  /** Throws ConfigError and ListenerError. */
  constructor({ disk, random, countCpus = () => 1, startBroker }: Host, properties: Properties) {
    const config = new BrokerConfig(properties)
    this.#config = config
    this.#listeners = readListeners(config, config.role.isBrokerOnly)
    this.#hasOwnController = config.role.home === 'own log' || config.role.isVoter
    this.wantedCount = coreCount(config.get('milena.cores'), countCpus)
    this.further = Array.from({ length: MAX_CORES - 1 }, (_, index) => index + 1).filter(
      (core) => core < this.wantedCount || this.directoriesOf(core).some((path) => exists(disk, path)),
    )
    this.first = this.further.length === 0 ? properties : { ...properties, ...this.#shared(random) }
    if (this.further.length === 0) return
    if (startBroker === undefined) throw new ConfigError('milena.cores needs data on a disk: set log.dirs')
    if (config.nodeId > MAX_NODE_ID) throw new ConfigError(`with several cores, node.id is at most ${MAX_NODE_ID}`)
    this.#checkPorts()
  }

  directoriesOf(core: number, logDirs = this.#config.get('log.dirs')): string[] {
    return logDirPaths(logDirs).map((path) => `${path}/${CORES_DIRECTORY}/${core}`)
  }

  /**
   * `controller` is where core 0 takes requests to the controller, if it is the controller for good or runs among
   * voters. `voters` are those of a dynamic quorum, which the settings may no longer name.
   */
  propertiesOf(core: number, clusterId: string, controller: Address, voters: readonly Address[] = []): Properties {
    const config = this.#config
    const dropped = config.role.home === 'own log' ? [...OF_FIRST_CORE, 'controller.quorum.voters'] : OF_FIRST_CORE
    const isKept = (name: string) => !dropped.includes(name) && !OF_WEB_LISTENER.test(name)
    const planned = this.#listenersOf(core)
    const text = (all: readonly ListenerAddress[]) => all.map((one) => `${one.name}://${formatAddress(one)}`).join()
    const [toController] = this.#listeners.controllers
    const cordoned = config.get('cordoned.log.dirs') ?? []
    return {
      ...Object.fromEntries(Object.entries(this.first).filter(([name]) => isKept(name))),
      'node.id': String(brokerIdOf(config.nodeId, core)),
      'milena.core.role': core < this.wantedCount ? 'staying' : 'leaving',
      'milena.cluster.id': clusterId,
      'log.dirs': this.directoriesOf(core).join(),
      ...(cordoned.length > 0 && {
        'cordoned.log.dirs': cordoned.includes('*') ? '*' : this.directoriesOf(core, cordoned).join(),
      }),
      listeners: text(planned.map(({ listen }) => listen)),
      'advertised.listeners': text(planned.flatMap(({ advertise }) => advertise ?? [])),
      // The defaults of these depend on how a broker is started.
      ...(config.get('remote.log.storage.system.enable') && { 'remote.log.storage.system.enable': 'true' }),
      'milena.audit.enable': String(config.get('milena.audit.enable')),
      'group.initial.rebalance.delay.ms': String(config.get('group.initial.rebalance.delay.ms')),
      'milena.log.format': 'json',
      ...(this.#hasOwnController && {
        'process.roles': 'broker',
        'controller.quorum.bootstrap.servers': config.role.isOnEtcd ? '' : formatAddress(controller),
        ...(toController && { 'controller.listener.names': toController.listen.name }),
      }),
      ...(voters.length > 0 && {
        'controller.quorum.bootstrap.servers': this.#hasOwnController ? '' : voters.map(formatAddress).join(),
        'controller.quorum.voters': this.#hasOwnController ? `${config.nodeId}@${formatAddress(controller)}` : '',
      }),
    }
  }

  #shared(random: Random): Properties {
    const config = this.#config
    const shares = Object.entries(BUDGETS).map(([name, least]) => {
      const whole = name === 'queued.max.request.bytes' ? requestMemory(config) : Number(config.text(name))
      return [name, String(Math.max(Math.min(whole, least), Math.floor(whole / (this.further.length + 1))))]
    })
    const sharesListener = this.#hasOwnController && this.#listeners.controllers.length === 0
    const key = sharesListener && {
      'milena.core.listener.key': Buffer.from(random.fill(new Uint8Array(KEY_SIZE))).toString('hex'),
    }
    return { ...Object.fromEntries(shares), ...key }
  }

  /** With etcd, every core may become the controller, and so has its listeners too. Port 0 stays 0. */
  #listenersOf(core: number): PlannedListener[] {
    const { clients, controllers } = this.#listeners
    const offset = core * this.#config.get('milena.cores.port.step')
    const shift = (address: ListenerAddress) => ({ ...address, port: address.port && address.port + offset })
    const planned = this.#hasOwnController && core > 0 ? clients : [...clients, ...controllers]
    return planned.map((one) => ({
      ...one,
      listen: shift(one.listen),
      advertise: one.advertise && shift(one.advertise),
    }))
  }

  #checkPorts(): void {
    const advice = 'change the ports, or milena.cores.port.step'
    const owners = new Map<number, { readonly core: number; readonly name: string }>()
    for (const name of WEB_LISTENERS) {
      for (const [, port] of (this.#config.text(name) ?? '').matchAll(/:(\d+)\/?\s*(?:,|$)/g)) {
        owners.set(Number(port), { core: 0, name })
      }
    }
    for (const core of [0, ...this.further]) {
      for (const { listen, advertise } of this.#listenersOf(core)) {
        const { name, port } = listen
        const highest = Math.max(port, advertise?.port ?? 0)
        if (highest > MAX_PORT) throw new ConfigError(`core ${core} would need port ${highest} for ${name}: ${advice}`)
        const owner = port === 0 ? undefined : owners.get(port)
        if (owner !== undefined && owner.core !== core) {
          const both = `${name} of core ${core} and ${owner.name} of core ${owner.core}`
          throw new ConfigError(`${both} would both use port ${port}: ${advice}`)
        }
        owners.set(port, { core, name })
      }
    }
  }
}
