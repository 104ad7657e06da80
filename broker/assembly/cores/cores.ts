// Core 0 runs the node's further cores (docs/internals/decisions/cores.md). A core that has a directory is always
// started, whatever milena.cores says, so that no data is hidden:
//
//   wanted, new      held while a controller might put two replicas on this node ──▶ started
//   wanted, known    started
//   no longer wanted started as leaving ── the controller empties it ──▶ stopped ──▶ unregistered ──▶ directory removed

import { dirname } from 'node:path'
import { unregisterBroker } from '../../../client/admin/cluster.ts'
import { ClientError } from '../../../client/errors.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import { DiskError } from '../../../host/disk.ts'
import type { Address } from '../../../host/network.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { brokerIdOf } from '../../../protocol/broker-ids.ts'
import { parsePartitionDirectory } from '../../../storage/file-names.ts'
import type { Services } from '../../api/services.ts'
import type { ControlPlane } from '../../controller/backends/control-plane.ts'
import { exists } from '../../controller/backends/marker.ts'
import { partitionsOf } from '../../controller/partitions/partition-change.ts'
import { CoreReports } from '../../metrics/endpoints/core-reports.ts'
import { SPOOL_FILE, Spool } from '../../security/audit/spool.ts'
import { ConfigError } from '../options.ts'
import type { NodeSetup } from '../setup.ts'
import { CoreProcess } from './core-process.ts'
import type { CoreLayout } from './layout.ts'

const POLL_MS = 1000
const START_POLL_MS = 20
/** The back-off makes these last 8 s, in which the cores of a node that was killed release their ports and locks. */
const MAX_START_FAILURES = 6
const REPORT_EVERY_POLLS = 60
const CATCH_UP_MS = 5000

export interface CoresOptions {
  readonly node: NodeSetup
  readonly layout: CoreLayout
  readonly control: ControlPlane
  readonly services: Services
  readonly client: KafkaClient
  /** Where this broker takes requests to the controller. */
  readonly controller: Address
}

export class Cores {
  readonly reports: CoreReports
  readonly #options: CoresOptions
  readonly #processes: readonly CoreProcess[]
  #isStopped = false

  constructor(options: CoresOptions) {
    const { node, layout, services, controller } = options
    this.#options = options
    const voters = services.voters()
    this.#processes = layout.further.map((core) => {
      const properties = layout.propertiesOf(core, services.clusterId, controller, voters)
      return new CoreProcess(node.host, core, layout.directoriesOf(core)[0]!, properties)
    })
    // A leaving core counts only while it has replicas, so that its removal does not make the node unready.
    this.reports = new CoreReports(services, () =>
      this.#processes.filter(
        ({ isStarted, core }) => isStarted && (core < layout.wantedCount || this.#count(core) > 0),
      ),
    )
  }

  /** Resolves when the cores are ready, except those that are held. Rejects with ConfigError if one cannot start. */
  async start(): Promise<void> {
    const { node, layout } = this.#options
    for (const child of this.#processes) {
      if (child.core < layout.wantedCount) void this.#admit(child)
      else if (this.#isRegistered(child.core) || !(await this.#remove(child.core))) void this.#retire(child)
    }
    const awaited = () => this.#processes.find(({ isStarted, isReady }) => isStarted && !isReady)
    const run = async () => {
      while (!this.#isStopped && awaited() !== undefined) {
        const failed = this.#processes.find(({ failureCount }) => failureCount >= MAX_START_FAILURES)
        if (failed !== undefined) throw new ConfigError(`core ${failed.core} cannot start: ${failed.problem}`)
        await sleep(node.host.timers, START_POLL_MS)
      }
    }
    await node.startup.wait('the other cores', () => awaited()?.problem ?? null, run())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#processes.map((child) => child.stop()))
  }

  async #admit(child: CoreProcess): Promise<void> {
    const { node, layout, control } = this.#options
    const { core } = child
    const isKnown = this.#isRegistered(core) || layout.directoriesOf(core).some((path) => exists(node.host.disk, path))
    const reason = "Kafka's controllers would put several replicas of a partition on this node"
    for (let polls = 0; !isKnown && control.channel.isKafka === true; polls++) {
      node.host.failures?.repeated(`starting core ${core}`, reason, POLL_MS)
      if (polls === 0) node.host.logger.warn('a new core is not started', { core, reason })
      if (!(await this.#pause())) return
    }
    child.start()
  }

  async #retire(child: CoreProcess): Promise<void> {
    const { logger } = this.#options.node.host
    const { core } = child
    do {
      child.start()
      // The second look gives the core the time to delete its last replica.
      for (let polls = 0, emptyPolls = 0; emptyPolls < 2; polls++) {
        const replicas = this.#count(core)
        if (polls % REPORT_EVERY_POLLS === 0) {
          const fields = { core, brokerId: this.#idOf(core), replicas }
          logger.warn('a core beyond milena.cores runs until its replicas have moved to the others', fields)
        }
        if (!(await this.#pause())) return
        emptyPolls = child.isReady && replicas === 0 ? emptyPolls + 1 : 0
      }
      await child.stop()
      while (!(await this.#unregister(core))) if (!(await this.#pause())) return
      if (this.#isStopped) return
      // A user may have given it a replica since. No assignment can name it any more.
    } while (this.#count(core) > 0)
    if (await this.#remove(core)) return
    const paths = this.#options.layout.directoriesOf(core).join()
    logger.warn('the directory of a former core is kept, because it has stray logs or unsent audit records', { paths })
  }

  /** Resolves to true once this broker's image is current, and lacks the core. */
  async #unregister(core: number): Promise<boolean> {
    const { node, control, client } = this.#options
    try {
      if (this.#isStopped) return false
      if (this.#isRegistered(core)) await unregisterBroker(client, this.#idOf(core))
    } catch (error) {
      if (!(error instanceof ClientError)) throw error
      node.host.failures?.repeated(`unregistering core ${core}`, error, CATCH_UP_MS)
      node.host.logger.warn('a former core cannot be unregistered; retrying', { core, error: error.message })
    }
    return (await control.metadata.catchUp(CATCH_UP_MS)) && !this.#isRegistered(core)
  }

  /** Removes the directories of a core that does not run, unless they hold anything of value. */
  async #remove(core: number): Promise<boolean> {
    const { node, layout } = this.#options
    const { disk, logger } = node.host
    const paths = layout.directoriesOf(core).filter((path) => exists(disk, path))
    try {
      if (this.#count(core) > 0) return false
      for (const { path, setAside } of this.#options.services.replicas.directories) {
        for (const own of layout.directoriesOf(core, [path])) if (paths.includes(own)) setAside.takeOver(own)
      }
      for (const path of paths) if (await this.#hasRecords(path)) return false
      for (const path of paths) {
        disk.removeDirectory(path)
        if (disk.list(dirname(path)).length === 0) disk.removeDirectory(dirname(path))
      }
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      logger.error('the directory of a former core cannot be removed', { core, error: error.message })
      return false
    }
    logger.info('a core has been removed', { core })
    return true
  }

  async #hasRecords(path: string): Promise<boolean> {
    const { host } = this.#options.node
    const kinds = host.disk
      .list(path)
      .map(({ name, isDirectory }) => isDirectory && parsePartitionDirectory(name)?.kind)
    if (kinds.includes('partition') || kinds.includes('stray')) return true
    if (!host.disk.exists(`${path}/${SPOOL_FILE}`)) return false
    const spool = new Spool(host, `${path}/${SPOOL_FILE}`)
    await spool.close()
    return spool.pendingSize > 0
  }

  /** Resolves to false if the node is stopping. */
  async #pause(): Promise<boolean> {
    await sleep(this.#options.node.host.timers, POLL_MS)
    return !this.#isStopped
  }

  #idOf(core: number): number {
    return brokerIdOf(this.#options.node.nodeId, core)
  }

  #isRegistered(core: number): boolean {
    return this.#options.control.metadata.image.brokers.has(this.#idOf(core))
  }

  /** The replicas that are assigned to the core. */
  #count(core: number): number {
    const id = this.#idOf(core)
    let count = 0
    for (const { partition } of partitionsOf(this.#options.control.metadata.image)) {
      if (partition.replicas.includes(id)) count++
    }
    return count
  }
}
