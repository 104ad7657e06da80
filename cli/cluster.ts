// `milena cluster`: several `milena serve` processes on this machine, until a signal.
//
// A node that dies is reported and stays down, so that a failover can be watched.

import { controllerListenerOf, defaultControllerLogin, loginPropertyOf } from '../broker/assembly/controller-login.ts'
import { DEFAULT_NODE_COUNT, replicationDefaults, reservedProperties } from '../broker/config/local-cluster.ts'
import { type Properties, printable } from '../broker/config/properties.ts'
import { DiskError } from '../host/disk.ts'
import { findOnPath, findProgram } from '../host/real/etcd-process.ts'
import { realHost } from '../host/real/host.ts'
import { realRandom } from '../host/real/random.ts'
import { type ClusterCommand, type MetadataKind, UsageError } from './arguments.ts'
import { ClusterDirectory } from './cluster-directory.ts'
import { addressProperties, checkPorts, freePorts } from './cluster-nodes.ts'
import { describeServices, freeServices } from './cluster-service.ts'
import { obstacleToVoters, VOTER_COUNT, withVoters } from './cluster-voters.ts'
import { isUnconfigured, loadConfiguration } from './configuration.ts'
import { LocalEtcd } from './local-etcd.ts'
import { shellWord } from './output/escape.ts'
import { hideSecretArguments, splitSecrets } from './secret-arguments.ts'
import { onStopSignals } from './signals.ts'
import { Supervised } from './supervised.ts'
import { version } from './version.ts'

const READY_LINE = /^milena \S+ serves ([^ ,]+) .*, cluster (\S+), ready in /

interface MetadataChoice {
  readonly kind: MetadataKind
  readonly description: string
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
  const configuration = loadConfiguration(command.serve, process.env)
  const { properties } = configuration
  const reserved = reservedProperties(properties)
  if (reserved.length > 0) {
    throw new UsageError(`milena cluster sets ${reserved.join(', ')} for each node: leave it out, or use milena serve`)
  }
  try {
    const directory = new ClusterDirectory(realHost(), command.directory)
    const local = new LocalCluster(command, properties, directory, isUnconfigured(command.serve, configuration))
    return await local.run().finally(() => directory.release())
  } catch (error) {
    throw error instanceof DiskError ? new UsageError(printable(error.message)) : error
  }
}

class LocalCluster {
  readonly #command: ClusterCommand
  readonly #properties: Properties
  readonly #directory: ClusterDirectory
  /** As for a single node, the console and the registry are on by default only if nothing at all is configured. */
  readonly #isUnconfigured: boolean
  readonly #nodes: Supervised[] = []
  #etcd: LocalEtcd | null = null
  #hasVoters = false
  #isStopping = false

  constructor(command: ClusterCommand, properties: Properties, directory: ClusterDirectory, isUnconfigured: boolean) {
    this.#command = command
    this.#properties = properties
    this.#directory = directory
    this.#isUnconfigured = isUnconfigured
  }

  async run(): Promise<number> {
    const stopAsked = new Promise<null>((resolve) => {
      const quit = (exitCode: number) => {
        for (const child of [...this.#nodes, this.#etcd?.process]) child?.kill()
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
    const nodeCount = this.#nodeCount(recorded)
    const listeners = { ...this.#properties, ...(this.#isUnconfigured && (await freeServices(nodeCount))) }
    const addresses = Array.from({ length: nodeCount }, (_, index) => addressProperties(listeners, index))
    const choice = await this.#chooseMetadata(recorded, nodeCount)
    await checkPorts(addresses)
    if (this.#isStopping) return
    if (recorded === null) this.#directory.writeMetadataKind(choice.kind)
    const roles = await choice.prepare(addresses)
    if (this.#isStopping) return
    const login = roles[0]![loginPropertyOf(this.#properties)]
    if (login !== undefined) this.#directory.writeLogin(login)
    const defaults = Object.entries(replicationDefaults(nodeCount)).filter(([name]) => !(name in this.#properties))
    const started = await Promise.all(
      roles.map((role, index) => this.#startNode(index + 1, { ...Object.fromEntries(defaults), ...role })),
    )
    const nodes = `${started.map(({ address }) => address).join(',')} (${nodeCount} node${nodeCount > 1 ? 's' : ''})`
    const where = `data in ${this.#directory.path}, cluster ${started[0]!.clusterId}`
    const etcd = this.#etcd === null ? '' : ` at ${this.#etcd.url} (pid ${this.#etcd.process.pid})`
    print(`metadata: ${choice.description}${etcd}`)
    for (const line of await describeServices(addresses, this.#directory, this.#isUnconfigured)) print(line)
    if (this.#isStopping) return
    print(`milena ${version()} serves ${nodes}, ${where}, ready in ${Math.round(performance.now())} ms`)
  }

  #nodeCount(recorded: MetadataKind | null): number {
    const { nodeCount, path } = this.#directory
    const existing = Math.max(nodeCount, recorded === 'voters' ? VOTER_COUNT : 0)
    const wanted = this.#command.nodeCount ?? (existing || DEFAULT_NODE_COUNT)
    if (wanted >= existing) return wanted
    const advice = `write --nodes ${existing}, or choose another directory with --data DIR`
    throw new UsageError(`${path} holds a cluster of ${existing} nodes: ${advice}`)
  }

  async #chooseMetadata(recorded: MetadataKind | null, nodeCount: number): Promise<MetadataChoice> {
    const { path } = this.#directory
    const wanted = this.#command.metadata ?? recorded
    if (recorded !== null && wanted !== recorded) {
      throw new UsageError(`${path} was created with --metadata ${recorded}: leave --metadata out`)
    }
    const controller = (reason: string): MetadataChoice => {
      const description = `one controller, in node 1 (${reason}); nothing fails over while node 1 is down`
      return { kind: 'controller', description, prepare: (addresses) => this.#withController(addresses) }
    }
    if (wanted === 'controller') return controller(recorded === null ? 'as asked' : 'as this directory was created')
    // etcd cannot skip a minor version, so data that the etcd on the PATH has written stays with that one.
    const etcd = await (recorded === 'etcd' && this.#directory.predatesBundledEtcd() ? findOnPath() : findProgram())
    const place = wanted === 'voters' ? 'with voters' : 'in etcd'
    const need = recorded === null ? `--metadata ${wanted} was given` : `${path} keeps its metadata ${place}`
    if ('problem' in etcd) {
      if (wanted === null) return controller(etcd.problem)
      throw new UsageError(`${need}, but ${etcd.problem}: install it (on Debian, etcd-server), or add it to the PATH`)
    }
    const obstacle = obstacleToVoters(this.#properties, nodeCount)
    if (wanted === 'voters' && obstacle !== null) throw new UsageError(`${need}, but ${obstacle}`)
    if (wanted === 'etcd' || obstacle !== null) {
      const description = `etcd ${etcd.version}`
      return { kind: 'etcd', description, prepare: (addresses) => this.#startEtcd(etcd.path, addresses) }
    }
    const description = `nodes 1 to ${VOTER_COUNT} are the voters`
    return { kind: 'voters', description, prepare: (addresses) => this.#withVoters(addresses) }
  }

  #withVoters(addresses: readonly Properties[]): Promise<Properties[]> {
    this.#hasVoters = true
    return withVoters(this.#properties, addresses)
  }

  async #startEtcd(program: string, addresses: readonly Properties[]): Promise<Properties[]> {
    const etcd = await LocalEtcd.spawn(this.#directory.etcdPath, program)
    this.#etcd = etcd
    if (this.#isStopping) await etcd.process.stop()
    await etcd.ready()
    return addresses.map((own) => ({ ...own, 'milena.etcd.endpoints': etcd.url }))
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
  #startNode(nodeId: number, role: Properties): Promise<{ address: string; clusterId: string }> {
    const { configFile, properties: given } = this.#command.serve
    const own = { 'node.id': String(nodeId), 'log.dirs': this.#directory.nodePath(nodeId), ...role }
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
        const login = loginProperty in role && {
          [loginProperty]: `"$(cat ${shellWord(this.#directory.loginPath)})"`,
          ...('super.users' in role && { 'super.users': shellWord(role['super.users']!) }),
        }
        const again = serve({ ...masked, ...own, ...login }).join(' ')
        printError(`milena: node ${nodeId} has ended (${describe(status)}); to start it again: milena ${again}`)
      })
    })
  }

  /** Resolves when nothing is left to supervise. */
  async #watch(): Promise<string> {
    const etcd = this.#etcd
    void etcd?.process.ended.then((status) => {
      if (this.#isStopping) return
      const effect = 'nothing fails over and no topic can change until milena cluster is restarted'
      printError(`milena: etcd has ended (${describe(status)}); ${effect}${etcd.log}`)
    })
    await Promise.all(this.#nodes.map(({ ended }) => ended))
    return 'every node has ended'
  }

  /**
   * Whatever keeps the metadata stops last, because a node needs the controller to stop cleanly. The voters stop
   * together, or the last one would have no quorum. Resolves to whether all have stopped cleanly.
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
    const voterCount = this.#hasVoters ? VOTER_COUNT : 0
    for (const node of this.#nodes.slice(voterCount).reverse()) await stop(node)
    await Promise.all(this.#nodes.slice(0, voterCount).map(stop))
    await this.#etcd?.process.stop()
    return isClean
  }
}

const describe = (status: number | string): string => (typeof status === 'number' ? `exit code ${status}` : status)
