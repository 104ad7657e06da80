// The channel to a controller in the broker's own process: method calls instead of a socket.

import type { Host } from '../../host/host.ts'
import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import type {
  ControllerApi,
  ControllerChannel,
  ControllerSendOptions,
  FetchedMetadata,
  LogPosition,
  SnapshotPart,
} from '../metadata/controller-channel.ts'
import { fetchedOf, fetchSnapshotRequest, snapshotPartOf } from '../metadata/fetch-messages.ts'
import { SenderFence, Superseded } from '../metadata/sender-fence.ts'
import type { Controller } from './controller.ts'
import { fetchMetadataLog, fetchSnapshot, MAX_FETCH_BYTES, MAX_FETCH_WAIT_MS } from './log/log-fetch.ts'

export class LocalChannel implements ControllerChannel {
  readonly #host: Host
  readonly #controller: Controller
  readonly #senders = new SenderFence()

  constructor(host: Host, controller: Controller) {
    this.#host = host
    this.#controller = controller
  }

  get fault(): string | null {
    return this.#controller.stopReason
  }

  get controllerId(): number {
    return this.#controller.quorum.nodeId
  }

  get committedOffset(): number {
    return this.#controller.quorum.highWatermark - 1
  }

  send<Name extends ControllerApi>(
    name: Name,
    request: RequestOf<Name>,
    options: ControllerSendOptions = {},
  ): Promise<ResponseInputOf<Name>> {
    const { client, mutations } = options
    if (client !== undefined && !this.#senders.admits(this.#controller.image, client.principal, client.clientId)) {
      return Promise.reject(new Superseded())
    }
    return this.#controller.send(name, request, mutations, client?.principal, client?.clientHost)
  }

  async fetch(position: LogPosition, highWatermark: number, wait: boolean): Promise<FetchedMetadata> {
    this.#controller.onBrokerFetch(this.controllerId, position.endOffset)
    // A broker that has loaded a snapshot of the whole log cannot start until it learns that nothing follows.
    const { quorum } = this.#controller
    const hasNews = highWatermark !== quorum.highWatermark && quorum.highWatermark === quorum.logEndOffset
    const limits = { maxWaitMs: wait && !hasNews ? MAX_FETCH_WAIT_MS : 0, maxBytes: MAX_FETCH_BYTES }
    return fetchedOf(await fetchMetadataLog(this.#host, this.#controller, position.endOffset, limits))
  }

  async fetchSnapshot(id: LogPosition, position: number): Promise<SnapshotPart> {
    const { nodeId, leaderEpoch } = this.#controller.quorum
    const fetcher = { nodeId, clusterId: null, leaderEpoch, maxBytes: MAX_FETCH_BYTES }
    return snapshotPartOf(fetchSnapshot(this.#controller, fetchSnapshotRequest(fetcher, id, position)))
  }
}
