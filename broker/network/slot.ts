// Slot: one request's place in its connection's queue, from arrival until the response is sent. FlushQueue: the
// connections that have responses to send.

import { dropChunks } from '../../host/file-part.ts'
import type { Connection } from '../../host/network.ts'
import { queueMicrotask } from '../../host/scheduling/microtask.ts'
import type { Work } from '../../host/scheduling/scheduler.ts'
import type { HeadWaiter, Peer, Reply, ResponseSlot } from './dispatcher.ts'

/** The connection (connection.ts). */
export interface SlotOwner {
  readonly peer: Peer
  /** While a frame is being delivered, the time of its read. */
  readonly lastActive: number
  onResponse(slot: Slot): void
  pauseUntil(slot: Slot): void
  mute(ms: number): void
  setAuthenticated(isAuthenticated: boolean): void
  flushPending(): void
  close(reason: string): void
  release(): Connection | null
}

export class Slot implements ResponseSlot {
  readonly connection: SlotOwner
  readonly receivedMs: number
  readonly frameSize: number
  /** The request may start before its predecessors have responses (Produce behind Produce). */
  readonly overlaps: boolean
  readonly work: Work
  /** The connection's next request, in order of arrival. */
  next: Slot | null = null
  /** null once the request is dispatched. */
  #frame: Uint8Array | null
  #isReplied = false
  #response: Reply = null
  #isHead = false
  #headWaiter: HeadWaiter | null = null

  constructor(connection: SlotOwner, frame: Uint8Array, overlaps: boolean, work: Work) {
    this.connection = connection
    this.receivedMs = connection.lastActive
    this.#frame = frame
    this.frameSize = frame.length
    this.overlaps = overlaps
    this.work = work
  }

  get frame(): Uint8Array | null {
    return this.#frame
  }

  get isWaiting(): boolean {
    return this.#frame !== null
  }

  get hasResponded(): boolean {
    return this.#isReplied
  }

  takeFrame(): Uint8Array {
    const frame = this.#frame
    if (frame === null) throw new Error('assertion: a request is dispatched twice')
    this.#frame = null
    return frame
  }

  reply(response: Reply): void {
    if (this.#isReplied) {
      throw new Error(`assertion: request of connection ${this.connection.peer.connectionId} has two responses`)
    }
    this.#isReplied = true
    this.#response = response
    this.connection.onResponse(this)
  }

  whenHead(waiter: HeadWaiter): void {
    if (this.#isHead) waiter.onHead()
    else this.#headWaiter = waiter
  }

  /** Called by RequestQueue. */
  markHead(): void {
    const waiter = this.#headWaiter
    this.#isHead = true
    this.#headWaiter = null
    waiter?.onHead()
  }

  pauseReading(): void {
    this.connection.pauseUntil(this)
  }

  mute(ms: number): void {
    this.connection.mute(ms)
  }

  setAuthenticated(isAuthenticated: boolean): void {
    this.connection.setAuthenticated(isAuthenticated)
  }

  takeResponse(): Reply {
    const response = this.#response
    this.#response = null
    return response
  }

  /** Releases a response that will not be sent. */
  dropResponse(): void {
    const response = this.takeResponse()
    const chunks = Array.isArray(response) ? response : response?.response
    if (chunks !== undefined) dropChunks(chunks)
  }
}

/** Sends, in one microtask, all the responses that one callback has produced for any connections. */
export class FlushQueue {
  #connections: SlotOwner[] = []

  add(connection: SlotOwner): void {
    if (this.#connections.push(connection) === 1) queueMicrotask(this.#run)
  }

  readonly #run = (): void => {
    const connections = this.#connections
    this.#connections = []
    for (const connection of connections) connection.flushPending()
  }
}
