// Keeps the brokers of one instance on nodes that work. Only the catalog's leader does this. A broker whose node is
// removed or drained, or that stays without its node or disk, gets a successor with a new id on another node. So a node
// that returns can never be a second broker with the same identity. The old broker keeps its directory until it holds
// no replica.
//
//   emptying ── holds no replica ──▶ stopping ── is unregistered ──▶ released ── directory removed ──▶ no entry
//      ▲                                │
//      └────── has got a replica ───────┘

import { ANY_REVISION, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { describeCluster, unregisterBroker } from '../../../client/admin/cluster.ts'
import { listReassignments, startReassignments } from '../../../client/admin/reassignments.ts'
import { listTopics } from '../../../client/admin/topics.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Task } from '../../../host/scheduling/task.ts'
import type { InstanceClients } from '../clients.ts'
import { BROKER_REPORTS, INSTANCES, type Instance, type LeavingBroker, leavingOf, reportKey } from '../definition.ts'
import { isDrained, placeOneMore, withoutSilentNodes } from '../placement.ts'
import type { BrokerView, InstanceStore } from '../store.ts'
import { type Contents, evacuationMoves, problemWithout } from './evacuation.ts'
import type { InstanceNode } from './node.ts'
import { instanceWorker } from './worker.ts'

const POLL_MS = 1000
/** A node that is unregistered while it runs registers again within this time. */
const REMOVED_AFTER_MS = 5000
/** Above the ids of the brokers that are ordered, which count from 0. */
const FIRST_SUCCESSOR_ID = 100

export class Relocation {
  readonly worker: Task
  readonly #node: InstanceNode
  readonly #store: InstanceStore
  readonly #clients: InstanceClients
  readonly #id: string
  /** By node id: since when this leader has seen it down. A new leader waits the whole delay again. */
  #downSinceMs = new Map<number, number>()

  constructor(node: InstanceNode, store: InstanceStore, clients: InstanceClients, id: string) {
    this.#node = node
    this.#store = store
    this.#clients = clients
    this.#id = id
    this.worker = instanceWorker(node.services.host, id, () => this.#step())
  }

  async #step(): Promise<number | null> {
    const { catalog, host } = this.#node.services
    const instance = catalog.isLeader ? catalog.get(INSTANCES, this.#id)?.value : undefined
    const brokers = instance === undefined || instance.etcdName === null ? [] : this.#store.brokersOf(instance)
    // Without a running broker there is nothing to copy from, and the fault may lie with this node's own network.
    const isServing = brokers.some(({ state }) => state === 'running')
    const down = isServing ? brokers.filter(isLost) : []
    const nowMs = host.clock.monotonic()
    this.#downSinceMs = new Map(down.map(({ nodeId }) => [nodeId, this.#downSinceMs.get(nodeId) ?? nowMs]))
    if (instance?.state !== 'running' || !isServing) return null
    const due = brokers.filter((broker) => this.#hasToLeave(broker))
    const isShort = brokers.length < (instance.plannedBrokerCount ?? 0)
    if (due.length > 0) await this.#replace(instance, due[0]!)
    else if (isShort && brokers.every(({ state }) => state === 'running')) await this.#grow(instance)
    const isEvacuating = await this.#evacuate(instance, brokers)
    return isEvacuating || down.length > 0 || due.length > 0 || isShort ? POLL_MS : null
  }

  #hasToLeave({ nodeId, state, report }: BrokerView): boolean {
    const { services } = this.#node
    const sinceMs = this.#downSinceMs.get(nodeId)
    const canHandOver = state === 'running' && report?.servesWhileLeaving === true
    if (sinceMs === undefined) return canHandOver && isDrained(services, nodeId)
    // Without the absent broker, the instance would stop waiting for its metadata.
    if (!services.config.confirmation.mayDelete('safeguards of instances')) return false
    const delayMs = services.config.get('milena.auto.balance.delay.ms')
    const isRemoved = !services.metadata.image.brokers.has(nodeId)
    return services.host.clock.monotonic() - sinceMs >= (isRemoved ? Math.min(delayMs, REMOVED_AFTER_MS) : delayMs)
  }

  /** Changes the definition unless it has changed meanwhile, which wakes the worker anyway. */
  async #update(seen: Instance, change: () => Instance | null): Promise<void> {
    await this.#store.update(this.#id, (current) =>
      JSON.stringify(current) === JSON.stringify(seen) ? change() : null,
    )
  }

  async #replace(instance: Instance, { id, nodeId }: BrokerView): Promise<void> {
    const { services } = this.#node
    const old = instance.brokers.find((one) => one.id === id)!
    const staying = instance.brokers.filter((one) => one !== old)
    const successorId = Math.max(FIRST_SUCCESSOR_ID, ...instance.brokers.map((one) => one.id + 1))
    const place = await this.#placement(instance, staying, successorId)
    if (place === null) return
    await this.#update(instance, () => {
      const successor = place()
      if (successor === null) return null
      const fields = { instance: this.#id, broker: id, from: nodeId, to: successor.nodeId }
      services.host.logger.warn('instances: a broker is replaced by one on another node', fields)
      const problem = this.#downSinceMs.has(nodeId) ? 'it is being replaced' : null
      const leaving: LeavingBroker = { ...old, successorId, phase: 'emptying', problem }
      return { ...instance, brokers: [...staying, successor], leaving: [...leavingOf(instance), leaving] }
    })
  }

  /** Adds a broker that the order did not get because a node was down. */
  async #grow(instance: Instance): Promise<void> {
    const { brokers } = instance
    const place = await this.#placement(instance, brokers, brokers.length)
    if (place === null) return
    await this.#update(instance, () => {
      const added = place()
      return added && { ...instance, state: 'extending', brokers: [...brokers, added] }
    })
  }

  /** Resolves to a function that places one more broker on a node that responds, or to null if none can take it. */
  async #placement(instance: Instance, staying: Instance['brokers'], id: number) {
    const { services } = this.#node
    if (placeOneMore(services, this.#store.all(), instance, staying, id) === null) return null
    const live = await withoutSilentNodes(services, instance.zones)
    const place = () => placeOneMore(live, this.#store.all(), instance, staying, id)
    return place() === null ? null : place
  }

  /** Resolves to whether a leaving broker still needs this leader's attention. */
  async #evacuate(instance: Instance, brokers: readonly BrokerView[]): Promise<boolean> {
    const leaving = this.#store.leavingBrokersOf(instance)
    const gone = leaving.find(({ phase, state }) => phase === 'released' && state === 'removed')
    if (gone !== undefined) await this.#forget(gone.id)
    const active = leaving.filter(({ phase }) => phase !== 'released')
    if (active.length === 0) return false
    const client = await this.#clients.service(instance)
    const registered = (await describeCluster(client)).brokers
    const isLive = (id: number) => registered.some((one) => one.id === id && !one.isFenced)
    const contents = await contentsOf(client)
    const targetIds = brokers.filter(({ id, state }) => state === 'running' && isLive(id)).map(({ id }) => id)
    // Until its successor runs, a replica would go to a broker that has its own share to hold.
    const isWaiting = ({ successorId }: LeavingBroker) =>
      brokers.some(({ id }) => id === successorId) && !targetIds.includes(successorId)
    const ready = active.filter((one) => !isWaiting(one))
    const [failure] = await startReassignments(client, evacuationMoves(contents, ready, targetIds))
    const next = new Map<number, Pick<LeavingBroker, 'phase' | 'problem'>>()
    for (const broker of active) {
      const problem = problemWithout(contents, broker.id)
      if (problem !== null || isWaiting(broker)) {
        next.set(broker.id, { phase: 'emptying', problem: isLive(broker.id) ? null : problem })
      } else if (broker.phase === 'emptying' || isLive(broker.id)) next.set(broker.id, { phase: 'stopping', problem })
      // A registered broker can get replicas even while it is fenced, so the next round looks once more.
      else if (registered.some(({ id }) => id === broker.id)) await unregisterBroker(client, broker.id)
      else next.set(broker.id, { phase: 'released', problem })
    }
    const changed = leavingOf(instance).map((one) => ({ ...one, ...next.get(one.id) }))
    if (JSON.stringify(changed) !== JSON.stringify(leavingOf(instance))) {
      await this.#update(instance, () => ({ ...instance, leaving: changed }))
    }
    if (failure !== undefined) throw failure.error
    return true
  }

  async #forget(brokerId: number): Promise<void> {
    const { catalog } = this.#node.services
    const entry = catalog.get(INSTANCES, this.#id)
    if (entry === undefined) return
    const leaving = leavingOf(entry.value).filter(({ id }) => id !== brokerId)
    await catalog.write([
      put(INSTANCES, this.#id, { ...entry.value, leaving }, entry.revision),
      remove(BROKER_REPORTS, reportKey(this.#id, brokerId), ANY_REVISION),
    ])
  }
}

/** Only the loss of its node or disk counts. A broker that refuses outdated metadata may have the newest records. */
const isLost = ({ state, report }: BrokerView): boolean =>
  state === 'unreachable' || (state === 'down' && report?.hasLostDisk === true)

async function contentsOf(client: KafkaClient): Promise<Contents> {
  const reassignments = await listReassignments(client)
  const topics = await listTopics(client, { includeInternal: true })
  return { reassignments, partitions: topics.flatMap(({ partitions }) => partitions) }
}
