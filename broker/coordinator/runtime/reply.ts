// A response that a client waits for. It is set in the request's own event or, if parked (a joining member waits for
// the others), in a later one. Either way it is delivered only when the shard's log is committed up to its end at that
// time, because the response may reflect records that a crash could still lose. The shard tracks all open replies, to
// fail them when it loses its partition.

import { NOTHING, type Outcome } from './state-machine.ts'

export class Reply<T> {
  readonly #owner: ReplyOwner
  readonly #resolve: (response: T) => void
  readonly #onError: (errorCode: number) => T
  /** Boxed, because a response may be undefined. */
  #response: { readonly value: T } | null = null

  constructor(owner: ReplyOwner, resolve: (response: T) => void, onError: (errorCode: number) => T) {
    this.#owner = owner
    this.#resolve = resolve
    this.#onError = onError
  }

  /** Must be called at most once. */
  send(response: T): void {
    if (this.#response !== null) throw new Error('assertion: a request got two responses')
    this.#response = { value: response }
    this.#owner.onSent(this)
  }

  /** Sends the response, as the whole outcome of an event that writes nothing. */
  only(response: T): Outcome<never> {
    this.send(response)
    return NOTHING
  }

  sendError(errorCode: number): void {
    this.send(this.#onError(errorCode))
  }

  /** Called by the shard once the response is safe to send. */
  deliver(): void {
    if (this.#response === null) throw new Error('assertion: a response is delivered before it is set')
    this.#resolve(this.#response.value)
  }

  /** Called by the shard to replace the response with an error. */
  refuse(errorCode: number): void {
    this.#resolve(this.#onError(errorCode))
  }
}

/** The shard's view of a reply, independent of the response type. */
export interface OpenReply {
  deliver(): void
  refuse(errorCode: number): void
}

export interface ReplyOwner {
  onSent(reply: OpenReply): void
}
