// The private calls of a controller that is no broker. In Kafka such a node never connects to a broker, so its settings
// have no keys and no login for that, and a firewall may forbid it. Each broker therefore fetches its calls from the
// controller's listener with a long poll, and brings back the replies.

import type { Host } from '../../../host/host.ts'
import { randomUuid } from '../../../host/random/random-uuid.ts'
import { within } from '../../../host/scheduling/sleep.ts'
import { Task } from '../../../host/scheduling/task.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { MilenaCallRequest } from '../../../protocol/messages/cluster/milena-call.ts'
import { array, bytes, int16, int32, string, uuid, versions } from '../../../protocol/schema.ts'
import type { ControllerChannel } from '../../metadata/controller-channel.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import { decodeOrNull, privateCall, type Reply, requestOf, ServedCalls } from './private-calls.ts'

const POLL_WAIT_MS = 2000
const TIMEOUT_MS = 5000
const RETRY_MS = 200
const FIRST = versions(0, 0, { flexible: 0 })

const TakeCalls = privateCall(
  'TakeCalls',
  FIRST,
  { brokerId: int32() },
  { calls: array({ id: uuid(), callName: string(), callVersion: int16(), body: bytes() }) },
)
const ReturnCall = privateCall(
  'ReturnCall',
  FIRST,
  { id: uuid(), errorCode: int16(), maxCallVersion: int16(), body: bytes() },
  {},
)

interface Pending {
  readonly brokerId: number
  /** null once the broker has taken it. */
  request: MilenaCallRequest | null
  readonly settle: (reply: Reply | null) => void
}

/** The controller's side. Its callers wait for their replies, which bounds the calls that are pending. */
export class PulledCalls extends ServedCalls {
  readonly #host: Host
  readonly #metadata: MetadataLoader
  readonly #pending = new Map<string, Pending>()
  /** By broker id, what ends its latest long poll. */
  readonly #polls = new Map<number, () => void>()

  constructor(host: Host, metadata: MetadataLoader) {
    super()
    this.#host = host
    this.#metadata = metadata
    this.serve(TakeCalls, ({ brokerId }) => this.#take(brokerId))
    this.serve(ReturnCall, ({ id, ...reply }) => {
      this.#pending.get(id)?.settle({ ...reply, body: new Uint8Array(reply.body) })
      return {}
    })
    metadata.subscribe(() => {
      for (const { brokerId, settle } of this.#pending.values()) if (!this.#isUnfenced(brokerId)) settle(null)
    })
  }

  /** Resolves to null if the broker is fenced, or has not replied in time. */
  async send(brokerId: number, request: MilenaCallRequest, timeoutMs: number): Promise<Reply | null> {
    if (!this.#isUnfenced(brokerId)) return null
    const id = randomUuid(this.#host.random)
    const replied = new Promise<Reply | null>((settle) => this.#pending.set(id, { brokerId, request, settle }))
    this.#polls.get(brokerId)?.()
    return within(this.#host.timers, timeoutMs, replied, null).finally(() => this.#pending.delete(id))
  }

  #isUnfenced(brokerId: number): boolean {
    return this.#metadata.image.brokers.get(brokerId)?.fenced === false
  }

  async #take(brokerId: number) {
    const due = () => [...this.#pending].filter(([, one]) => one.brokerId === brokerId && one.request !== null)
    if (due().length === 0) {
      const { promise, resolve } = Promise.withResolvers<void>()
      this.#polls.set(brokerId, resolve)
      await within(this.#host.timers, POLL_WAIT_MS, promise, undefined)
      // The broker has given this poll up, and would not see its response.
      if (this.#polls.get(brokerId) !== resolve) return { calls: [] }
    }
    this.#polls.delete(brokerId)
    const taken = due()
    const calls = taken.map(([id, { request }]) => ({ id, ...request! }))
    for (const [, pending] of taken) pending.request = null
    return { calls }
  }
}

/** The broker's side. It stays idle until it meets a controller that is no broker. */
export function pullCalls(
  host: Host,
  brokerId: number,
  { channel, metadata }: { readonly channel: ControllerChannel; readonly metadata: MetadataLoader },
  served: ServedCalls,
): Task {
  let hasPulled = false
  const task = new Task(host, async () => {
    const isBroker = metadata.image.brokers.get(channel.controllerId)?.fenced === false
    const send = isBroker ? undefined : channel.privateCall
    if (send === undefined) return hasPulled ? RETRY_MS : null
    hasPulled = true
    const reply = await send(requestOf(TakeCalls, { brokerId }), TIMEOUT_MS)
    const taken = reply?.errorCode === ErrorCode.NONE ? decodeOrNull(TakeCalls.response, reply.body, 0) : null
    if (taken === null || task.isStopped) return RETRY_MS
    for (const { id, ...request } of taken.calls) {
      served
        .receiveTrusted(request)
        .then((result) => send(requestOf(ReturnCall, { id, ...result }), TIMEOUT_MS))
        .catch((error: unknown) => host.logger.error("a controller's call failed", { call: request.callName, error }))
    }
    return 0
  })
  metadata.subscribe(() => task.wake())
  task.wake()
  return task
}
