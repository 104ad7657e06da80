// `milena cluster`: several `milena serve` processes on this machine, and their etcd, until a signal.
//
// A node that dies is reported and stays down, so that a failover can be watched.

import { DEFAULT_NODE_COUNT, replicationDefaults, reservedProperties } from '../broker/config/local-cluster.ts'
import { type Properties, printable } from '../broker/config/properties.ts'
import { DiskError } from '../host/disk.ts'
import { realHost } from '../host/real/host.ts'
import { type ClusterCommand, UsageError } from './arguments.ts'
import { ClusterDirectory } from './cluster-directory.ts'
import { addressProperties, checkPorts, freePorts } from './cluster-nodes.ts'
import { loadConfiguration } from './configuration.ts'
import { findEtcd, LocalEtcd } from './local-etcd.ts'
import { hideSecretArguments, splitSecrets } from './secret-arguments.ts'
import { onStopSignals } from './signals.ts'
import { Supervised } from './supervised.ts'
import { version } from './version.ts'

const READY_LINE = /^milena \S+ serves ([^ ,]+) .*, cluster (\S+), ready in /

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
  try {
    const directory = new ClusterDirectory(realHost(), command.directory)
    return await new LocalCluster(command, properties, directory).run().finally(() => directory.release())
  } catch (error) {
    throw error instanceof DiskError ? new UsageError(printable(error.message)) : error
  }
}

class LocalCluster {
  readonly #command: ClusterCommand
  readonly #properties: Properties
  readonly #directory: ClusterDirectory
  readonly #nodes: Supervised[] = []
  #etcd: LocalEtcd | null = null
  #isStopping = false

  constructor(command: ClusterCommand, properties: Properties, directory: ClusterDirectory) {
    this.#command = command
    this.#properties = properties
    this.#directory = directory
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
    const nodeCount = this.#nodeCount()
    const addresses = Array.from({ length: nodeCount }, (_, index) => addressProperties(this.#properties, index))
    const choice = this.#chooseMetadata()
    await checkPorts(addresses)
    this.#directory.writeMetadataKind(choice.kind)
    const roles = choice.kind === 'etcd' ? await this.#startEtcd(addresses) : await this.#withController(addresses)
    if (this.#isStopping) return
    const defaults = Object.entries(replicationDefaults(nodeCount)).filter(([name]) => !(name in this.#properties))
    const started = await Promise.all(
      roles.map((role, index) => this.#startNode(index + 1, { ...Object.fromEntries(defaults), ...role })),
    )
    const nodes = `${started.map(({ address }) => address).join(',')} (${nodeCount} node${nodeCount > 1 ? 's' : ''})`
    const where = `data in ${this.#directory.path}, cluster ${started[0]!.clusterId}`
    const etcd = this.#etcd === null ? '' : ` at ${this.#etcd.url} (pid ${this.#etcd.process.pid})`
    print(`metadata: ${choice.description}${etcd}`)
    print(`milena ${version()} serves ${nodes}, ${where}, ready in ${Math.round(performance.now())} ms`)
  }

  #nodeCount(): number {
    const { nodeCount: existing, path } = this.#directory
    const wanted = this.#command.nodeCount ?? (existing || DEFAULT_NODE_COUNT)
    if (wanted >= existing) return wanted
    const advice = `write --nodes ${existing}, or choose another directory with --data DIR`
    throw new UsageError(`${path} holds a cluster of ${existing} nodes: ${advice}`)
  }

  #chooseMetadata() {
    const { path } = this.#directory
    const recorded = this.#directory.readMetadataKind()
    const wanted = this.#command.metadata ?? recorded
    if (recorded !== null && wanted !== recorded) {
      throw new UsageError(`${path} was created with --metadata ${recorded}: leave --metadata out`)
    }
    const controller = (reason: string) => {
      const description = `one controller, in node 1 (${reason}); nothing fails over while node 1 is down`
      return { kind: 'controller', description } as const
    }
    if (wanted === 'controller') return controller(recorded === null ? 'as asked' : 'as this directory was created')
    const etcd = findEtcd()
    if ('version' in etcd) return { kind: 'etcd', description: `etcd ${etcd.version}` } as const
    if (wanted === null) return controller(etcd.problem)
    const need = recorded === null ? '--metadata etcd was given' : `${path} keeps its metadata in etcd`
    throw new UsageError(`${need}, but ${etcd.problem}: install it (on Debian, etcd-server), or add it to the PATH`)
  }

  async #startEtcd(addresses: readonly Properties[]): Promise<Properties[]> {
    const etcd = await LocalEtcd.spawn(this.#directory.etcdPath)
    this.#etcd = etcd
    if (this.#isStopping) await etcd.process.stop()
    await etcd.ready()
    return addresses.map((own) => ({ ...own, 'milena.etcd.endpoints': etcd.url }))
  }

  async #withController([first, ...others]: readonly Properties[]): Promise<Properties[]> {
    const address = `127.0.0.1:${(await freePorts(1))[0]}`
    const [name] = (this.#properties['controller.listener.names'] ?? 'CONTROLLER').split(',')
    const role = { 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': address }
    return [
      { ...first, listeners: `${first!['listeners']},${name}://${address}` },
      ...others.map((own) => ({ ...own, ...role })),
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
        const again = serve({ ...masked, ...own }).join(' ')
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

  /** Node 1 and etcd stop last, because a node needs the controller to stop cleanly. Resolves to whether all did. */
  async #stop(): Promise<boolean> {
    this.#isStopping = true
    let isClean = true
    for (const [index, node] of [...this.#nodes.entries()].reverse()) {
      if (!node.isRunning) continue
      const status = await node.stop()
      // A node that is still loading its modules has no signal handler yet, and has written nothing.
      if (status === 0 || status === 'SIGTERM') continue
      printError(`milena: node ${index + 1} did not stop cleanly (${describe(status)})`)
      isClean = false
    }
    await this.#etcd?.process.stop()
    return isClean
  }
}

const describe = (status: number | string): string => (typeof status === 'number' ? `exit code ${status}` : status)
