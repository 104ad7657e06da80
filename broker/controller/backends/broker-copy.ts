// How the brokers of one Milena controller use what they have seen (seen-metadata.ts). A broker refuses a controller
// that has lost committed records, also after its own restart, and tells it so (startup-check.ts).

import { every } from '../../../host/scheduling/every.ts'
import { controllersOf } from '../../config/controllers.ts'
import { NotCommitted, OtherLog } from '../../metadata/controller-channel.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { MetadataLost, MetadataObserver } from '../../metadata/observer.ts'
import type { RemoteChannel } from '../../network/peers/remote-channel.ts'
import type { MetadataCopy, NodeContext, NodeStorage } from './backend.ts'
import { RECOVER, SeenMetadata } from './seen-metadata.ts'

const REPORT_INTERVAL_MS = 200

export class BrokerCopy implements MetadataCopy {
  readonly seen: SeenMetadata
  readonly #node: NodeContext
  readonly #channel: RemoteChannel
  readonly #storage: NodeStorage
  readonly #controllers: string
  /** This broker has had metadata from the configured addresses. A broker with a wrong one must stop no controller. */
  #hasFollowed: boolean

  constructor(node: NodeContext, channel: RemoteChannel, storage: NodeStorage) {
    this.#node = node
    this.#channel = channel
    this.#storage = storage
    const addresses = controllersOf(node.properties).map(({ host, port }) => `${host}:${port}`)
    this.#controllers = addresses.join()
    this.seen = new SeenMetadata(node, storage)
    this.#hasFollowed = this.seen.applied?.controllers === this.#controllers
  }

  readonly lossAdvice = (): string => {
    const { applied, description } = this.seen
    if (this.#channel.isKafka && applied === null) return 'restore the newer log, or restart to accept this one'
    return `${description}; on the controller's node, ${RECOVER}, and then restart this node`
  }

  start(metadata: MetadataLoader): void {
    const { host, shutdownHooks } = this.#node
    // Kafka's controllers keep their own replicas of the log.
    metadata.subscribe((image) => {
      this.#hasFollowed = true
      if (!this.#channel.isKafka) this.seen.update(image, { ...metadata.mark, controllers: this.#controllers })
    })
    let reporting: Promise<void> | null = null
    const reportIfLost = (): Promise<void> | null => {
      if (!metadata.isLogLost || this.#channel.isKafka || !this.#hasFollowed) return null
      reporting ??= this.#reportIfLacking().finally(() => {
        reporting = null
      })
      return reporting
    }
    const timer = every(host.timers, REPORT_INTERVAL_MS, () => void reportIfLost())
    shutdownHooks.push(async () => {
      timer.cancel()
      await reportIfLost()
    })
  }

  /** For a controller of another cluster. Resolves to advice, or to null if this broker never followed that address. */
  async reportIfFollowed(): Promise<string | null> {
    if (!this.#hasFollowed) return null
    await this.#channel.reportStale(this.#storage.clusterId)
    return this.lossAdvice()
  }

  /** Compares before each report, because the controller may have been restarted on the right log since. */
  async #reportIfLacking(): Promise<void> {
    const { applied, accepts } = this.seen
    // A log that ends just before the last known batch cannot serve it for a comparison, but it lacks its end offset.
    const end = applied && { endOffset: applied.endOffset, epoch: applied.epoch }
    try {
      await new MetadataObserver(this.#channel, { applied: end, accepts }).verify()
      await new MetadataObserver(this.#channel, this.seen).verify()
    } catch (error) {
      const isLacking = error instanceof MetadataLost || error instanceof OtherLog
      if (isLacking) await this.#channel.reportStale(this.#storage.clusterId)
      else if (!(error instanceof NotCommitted)) throw error
    }
  }
}
