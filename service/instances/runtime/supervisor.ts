// Keeps this node's broker of one instance as the definition says: started, restarted after a crash, a hang or in its
// turn, or removed with its directory. It reports the broker's state in the catalog.

import { isEnding } from '../../../broker/api/service-port.ts'
import { ANY_REVISION, CatalogUnavailable, check, put } from '../../../broker/coordinator/catalog/entries.ts'
import { describeCluster } from '../../../client/admin/cluster.ts'
import { type BrokerProcess, HEARTBEAT_INTERVAL_MS, heapFullReason } from '../../../host/broker-process.ts'
import { NetworkError } from '../../../host/network.ts'
import { Backoff } from '../../../host/scheduling/backoff.ts'
import { every } from '../../../host/scheduling/every.ts'
import type { Task } from '../../../host/scheduling/task.ts'
import type { Authority } from '../authority.ts'
import type { InstanceClients } from '../clients.ts'
import {
  allBrokersOf,
  BROKER_REPORTS,
  type BrokerReport,
  INSTANCES,
  type Instance,
  type InstanceBroker,
  reportKey,
} from '../definition.ts'
import { heapSizeWithin, memoryAfter, wrapperOf } from '../limits.ts'
import { currentEtcdName, freePorts } from '../placement.ts'
import type { BrokerView, InstanceStore } from '../store.ts'
import { InstanceDirectory } from './directory.ts'
import type { InstanceNode } from './node.ts'
import { failCreation } from './progress.ts'
import { type BrokerHosts, brokerHosts, brokerProperties, tlsProperties } from './properties.ts'
import { CATCH_UP_POLL_MS, RestartOrder } from './restart-order.ts'
import { type Finding, Vitals } from './vitals.ts'
import { instanceWorker } from './worker.ts'

/** A broker that has run for the maximum starts again from the first delay. */
const RESTART = { firstMs: 100, maxMs: 30_000 }
/** A rotation's overlap is longer than a timer can wait, and the clock may be corrected during it. */
const MAX_ROTATION_WAIT_MS = 3_600_000
/** A broker that has served for this long has loaded its stored state. */
const MAX_LOAD_MS = 300_000
const LOCK_POLL_MS = 100
/** The broker of an earlier process of the node ends within 30 s, unless it is stopped. */
const MAX_LOCK_POLLS = 400
/** A port may be taken between its check and its use, so one failure does not fail a creation. */
const MAX_CREATION_ATTEMPTS = 3

interface Child {
  readonly handle: BrokerProcess
  readonly hosts: BrokerHosts
  readonly startedAtMs: number
  /** Those that the process has been given. */
  properties: Readonly<Record<string, string>>
  isReady: boolean
  isStopping: boolean
  /** What is wrong with the process while it exists. */
  finding: Finding | null
}

export class Supervisor {
  readonly worker: Task
  readonly #node: InstanceNode
  readonly #store: InstanceStore
  readonly #authority: Authority
  readonly #clients: InstanceClients
  readonly #id: string
  readonly #directory: InstanceDirectory
  readonly #restartOrder: RestartOrder
  /** Ports on which other programs listen. */
  readonly #takenPorts = new Set<number>()
  #child: Child | null = null
  /** The generation of the latest start attempt. */
  #generation = 0
  #hasCaughtUp = false
  #hasServed = false
  /** Identifies the last restore for which this node has stopped the instance's former broker. */
  #placedAtMs: number | undefined
  /** Why the broker has last failed; null once it serves again. */
  #problem: string | null = null
  /** The latest start attempt has found the broker's directory missing, or its disk failing. */
  #hasLostDisk = false
  readonly #backoff = new Backoff(RESTART)
  /** The processes in a row that have run out of memory before, or soon after, they began to serve. */
  #shortageCount = 0
  #lockPollCount = 0
  #retryAtMs = 0
  #isStopped = false

  constructor(node: InstanceNode, store: InstanceStore, authority: Authority, clients: InstanceClients, id: string) {
    this.#node = node
    this.#store = store
    this.#authority = authority
    this.#clients = clients
    this.#id = id
    this.#directory = new InstanceDirectory(node, id)
    this.#restartOrder = new RestartOrder(node.services.host, clients)
    this.worker = instanceWorker(node.services.host, id, () => this.#step())
  }

  async stop(): Promise<void> {
    this.#isStopped = true
    this.worker.stop()
    await this.#end('stop')
  }

  /** The definition and this node's broker in it, as they are at the call. */
  #current() {
    const { catalog, nodeId } = this.#node.services
    const entry = catalog.get(INSTANCES, this.#id)
    const broker = entry && this.#store.allBrokersOf(entry.value).find((one) => one.nodeId === nodeId)
    return entry && broker ? { instance: entry.value, revision: entry.revision, broker } : null
  }

  async #step(): Promise<number | null> {
    // A node that returns must not start a broker that has been released meanwhile.
    if (!this.#hasCaughtUp) await this.#node.services.catalog.sync()
    this.#hasCaughtUp = true
    const current = this.#current()
    if (current === null || isEnding(current.instance) || current.broker.phase === 'released') {
      return await this.#remove(current?.instance, current?.broker)
    }
    const { instance, broker } = current
    const { clock } = this.#node.services.host
    if (broker.phase === 'stopping') {
      await this.#end('stop')
      return null
    }
    if (this.#isReplacedBy(instance, broker)) {
      await this.#end('kill')
      this.#placedAtMs = instance.restore?.placedAtMs
      this.#hasServed = false
      this.#generation = 0
    }
    // One broker restores the metadata, and the others join it.
    const [first] = this.#store.brokersOf(instance)
    if (instance.state === 'restoring' && broker.id !== first?.id && !first?.report?.hasServed) return null
    this.#hasServed ||= broker.report?.hasServed === true
    if (instance.generation > this.#generation && (await this.#mayRestart(instance, broker))) {
      await this.#end('stop')
      this.#problem = null
      this.#backoff.reset()
      this.#retryAtMs = 0
    }
    if (this.#child === null && clock.monotonic() >= this.#retryAtMs) await this.#attemptStart(instance, broker)
    if (instance.state === 'creating' && this.#backoff.failureCount >= MAX_CREATION_ATTEMPTS) {
      await failCreation(this.#store, this.#id, `broker ${broker.id} on node ${broker.nodeId}: ${this.#problem}`)
      return null
    }
    const isRunning = this.#child?.isReady === true && this.#child.finding === null
    await this.#report(isRunning ? 'running' : this.#currentProblem === null ? 'starting' : 'down')
    if (this.#child === null) return Math.max(1, this.#retryAtMs - clock.monotonic())
    const rotationMs = this.#child.hosts.isInternalTls ? await this.#followAuthority(this.#child, instance) : null
    return instance.generation > this.#generation && this.#restartOrder.needsPolling ? CATCH_UP_POLL_MS : rotationMs
  }

  /** A restore removes the reports, by which a node that was cut off until its end still learns of it. */
  #isReplacedBy({ state, restore }: Instance, { report }: BrokerView): boolean {
    return state === 'restoring' ? restore?.placedAtMs !== this.#placedAtMs : this.#hasServed && report === undefined
  }

  /** Hands the running broker the certificates of a rotation. Resolves to the time until the rotation's next step. */
  async #followAuthority(child: Child, instance: Instance): Promise<number | null> {
    const { services } = this.#node
    const wanted: Record<string, string> = await tlsProperties(services, this.#authority, instance, child.hosts)
    if (Object.entries(wanted).some(([name, value]) => child.properties[name] !== value)) {
      child.properties = { ...child.properties, ...wanted }
      child.handle.renew(wanted)
    }
    const { dueAtMs } = this.#authority
    return dueAtMs === null ? null : Math.min(MAX_ROTATION_WAIT_MS, Math.max(1, dueAtMs - services.host.clock.now()))
  }

  get #currentProblem(): string | null {
    return this.#child?.finding?.problem ?? this.#problem
  }

  async #mayRestart(instance: Instance, { id }: InstanceBroker): Promise<boolean> {
    return !this.#child?.isReady || (await this.#restartOrder.mayStop(instance, this.#store.brokersOf(instance), id))
  }

  async #attemptStart(instance: Instance, broker: InstanceBroker): Promise<void> {
    this.#generation = instance.generation
    try {
      const pollCount = this.#lockPollCount
      this.#lockPollCount = 0
      if (pollCount === 0) this.#checkDisk()
      if (this.#directory.isLocked) this.#lockPollCount = pollCount + 1
      if (this.#lockPollCount === 0) await this.#start(instance, broker)
      else if (this.#lockPollCount > MAX_LOCK_POLLS)
        throw new Error(`another process holds ${this.#directory.dataPath}`)
      else this.#retryAtMs = this.#node.services.host.clock.monotonic() + LOCK_POLL_MS
    } catch (error) {
      if (error instanceof CatalogUnavailable) throw error
      this.#onFailure(error instanceof Error ? error.message : String(error))
    }
  }

  /** On a disk that takes no write, a broker could join its instance again and again, and serve nothing. */
  #checkDisk(): void {
    const error = this.#directory.probe()
    this.#hasLostDisk = error !== null || (this.#hasServed && !this.#directory.exists)
    if (error !== null) throw error
  }

  async #start(instance: Instance, broker: InstanceBroker): Promise<void> {
    const { config, host } = this.#node.services
    const { startBroker, clock, timers } = host
    const directory = this.#directory
    if (startBroker === undefined) throw new Error('the node keeps its data in memory, and cannot run instances')
    if (this.#hasServed && instance.brokers.length === 1 && !directory.hasData) {
      throw new Error(`${directory.dataPath} is missing, and no other broker has a copy`)
    }
    // An empty broker would lead the partitions that have no other replica, or whose other replicas are missing too.
    if (this.#hasServed && !directory.exists) {
      throw new Error(`${directory.dataPath} is missing; put it back, or create it to copy the other brokers' records`)
    }
    const hosts = brokerHosts(this.#node, instance)
    if (!this.#hasServed && (await this.#replacesTakenPorts(broker, hosts))) return
    const properties = await brokerProperties(this.#node, this.#authority, instance, broker, hosts)
    if ('milena.remote.url' in properties) Object.assign(properties, directory.bucketProperties)
    if (!this.#hasServed) {
      await (instance.state === 'restoring'
        ? this.#clearForRestore(instance, broker)
        : this.#clearForeignData(instance, broker))
    }
    if (this.#isStopped) return
    directory.create()
    let readyAtMs = Number.POSITIVE_INFINITY
    const onReady = (): void => {
      readyAtMs = clock.monotonic()
      child.isReady = true
      this.#hasServed = true
      this.#problem = null
      this.worker.wake()
    }
    const memorySize = memoryAfter(config, instance, this.#shortageCount)
    const heapSize = heapSizeWithin(memorySize)
    const vitals = new Vitals(memorySize, () => this.#node.starvation.slowdown)
    const handle = await startBroker({
      directory: directory.dataPath,
      properties,
      wrapper: wrapperOf(config, instance, memorySize),
      heapSize,
      onLine: (line) => directory.appendToLog(line),
      onHeartbeat: (heartbeat) => vitals.onHeartbeat(heartbeat),
      onReady,
    })
    const startedAtMs = clock.monotonic()
    const child: Child = { handle, hosts, properties, startedAtMs, isReady: false, isStopping: false, finding: null }
    this.#child = child
    // On a timer of its own, because a step can wait long for the catalog.
    const checks = every(timers, HEARTBEAT_INTERVAL_MS, () => this.#onFinding(child, vitals.check(child.isReady)))
    void handle.ended.then((reason) => {
      checks.cancel()
      if (clock.monotonic() - readyAtMs >= MAX_LOAD_MS) this.#shortageCount = 0
      else if (child.finding?.isOutOfMemory || reason === heapFullReason(heapSize)) this.#shortageCount++
      this.#onEnded(child, child.finding?.isFatal ? child.finding.problem : reason)
    })
    if (this.#isStopped) await this.#end('stop')
  }

  #clearForRestore(instance: Instance, { id }: InstanceBroker): Promise<void> {
    const { restore, brokers } = instance
    return this.#directory.clearFor(restore!.placedAtMs!, async () => {
      const { services, removeEtcdCluster } = this.#node
      // A node that was cut off may not know that another restore has taken the place of this one.
      await services.catalog.sync()
      if (this.#current()?.instance.restore?.placedAtMs !== restore!.placedAtMs)
        throw new Error('its restore has ended')
      const etcdName = currentEtcdName(services, instance)
      if (etcdName !== null && id === brokers[0]!.id) await removeEtcdCluster?.(etcdName)
    })
  }

  /**
   * A new broker may find the data from before a restore that its node has missed, or that of a replaced broker whose
   * disk has returned. While no broker runs that could tell the present cluster id, the new one itself refuses such
   * data, and is started again.
   */
  async #clearForeignData(instance: Instance, { id }: InstanceBroker): Promise<void> {
    const isServed = this.#store.brokersOf(instance).some(({ state }) => state === 'running')
    if (instance.state === 'creating' || !isServed || this.#directory.isEmpty) return
    const { clusterId } = await describeCluster(await this.#clients.service(instance))
    if (!this.#directory.belongsTo(clusterId, id)) this.#directory.setAside(this.#node.services.host.clock.now())
  }

  #onFinding(child: Child, finding: Finding | null): void {
    if (child.finding?.isFatal) return
    const hasChanged = finding?.problem !== child.finding?.problem
    child.finding = finding
    if (finding?.isFatal) child.handle.kill()
    if (hasChanged) this.worker.wake()
  }

  #onEnded(child: Child, reason: string): void {
    this.#child = null
    this.#directory.closeLog()
    if (child.isStopping) return
    const ranMs = this.#node.services.host.clock.monotonic() - child.startedAtMs
    if (child.isReady && ranMs >= RESTART.maxMs) this.#backoff.reset()
    this.#onFailure(reason)
    this.worker.wake()
  }

  #onFailure(problem: string): void {
    const { clock, logger, failures } = this.#node.services.host
    const retryInMs = this.#backoff.next()
    failures?.repeated({ name: 'running a broker of the instance', instanceId: this.#id }, problem, RESTART.maxMs)
    if (problem !== this.#problem) {
      const fields = { instance: this.#id, problem, log: this.#directory.logPath }
      logger.warn('instances: a broker is down, and is started again', fields)
    }
    this.#problem = problem
    this.#retryAtMs = clock.monotonic() + retryInMs
  }

  /** Only until the broker has served: after that, clients know its port. */
  async #replacesTakenPorts({ id, port, internalPort }: InstanceBroker, hosts: BrokerHosts): Promise<boolean> {
    const isClientTaken = await this.#isTaken(hosts.client.bound, port)
    const isInternalTaken = await this.#isTaken(hosts.internal.bound, internalPort)
    if (!isClientTaken && !isInternalTaken) return false
    await this.#store.update(this.#id, (instance) => {
      const others = this.#store.all().flatMap(allBrokersOf)
      const kept = others.filter((one) => one.port !== port)
      const ports = freePorts(this.#node.services, kept, this.#takenPorts)
      return { ...instance, brokers: instance.brokers.map((one) => (one.id === id ? { ...one, ...ports } : one)) }
    })
    return true
  }

  async #isTaken(host: string, port: number): Promise<boolean> {
    try {
      const listener = await this.#node.services.host.network.listen({ host, port }, (socket) => socket.destroy())
      await listener.close()
      return false
    } catch (error) {
      if (!(error instanceof NetworkError && error.code === 'EADDRINUSE')) throw error
      this.#takenPorts.add(port)
      return true
    }
  }

  async #end(how: 'stop' | 'kill'): Promise<void> {
    const child = this.#child
    if (child === null) return
    child.isStopping = true
    child.handle[how]()
    await child.handle.ended
  }

  async #remove(instance: Instance | undefined, broker: BrokerView | undefined): Promise<number | null> {
    await this.#end('kill')
    if (instance === undefined || broker === undefined || broker.state === 'removed') return null
    if (this.#directory.isLocked) return LOCK_POLL_MS
    if (isEnding(instance)) await this.#directory.remove()
    else if (broker.report?.hasServed) await this.#directory.release()
    // A broker that has never served may have missed a restore, so its data may be from before that.
    else if (this.#directory.exists) this.#directory.setAside(this.#node.services.host.clock.now())
    // The node may later get a new broker of this instance.
    this.#hasServed = false
    await this.#report('removed')
    return null
  }

  async #report(state: BrokerReport['state']): Promise<void> {
    const { catalog, metadata, nodeId } = this.#node.services
    const current = this.#current()
    const incarnationId = metadata.image.brokers.get(nodeId)?.incarnationId
    if (current === null || incarnationId === undefined || this.#isStopped) return
    const { instance, revision, broker } = current
    if (this.#isReplacedBy(instance, broker)) return
    // The project sees the report, and the store's messages can name the operator's bucket and keys.
    const problem = instance.state === 'restoring' ? "its restore fails; the node's log says why" : this.#currentProblem
    const { client, internal, isInternalTls } = this.#child?.hosts ?? brokerHosts(this.#node, instance)
    const report: BrokerReport = {
      state,
      problem: state === 'down' ? problem : null,
      ...(state === 'down' && this.#hasLostDisk && { hasLostDisk: true }),
      generation: this.#generation,
      incarnationId,
      hasServed: this.#hasServed,
      host: client.advertised,
      internalHost: internal.advertised,
      isInternalTls,
      servesWhileLeaving: true,
    }
    if (JSON.stringify(report) === JSON.stringify(broker.report)) return
    // A report must not outlive its instance. After a conflict, the changed definition wakes the worker.
    const write = put(BROKER_REPORTS, reportKey(this.#id, broker.id), report, ANY_REVISION)
    await catalog.write([check(INSTANCES, this.#id, revision), write])
  }
}
