// Takes requests around a broken link, through a third node. Leaderships move away from such a link
// (replication/health/link-watch.ts), but a partition with too few replicas cannot, and would be out of reach.
//
// A relayed request may arrive after its repeat, if the third node pauses. Transaction markers, share state and
// changes of groups are not safe against that, and are never relayed. Their coordinators move instead
// (controller/brokers/broken-links.ts).

import { DEFAULT_TIMEOUT_MS } from '../../../client/connection/peer-client.ts'
import { type Api, type ApiName, apis } from '../../../protocol/apis.ts'
import { nodeOf } from '../../../protocol/broker-ids.ts'
import { bytes, int16, int32, string, versions } from '../../../protocol/schema.ts'
import { recordedBits } from '../../metadata/broker-health.ts'
import type { MetadataImage } from '../../metadata/image.ts'
import { type Body, decodeOrNull, directCall, type PrivateCalls } from './private-calls.ts'
import type { PeerRouter, RequestRelay, RoutedCall } from './router.ts'

const RELAYED_APIS: readonly ApiName[] = ['MilenaCall', 'Produce', 'ListOffsets']
/** The third node gives up first, so that it has reset its connection by the time the sender repeats the request. */
const ONWARD_SHARE_OF_TIMEOUT = 0.9

const REQUEST = { toId: int32(), api: string(), version: int16(), lane: string(), timeoutMs: int32(), body: bytes() }
/** The response's `body` is null if the broker `toId` has not responded. */
const RelayRequest = directCall('RelayRequest', versions(0, 0, { flexible: 0 }), REQUEST, {
  body: bytes({ nullable: true }),
})

export interface RelayOptions {
  readonly metadata: { readonly image: MetadataImage }
  readonly router: PeerRouter
  readonly calls: PrivateCalls
}

export class Relay implements RequestRelay {
  /** The brokers that this one cannot reach although a third node can. */
  lostPeerIds: readonly number[] = []
  readonly #options: RelayOptions
  /** By lost broker. The count selects the third node, because some of them may not reach that broker either. */
  readonly #failureCounts = new Map<number, number>()

  constructor(options: RelayOptions) {
    this.#options = options
    options.calls.serve(RelayRequest, async (request) => ({ body: await this.#passOn(request) }))
  }

  send<Name extends ApiName, Result>(toId: number, call: RoutedCall<Name, Result>): Promise<Result> | undefined {
    if (!this.lostPeerIds.includes(toId)) return undefined
    const failureCount = this.#failureCounts.get(toId) ?? 0
    const candidates = this.#candidatesFor(toId)
    const viaId = candidates[failureCount % candidates.length]
    if (viaId === undefined) return undefined
    return this.#sendVia(viaId, toId, call).then((response) => {
      if (response !== null) return call.result(response as never)
      this.#failureCounts.set(toId, Math.max(failureCount + 1, this.#failureCounts.get(toId) ?? 0))
      return call.unavailable()
    })
  }

  #candidatesFor(toId: number): number[] {
    const { metadata, router } = this.#options
    const excluded = [router.nodeId, ...this.lostPeerIds, toId].map(nodeOf)
    return [...metadata.image.brokers.values()]
      .filter((broker) => !broker.fenced && recordedBits(broker) !== undefined && !excluded.includes(nodeOf(broker.id)))
      .map(({ id }) => id)
  }

  async #sendVia<Name extends ApiName>(viaId: number, toId: number, call: RoutedCall<Name, unknown>) {
    const { lane = call.api, timeoutMs = DEFAULT_TIMEOUT_MS } = call
    const api: Api = apis[call.api]
    const version = api.maxVersion
    // `Api` has lost the link between a name and its messages, hence the casts.
    const body = api.request.encodeBytes(call.request(viaId) as never, version)
    const onwardMs = Math.ceil(ONWARD_SHARE_OF_TIMEOUT * timeoutMs)
    const request = { toId, api: call.api, version, lane, timeoutMs: onwardMs, body }
    // Each kind of request keeps a lane of its own, because one kind may wait for another.
    const inOwnLane = { ...RelayRequest, lane: `${RelayRequest.name} ${toId} ${lane}` }
    const reply = await this.#options.calls.toBroker(viaId, inOwnLane, request, timeoutMs)
    return reply?.body == null ? null : decodeOrNull(api.response, reply.body, version)
  }

  async #passOn({ toId, api: asked, version, lane, timeoutMs, body }: Body<typeof REQUEST>) {
    const name = RELAYED_APIS.find((one) => one === asked)
    if (name === undefined || this.lostPeerIds.includes(toId)) return null
    const api: Api = apis[name]
    const request = api.request.supports(version) ? decodeOrNull(api.request, new Uint8Array(body), version) : null
    if (request === null) return null
    return await this.#options.router.toBroker<ApiName, Uint8Array | null>(toId, {
      api: name,
      lane: `${RelayRequest.name} ${lane}`,
      timeoutMs,
      request: () => this.#withOwnProof(request, toId) as never,
      result: (response) => api.response.encodeBytes(response as never, version),
      local: () => null,
      unavailable: () => null,
    })
  }

  /** A proof holds for one hop. A MilenaCall has a field for it, and a Produce uses that of the transactional id. */
  #withOwnProof(request: object, toId: number): object {
    const { proofs } = this.#options.router
    const field = 'brokerProof' in request ? 'brokerProof' : 'transactionalId'
    return proofs.accepts(Reflect.get(request, field) ?? null)
      ? { ...request, [field]: proofs.proofFor(toId) }
      : request
  }
}
