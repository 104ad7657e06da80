// Copies the other brokers' lists of encrypted topics (key-marker.ts). Where the controller keeps no annotations, a
// node that is new or was down has no other way to learn of a topic without its config and its key. Each broker is
// asked until it has responded once in its epoch, and only in a cluster where some broker has a master key.

import type { Host } from '../../../host/host.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { array, bool, uuid, versions } from '../../../protocol/schema.ts'
import type { Catalog } from '../../coordinator/catalog/catalog.ts'
import { isListedByAny, isMilena, MASTER_KEY_FEATURE } from '../../metadata/features.ts'
import type { BrokerImage } from '../../metadata/image.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { type PrivateCalls, privateCall, UNKNOWN_CALL } from '../../network/peers/private-calls.ts'

const ListEncrypted = privateCall(
  'ListEncrypted',
  versions(0, 0, { flexible: 0 }),
  {},
  { topicIds: array(uuid()), hasLoadedCatalog: bool({ tag: 0 }) },
)

/** Well below the time for which an append waits after a start. */
const TIMEOUT_MS = 2000
const RETRY_MS = 1000
const RETRY_WHILE_APPENDS_WAIT_MS = 100

export interface ListExchangeOptions {
  readonly host: Host
  readonly nodeId: number
  readonly metadata: Pick<MetadataLoader, 'image' | 'subscribe'>
  readonly catalog: Catalog
  readonly calls: PrivateCalls
  /** This node's list. */
  readonly topicIds: ReadonlySet<string>
  onListed(topicId: string): void
  onAsked(): void
}

export class ListExchange {
  /**
   * Whether the running brokers were asked, and all of them or one on another node has responded. The rest is not
   * waited for, because every broker has the whole list.
   */
  hasAsked: boolean
  /** Whether a broker that has loaded the catalog has responded. All other lists may have lost the same topic. */
  isComplete = false
  readonly #options: ListExchangeOptions
  /** By broker id, the epoch in which the broker has responded. */
  readonly #responded = new Map<number, bigint>()
  readonly #task: Task

  constructor(options: ListExchangeOptions) {
    const { metadata, catalog, calls, topicIds } = options
    this.#options = options
    this.#task = new Task(options.host, () => this.#askAll(), 'asking for the encrypted topics')
    this.hasAsked = this.#peers().length === 0
    calls.serve(ListEncrypted, () => ({ topicIds: [...topicIds], hasLoadedCatalog: catalog.isLoaded }))
    metadata.subscribe((_image, { changedBrokers }) => {
      if (changedBrokers.size > 0) this.#task.reschedule(0)
    })
    // A broker that was alone at its registration is unfenced already.
    this.#task.wake()
  }

  stop(): void {
    this.#task.stop()
  }

  /** Other brokers refuse this one until they know its registration, and it appends nothing before it is unfenced. */
  get #isReady(): boolean {
    const { metadata, nodeId } = this.#options
    return metadata.image.brokers.get(nodeId)?.fenced === false
  }

  async #askAll(): Promise<number | null> {
    if (!this.#isReady || (this.hasAsked && this.#unasked().length === 0)) return null
    await Promise.all(this.#unasked().map((broker) => this.#ask(broker)))
    if (this.#task.isStopped) return null
    const { nodeId, onAsked } = this.#options
    const hasAll = this.#unasked().length === 0
    this.hasAsked ||= hasAll || [...this.#responded.keys()].some((id) => nodeOf(id) !== nodeOf(nodeId))
    onAsked()
    if (hasAll) return null
    return this.hasAsked ? RETRY_MS : RETRY_WHILE_APPENDS_WAIT_MS
  }

  async #ask({ id, epoch }: BrokerImage): Promise<void> {
    const { calls, onListed } = this.#options
    const response = await calls.attempt(id, ListEncrypted, {}, TIMEOUT_MS)
    if (response === null || this.#task.isStopped) return
    this.#responded.set(id, epoch)
    if (response === UNKNOWN_CALL) return
    this.isComplete ||= response.hasLoadedCatalog
    for (const topicId of response.topicIds) onListed(topicId)
  }

  #unasked(): BrokerImage[] {
    return this.#peers().filter(({ id, epoch, fenced }) => !fenced && this.#responded.get(id) !== epoch)
  }

  #peers(): BrokerImage[] {
    const { metadata, nodeId } = this.#options
    const brokers = [...metadata.image.brokers.values()]
    if (!isListedByAny(brokers, MASTER_KEY_FEATURE)) return []
    return brokers.filter((broker) => broker.id !== nodeId && isMilena(broker))
  }
}
