// Moves one instance to its next state when the nodes have done their part. Only the catalog's leader does this. Each
// write is conditional and each other action can be repeated, so a new leader simply goes on.

import { isEnding } from '../../../broker/api/service-port.ts'
import { ANY_REVISION, type Entry, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { callBackups } from '../../../client/admin/backups.ts'
import { alterConfigs } from '../../../client/admin/configs.ts'
import type { Task } from '../../../host/scheduling/task.ts'
import type { InstanceClients } from '../clients.ts'
import { allBrokersOf, BROKER_REPORTS, INSTANCE_FORMAT, INSTANCES, type Instance, reportKey } from '../definition.ts'
import { limitProperties } from '../limits.ts'
import { currentEtcdName } from '../placement.ts'
import { hasSettled, problemOf } from '../status.ts'
import type { BrokerView, InstanceStore } from '../store.ts'
import { withTaskEnded } from '../tasks.ts'
import type { InstanceNode } from './node.ts'
import { MAX_CATCH_UP_MS } from './restart-order.ts'
import { beginOnOtherBroker, placeRestored } from './restoration.ts'
import { instanceWorker } from './worker.ts'

/** For a creation, and for each broker of a restart or an extension. */
const TIMEOUT_MS = 120_000
const PLACEMENT_RETRY_MS = 10_000
const DOWNLOAD_POLL_MS = 2000

export async function failCreation(store: InstanceStore, id: string, failure: string): Promise<void> {
  await store.update(id, (instance) =>
    instance.state === 'creating' ? { ...instance, state: 'failed', failure } : null,
  )
}

export class Progress {
  readonly worker: Task
  readonly #node: InstanceNode
  readonly #store: InstanceStore
  readonly #clients: InstanceClients
  readonly #id: string
  /** The change under way, and when this leader first saw it: the time for which a cluster was down does not count. */
  #change: { readonly name: string; readonly sinceMs: number } | null = null

  constructor(node: InstanceNode, store: InstanceStore, clients: InstanceClients, id: string) {
    this.#node = node
    this.#store = store
    this.#clients = clients
    this.#id = id
    this.worker = instanceWorker(node.services.host, id, () => this.#step())
  }

  async #step(): Promise<number | null> {
    const { catalog } = this.#node.services
    const entry = catalog.get(INSTANCES, this.#id)
    if (!catalog.isLeader || entry === undefined || entry.value.state === 'running') {
      this.#change = null
      return null
    }
    const instance = entry.value
    if (isEnding(instance)) return await this.#finishRemoval(entry)
    if (instance.state === 'restoring') return await this.#finishRestore(entry)
    return await (instance.state === 'creating' ? this.#finishCreation(instance) : this.#finishChange(entry))
  }

  #timeLeftMs({ state, taskId }: Instance, timeoutMs: number): number {
    const nowMs = this.#node.services.host.clock.monotonic()
    const name = `${state}/${taskId}`
    if (this.#change?.name !== name) this.#change = { name, sinceMs: nowMs }
    return this.#change.sinceMs + timeoutMs - nowMs
  }

  async #finishCreation(instance: Instance): Promise<number | null> {
    const brokers = this.#store.brokersOf(instance)
    const leftMs = this.#timeLeftMs(instance, TIMEOUT_MS)
    if (brokers.every(({ state }) => state === 'running')) await this.#setRunning(instance, 'SUCCESS')
    else if (leftMs > 0) return leftMs
    else await failCreation(this.#store, this.#id, problemOf(brokers) ?? `no start within ${TIMEOUT_MS / 1000} s`)
    return null
  }

  async #finishRestore(entry: Entry<Instance>): Promise<number | null> {
    const { services } = this.#node
    const instance = entry.value
    if (instance.brokers.length === 0) {
      const mayWait = this.#timeLeftMs(instance, services.config.get('milena.auto.balance.delay.ms')) > 0
      await placeRestored(services, this.#store, entry, mayWait)
      return PLACEMENT_RETRY_MS
    }
    const brokers = this.#store.brokersOf(instance)
    if (!brokers.some(({ state }) => state === 'running')) {
      await beginOnOtherBroker(services, entry, brokers)
      return PLACEMENT_RETRY_MS
    }
    // The brokers that run take over the work of one that is down, so the restore does not wait for it.
    if (brokers.some(({ state }) => state === 'starting')) return null
    if (instance.brokers.length > 1 && (await this.#isUnfinished(entry))) return DOWNLOAD_POLL_MS
    // The restored limits may be those of another number of brokers, which an update corrects.
    const restored: Instance = { ...instance, format: INSTANCE_FORMAT, state: 'updating', failure: null }
    await services.catalog.write([put(INSTANCES, this.#id, restored, entry.revision)])
    return null
  }

  /** Several brokers share the download and then copy the replicas, both of which go on after their start. */
  async #isUnfinished({ value: instance, revision }: Entry<Instance>): Promise<boolean> {
    const progress = await callBackups(await this.#clients.service(instance), 'progress')
    // A topic that needs a lost broker is no worse off than in a running instance, which replaces that broker.
    const topics = progress.topics.filter(({ lacksNodes }) => !lacksNodes)
    if (topics.length === 0) return false
    const problem = topics.find((topic) => topic.problem !== null)?.problem
    if (problem) this.worker.report(new Error(`its restore is held up: ${problem}`))
    // The project must not see the store's messages.
    const failure = problem ? "its restore is held up; the nodes' logs say why" : null
    if (failure !== instance.failure) {
      await this.#node.services.catalog.write([put(INSTANCES, this.#id, { ...instance, failure }, revision)])
    }
    return true
  }

  async #finishChange(entry: Entry<Instance>): Promise<number | null> {
    const instance = entry.value
    const brokers = this.#store.brokersOf(instance)
    const isRestart = instance.state === 'restarting'
    const catchUpMs = isRestart ? MAX_CATCH_UP_MS * (brokers.length - 1) : 0
    const leftMs = this.#timeLeftMs(instance, TIMEOUT_MS * brokers.length + catchUpMs)
    const failed = brokers.filter((broker) => broker.state === 'down' && hasSettled(instance, broker))
    // The brokers after one that has failed to start keep running until it is back, which may take any time.
    const isHeldBack = ({ id }: BrokerView) => isRestart && failed.some((other) => other.id < id)
    if (leftMs > 0 && !brokers.every((broker) => hasSettled(instance, broker) || isHeldBack(broker))) return leftMs
    if (!isRestart) {
      const limits = limitProperties(this.#node.services.config, instance)
      const client = await this.#clients.fenced(entry)
      await alterConfigs(client, { type: 'broker', name: '' }, limits).finally(() => client.close())
    }
    const isDone = (broker: BrokerView) => broker.state === 'running' && (!isRestart || hasSettled(instance, broker))
    await this.#setRunning(instance, brokers.every(isDone) ? 'SUCCESS' : 'FAILED')
    return null
  }

  async #setRunning({ state, taskId }: Instance, outcome: 'SUCCESS' | 'FAILED'): Promise<void> {
    const nowMs = this.#node.services.host.clock.now()
    await this.#store.update(this.#id, (current) =>
      current.state === state && current.taskId === taskId
        ? { ...withTaskEnded(current, taskId, outcome, nowMs), state: 'running', taskId: null }
        : null,
    )
  }

  /** The entry stays, hidden, while a node that is down may still have a directory. */
  async #finishRemoval({ value: instance, revision }: Entry<Instance>): Promise<null> {
    const { services, removeEtcdCluster } = this.#node
    const { catalog, metadata } = services
    const { id, state, brokers } = instance
    const etcdName = currentEtcdName(services, instance)
    const left = this.#store
      .allBrokersOf(instance)
      .filter((broker) => broker.state !== 'removed' && metadata.image.brokers.has(broker.nodeId))
    if (left.some((broker) => broker.state !== 'unreachable')) return null
    if (state === 'failed' ? brokers.length === 0 : state === 'deleted' && left.length > 0) return null
    if (etcdName !== null) await removeEtcdCluster?.(etcdName)
    if (left.length > 0) {
      if (state === 'deleting') await catalog.write([put(INSTANCES, id, { ...instance, state: 'deleted' }, revision)])
      return null
    }
    await catalog.write([
      state === 'failed' ? put(INSTANCES, id, { ...instance, brokers: [] }, revision) : remove(INSTANCES, id, revision),
      ...allBrokersOf(instance).map((broker) => remove(BROKER_REPORTS, reportKey(id, broker.id), ANY_REVISION)),
    ])
    return null
  }
}
