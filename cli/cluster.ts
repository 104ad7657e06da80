// `milena cluster`: several `milena serve` processes on this machine, until a signal.
//
// A node that dies is reported and stays down, so that a failover can be watched.

import { controllerListenerOf, defaultControllerLogin, loginPropertyOf } from '../broker/assembly/controller-login.ts'
import { splitList } from '../broker/config/config-row.ts'
import { DEFAULT_NODE_COUNT, replicationDefaults, reservedProperties } from '../broker/config/local-cluster.ts'
import { type Properties, printable } from '../broker/config/properties.ts'
import { DiskError } from '../host/disk.ts'
import { findProgram } from '../host/real/etcd-process.ts'
import { realHost } from '../host/real/host.ts'
import { realRandom } from '../host/real/random.ts'
import { StorageFault } from '../storage/storage-fault.ts'
import { type ClusterCommand, type MetadataKind, UsageError } from './arguments.ts'
import { ClusterDirectory, type StoredKind } from './cluster-directory.ts'
import { addressProperties, checkPorts, freePorts } from './cluster-nodes.ts'
import { describeServices, withDefaultServices } from './cluster-service.ts'
import { describeVoters, firstVoterIds, withVoters } from './cluster-voters.ts'
import { loadConfiguration } from './configuration.ts'
import { shellWord } from './output/escape.ts'
import { hideSecretArguments, splitSecrets } from './secret-arguments.ts'
import { onStopSignals } from './signals.ts'
import { Supervised } from './supervised.ts'
import { version } from './version.ts'

const READY_LINE = /^milena \S+ serves ([^ ,]+) .*, cluster (\S+), ready in /

interface MetadataChoice {
  readonly kind: MetadataKind
  /** To be called once the nodes serve. */
  describe(): string
  /** Resolves to each node's addresses together with the properties that say where the metadata is. */
  prepare(addresses: readonly Properties[]): Promise<Properties[]>
}

const print = (line: string) => process.stdout.write(`${line}\n`)
const printError = (line: string) => process.stderr.write(`${line}\n`)

/** Resolves to the exit code once every process has ended. */
export async function cluster(command: ClusterCommand): Promise<number> {
  hideSecretArguments()
  // The reader of the output, such as tee, may exit on the same Ctrl-C.
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
  const { properties } = loadConfiguration(command.serve, process.env)
  const reserved = reservedProperties(properties)
  if (reserved.length > 0) {
    throw new UsageError(`milena cluster sets ${reserved.join(', ')} for each node: leave it out, or use milena serve`)
  }
  const name = controllerListenerOf(properties)
  if (splitList(properties['listeners'] ?? '').some((url) => url.toUpperCase().startsWith(`${name}:`))) {
    throw new UsageError(`milena cluster adds the listener ${name} to each node: leave it out, or use milena serve`)
  }
  try {
    const directory = new ClusterDirectory(realHost(), command.directory)
    const local = new LocalCluster(command, properties, directory)
    return await local.run().finally(() => directory.release())
  } catch (error) {
    const isCorrectable = error instanceof DiskError || error instanceof StorageFault
    throw isCorrectable ? new UsageError(printable(error.message)) : error
  }
}

class LocalCluster {
  readonly #command: ClusterCommand
  readonly #properties: Properties
  readonly #directory: ClusterDirectory
  readonly #nodes: Supervised[] = []
  #hasVoters = false
  #isStopping = false

  constructor(command: ClusterCommand, properties: Properties, directory: ClusterDirectory) {
    this.#command = command
    this.#properties = properties
    this.#directory = directory
  }

  async run(): Promise<number> {
    const stopAsked = new Promise<null>((resolve) => {
      const quit = (exitCode: number) => {
        for (const node of this.#nodes) node.kill()
        process.exit(exitCode)
      }
      const now = () => performance.now()
      onStopSignals(process, now, () => resolve(null), quit)
    })
    let isClean: boolean
    try {
      const failure = await Promise.race([stopAsked, this.#start().then(() => this.#watch())])
      if (failure !== null) {
        printError(`milena: ${failure}`)
        return 1
      }
    } finally {
      isClean = await this.#stop()
    }
    print('milena has stopped')
    return isClean ? 0 : 1
  }

  async #start(): Promise<void> {
    const recorded = this.#directory.readMetadataKind()
    const nodeCount = this.#nodeCount()
    const given = Array.from({ length: nodeCount }, (_, index) => addressProperties(this.#properties, index))
    const choice = await this.#chooseMetadata(recorded, nodeCount)
    await checkPorts(given)
    const addresses = await withDefaultServices(this.#properties, given)
    if (this.#isStopping) return
    if (recorded === null) this.#directory.writeMetadataKind(choice.kind)
    const roles = await choice.prepare(addresses)
    if (this.#isStopping) return
    const login = roles[0]![loginPropertyOf(this.#properties)]
    if (login !== undefined) this.#directory.writeLogin(login)
    const defaults = Object.entries(replicationDefaults(nodeCount)).filter(([name]) => !(name in this.#properties))
    const settings = roles.map((role, index) => ({
      'node.id': String(index + 1),
      'log.dirs': this.#directory.nodePath(index + 1),
      ...Object.fromEntries(defaults),
      ...role,
    }))
    const starting = Promise.all(settings.map((own, index) => this.#startNode(index + 1, own)))
    if (recorded === 'etcd') await this.#moveFromEtcd(settings[this.#directory.nodeIds[0]! - 1]!, starting)
    const started = await starting
    const nodes = `${started.map(({ address }) => address).join(',')} (${nodeCount} node${nodeCount > 1 ? 's' : ''})`
    const where = `data in ${this.#directory.path}, cluster ${started[0]!.clusterId}`
    print(`metadata: ${choice.describe()}`)
    for (const line of await describeServices(addresses, this.#directory, this.#properties)) print(line)
    if (this.#isStopping) return
    print(`milena ${version()} serves ${nodes}, ${where}, ready in ${Math.round(performance.now())} ms`)
  }

  #nodeCount(): number {
    const { nodeIds, path } = this.#directory
    // A voter counts even if its directory is lost.
    const existing = Math.max(0, ...nodeIds, ...this.#directory.readVoterIds())
    const wanted = this.#command.nodeCount ?? (existing || DEFAULT_NODE_COUNT)
    if (wanted >= existing) return wanted
    const advice = `write --nodes ${existing}, or choose another directory with --data DIR`
    throw new UsageError(`${path} holds a cluster of ${existing} nodes: ${advice}`)
  }

  async #chooseMetadata(stored: StoredKind | null, nodeCount: number): Promise<MetadataChoice> {
    const { path, nodeIds } = this.#directory
    const recorded = stored === 'etcd' ? 'voters' : stored
    const wanted = this.#command.metadata ?? recorded
    if (recorded !== null && wanted !== recorded) {
      throw new UsageError(`${path} was created with --metadata ${stored}: leave --metadata out`)
    }
    const controller = (reason: string): MetadataChoice => ({
      kind: 'controller',
      describe: () => `one controller, in node 1 (${reason}); nothing fails over while node 1 is down`,
      prepare: (addresses) => this.#withController(addresses),
    })
    if (wanted === 'controller') return controller(recorded === null ? 'as asked' : 'as this directory was created')
    const isWindows = process.platform === 'win32'
    const etcd = isWindows ? { problem: 'voters need Unix sockets, which Windows lacks' } : await findProgram()
    if ('problem' in etcd) {
      if (wanted === null) return controller(etcd.problem)
      const need = recorded === null ? '--metadata voters was given' : `${path} needs voters`
      const advice = isWindows ? 'run this in WSL' : 'install it (on Debian, etcd-server), or add it to the PATH'
      throw new UsageError(`${need}, but ${etcd.problem}: ${advice}`)
    }
    this.#hasVoters = true
    const firstIds = stored === 'voters' ? null : firstVoterIds(nodeCount, nodeIds)
    return {
      kind: 'voters',
      describe: () => describeVoters(this.#directory.readVoterIds()),
      prepare: (addresses) => withVoters(this.#properties, addresses, firstIds),
    }
  }

  /** The nodes wait for the metadata. If they start without this, an interrupted run has moved it already. */
  async #moveFromEtcd(node: Properties, starting: Promise<unknown>): Promise<void> {
    const directory = this.#directory
    const settled = new AbortController()
    void Promise.allSettled([starting]).then(() => settled.abort())
    print(`moving the metadata from ${directory.etcdPath} to the voters`)
    const { moveToVoters } = await import('./cluster-from-etcd.ts')
    try {
      await moveToVoters(realHost(), directory, { ...this.#properties, ...node }, settled.signal)
    } catch (error) {
      if (error !== settled.signal.reason) throw error
    }
    await starting
    directory.writeMetadataKind('voters')
    print(`the metadata has moved, and ${directory.etcdPath} can be deleted`)
  }

  async #withController([first, ...others]: readonly Properties[]): Promise<Properties[]> {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`
    const name = controllerListenerOf(this.#properties)
    const login = defaultControllerLogin(this.#properties, realRandom)
    const role = { 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': address }
    return [
      { ...first, ...login, listeners: `${first!['listeners']},${name}://${address}` },
      ...others.map((own) => ({ ...own, ...login, ...role })),
    ]
  }

  /** Resolves when the node serves. */
  #startNode(nodeId: number, own: Properties): Promise<{ address: string; clusterId: string }> {
    const { configFile, properties: given } = this.#command.serve
    const serve = (properties: Properties) => [
      'serve',
      ...(configFile === null ? [] : ['--config', configFile]),
      ...Object.entries(properties).map(([name, value]) => `${name}=${value}`),
    ]
    const label = (line: string) =>
      line.replace(/^(\{(?="))?/, (json) => (json ? `{"node":${nodeId},` : `[node ${nodeId}] `))
    const { shown, env } = splitSecrets({ ...given, ...own })
    return new Promise((resolve, reject) => {
      let isUp = false
      const node = new Supervised(process.execPath, [...process.execArgv, process.argv[1]!, ...serve(shown)], {
        env,
        onErrorOutput: (line) => printError(label(line)),
        onOutput: (line) => {
          const [, address, clusterId] = READY_LINE.exec(line) ?? []
          if (address === undefined || clusterId === undefined) return
          isUp = true
          print(`node ${nodeId}: ${address} (pid ${node.pid})`)
          resolve({ address, clusterId })
        },
      })
      this.#nodes.push(node)
      void node.ended.then((status) => {
        if (!isUp) return reject(new UsageError(`node ${nodeId} did not start (${describe(status)})`))
        if (this.#isStopping) return
        // The user's values may be secrets.
        const masked = Object.fromEntries(Object.keys(given).map((name) => [name, '…']))
        const loginProperty = loginPropertyOf(this.#properties)
        const login = loginProperty in own && {
          [loginProperty]: `"$(cat ${shellWord(this.#directory.loginPath)})"`,
          ...('super.users' in own && { 'super.users': shellWord(own['super.users']!) }),
        }
        const again = serve({ ...masked, ...own, ...login }).join(' ')
        printError(`milena: node ${nodeId} has ended (${describe(status)}); to start it again: milena ${again}`)
      })
    })
  }

  /** Resolves when nothing is left to supervise. */
  async #watch(): Promise<string> {
    await Promise.all(this.#nodes.map(({ ended }) => ended))
    return 'every node has ended'
  }

  /**
   * A single controller stops last, because a node needs it to stop cleanly. With voters the nodes stop together, or
   * the last one would have no quorum. Resolves to whether all have stopped cleanly.
   */
  async #stop(): Promise<boolean> {
    this.#isStopping = true
    let isClean = true
    const stop = async (node: Supervised) => {
      if (!node.isRunning) return
      const status = await node.stop()
      // A node that is still loading its modules has no signal handler yet, and has written nothing.
      if (status === 0 || status === 'SIGTERM') return
      printError(`milena: node ${this.#nodes.indexOf(node) + 1} did not stop cleanly (${describe(status)})`)
      isClean = false
    }
    if (this.#hasVoters) await Promise.all(this.#nodes.map(stop))
    else for (const node of this.#nodes.toReversed()) await stop(node)
    return isClean
  }
}

const describe = (status: number | string): string => (typeof status === 'number' ? `exit code ${status}` : status)
