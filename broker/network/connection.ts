// One client connection: frames in, responses out in the order of their requests.
//
//   onBytes → FrameAssembler → onFrame → RequestQueue → dispatch → slot.reply → UnsentResponses → socket
//
// A request starts at once if the turn has time for its class, and otherwise in a job of the scheduler. Responses leave
// in one write per read or per event-loop iteration.
//
// Backpressure: reading pauses while the peer does not receive its responses, while a quota mutes it, and while too
// many requests or produced bytes are pending. While the request memory budget is exhausted, it also pauses for peers
// that produce or hold a part of that budget. Requests of other peers are handled at once and hold nothing, so group
// heartbeats and pings get responses however slow the disk is.
//
// Frames and responses are reference counted (host/memory/slab.ts) and released exactly once: a frame after its
// dispatch, a response by the socket, and both here if the connection closes first.

import { type Chunk, dropChunks } from '../../host/file-part.ts'
import type { Timer } from '../../host/host.ts'
import { release, type SlabPool } from '../../host/memory/slab.ts'
import type { Connection, ConnectionEvents, NetworkError } from '../../host/network.ts'
import { hasProbeMark, markedReason } from '../../host/probe-mark.ts'
import type { Scheduler, Work } from '../../host/scheduling/scheduler.ts'
import { isTlsRecord } from '../../host/tls.ts'
import type { RefusalKind } from '../../protocol/refusal-kinds.ts'
import type { Peer, RequestDispatcher } from './dispatcher.ts'
import { FrameAssembler, type FrameSink } from './frame-assembler.ts'
import { LARGE_REQUEST_SIZE, type LargeRequests } from './large-requests.ts'
import type { MemoryBudget } from './memory-budget.ts'
import type { PendingLogins } from './pending-logins.ts'
import { RequestQueue } from './request-queue.ts'
import { type FlushQueue, Slot, type SlotOwner } from './slot.ts'
import { UnsentResponses } from './unsent-responses.ts'

/** Collected responses of this size are written, and so charged, before the next pipelined request starts. */
const MAX_COLLECTED_SIZE = 256 * 1024
/** A connection is not read from while requests of this size wait for the scheduler. */
const MAX_POSTED_SIZE = 64 * 1024
/** How long a closed connection may go on sending its remaining responses. */
const CLOSE_GRACE_MS = 1_000
/** How long a peer that has closed its sending half gets responses. Nothing tells it from a peer that has left. */
const HALF_CLOSED_MS = 5_000
const UNEXPECTED_TLS = 'the client uses TLS, but this listener does not'

/** The same for all connections of a listener. */
export interface ConnectionOptions {
  readonly dispatcher: RequestDispatcher
  readonly slabs: SlabPool
  readonly requests: MemoryBudget
  readonly responses: MemoryBudget
  readonly scheduler: Scheduler
  readonly flushes: FlushQueue
  readonly largeRequests: LargeRequests
  readonly maxFrameSize: number
  readonly now: () => number
  readonly after: (delayMs: number, run: () => void) => Timer
  /** The socket has closed. This is the last call that a connection makes. */
  readonly onClose: (connection: ClientConnection, reason: string | null, error: NetworkError | null) => void
}

/** The bounds on a connection of a SASL listener while it has not logged in. */
export interface LoginBounds {
  readonly pending: PendingLogins
  /** How all requests are scheduled before the login, so that a stranger cannot choose a higher priority. */
  readonly work: Work
  readonly maxFrameSize: number
}

export class ClientConnection implements ConnectionEvents, FrameSink, SlotOwner {
  readonly peer: Peer
  readonly #connection: Connection
  readonly #options: ConnectionOptions
  readonly #login: LoginBounds | null
  readonly #assembler: FrameAssembler
  readonly #queue = new RequestQueue()
  readonly #unsent: UnsentResponses
  /** Set until the connection has logged in. */
  #loginWork: Work | null = null
  /** The next request waits for a job of the scheduler. */
  #isPosted = false
  /** The request whose scheduler job is running now. */
  #dueSlot: Slot | null = null
  /** The socket has closed while a request was waiting for the scheduler. */
  #lateClose: { readonly error: NetworkError | null } | null = null
  /** Bytes of the partial frame that are charged to the request budget. */
  #partialCharge = 0
  /** The peer has sent a Produce request, whose memory stays charged after its dispatch. */
  #isProducer = false
  /** Requests are being started. The caller that starts them also flushes their responses. */
  #isCollecting = false
  #flushScheduled = false
  #isDraining = false
  #awaitingRoom = false
  /** Nothing is read until this request has its response. */
  #pausing: Slot | null = null
  #paused = false
  #closed = false
  /** A handler has asked to close the connection. The responses before that one are still sent. */
  #mustClose = false
  #closeReason: string | null = null
  #grace: Timer | null = null
  /** Set if the peer has closed its sending half while requests were pending. */
  #halfClosed: Timer | null = null
  /** Ends the throttle time of a quota (KIP-219: the response is sent first, then the connection is muted). */
  #unmute: Timer | null = null
  #mutedUntil = 0
  /** When bytes were last received or sent, in monotonic milliseconds. */
  lastActive: number
  /** The kind of the reason that `onClose` reports. */
  closeKind: RefusalKind = 'closed'

  constructor(connection: Connection, peer: Peer, options: ConnectionOptions, login: LoginBounds | null = null) {
    this.#login = login
    this.#connection = connection
    this.peer = peer
    this.#options = options
    this.#assembler = new FrameAssembler(options.maxFrameSize, options.slabs)
    this.#unsent = new UnsentResponses(connection, options.responses, options.now)
    this.lastActive = options.now()
  }

  start(): void {
    this.#connection.start(this)
    this.setAuthenticated(false)
  }

  /** Called by Slot. */
  setAuthenticated(isAuthenticated: boolean): void {
    const login = this.#login
    if (login === null || this.#closed) return
    const { maxFrameSize } = this.#options
    this.#assembler.limit = isAuthenticated ? maxFrameSize : Math.min(maxFrameSize, login.maxFrameSize)
    this.#loginWork = isAuthenticated ? null : login.work
    if (isAuthenticated) login.pending.delete(this)
    else login.pending.add(this)
  }

  /**
   * True if no request is pending or partly received, or if the peer does not receive its responses. A muted connection
   * is idle too: it is not read from, so a disconnect would go unnoticed for as long as its quota is exceeded. A
   * connection that is paused for any other reason is not idle, because its next request may wait in the socket.
   */
  get isIdle(): boolean {
    return this.#isBlocked || (!this.#paused && this.#queue.isEmpty && this.#assembler.partialSize === 0)
  }

  /** Responses that the peer has not received occupy memory. */
  get hasUnsentResponses(): boolean {
    return this.#unsent.holdsMemory
  }

  /** The bytes of the requests that are incomplete, have not started, or are Produce requests without a response. */
  get requestsSize(): number {
    return this.#partialCharge + this.#queue.size
  }

  get responsesSize(): number {
    return this.#unsent.size
  }

  unsentAgeMs(now: number): number {
    return this.#unsent.ageMs(now)
  }

  /**
   * Bytes of requests that are blocked behind a long poll or by a mute. A partial frame that only waits for memory,
   * or for earlier records to be committed, does not count.
   */
  get blockedSize(): number {
    const isPartialBlocked = this.#paused && !this.#awaitingRoom && (this.#isBlocked || !this.#awaitsProduce)
    return this.#queue.waitingSize + (isPartialBlocked ? this.#assembler.partialSize : 0)
  }

  /** A frame is partly received, and the rest is delayed by the peer rather than by backpressure. */
  get isStalled(): boolean {
    return this.#assembler.partialSize > 0 && !this.#paused
  }

  /** For MemoryBudget: reading the rest of the frame frees memory. */
  get isMidFrame(): boolean {
    return this.#assembler.partialSize > 0
  }

  get missingSize(): number {
    return this.#assembler.missingSize
  }

  evict(): void {
    this.close('a request is incomplete and its memory is needed')
  }

  /**
   * Starts no more requests, responds to those in flight, then closes. Input is read and dropped, to see a disconnect.
   */
  drain(): void {
    this.#isDraining = true
    if (this.#paused) this.#connection.resume()
    this.#options.dispatcher.endWait?.(this.peer)
    this.#closeIfDrained()
  }

  /** The peer has sent a Produce request at some time. */
  get isProducer(): boolean {
    return this.#isProducer
  }

  #closeIfDrained(): void {
    if (this.#isDraining && !this.#queue.hasInFlight) this.close(null)
  }

  // Requests in

  onBytes(bytes: Uint8Array): void {
    if (this.#closed || this.#isDraining) return
    this.lastActive = this.#options.now()
    this.#unsent.refresh()
    this.#isCollecting = true
    const problem = this.#assembler.push(bytes, this)
    this.#isCollecting = false
    if (problem !== null) {
      const isLogin = problem.limit === this.#login?.maxFrameSize
      const property = isLogin ? 'sasl.server.max.receive.size' : 'socket.request.max.bytes'
      const reason = `a frame of ${problem.size} bytes was announced, the limit is ${problem.limit} (${property})`
      if (isTlsRecord(problem.size)) this.close(markedReason(UNEXPECTED_TLS, hasProbeMark(bytes)), 'malformed')
      else this.close(reason, problem.size > problem.limit ? 'too-large' : 'malformed')
      return
    }
    this.#chargePartial()
    this.#login?.pending.hold(this, this.#queue.waitingSize + this.#assembler.partialSize)
    this.#flush()
    this.#adjustReading()
  }

  receiveInto(): Uint8Array | null {
    return this.#closed || this.#isDraining ? null : this.#assembler.target()
  }

  onFrame(frame: Uint8Array): boolean {
    const { requests, dispatcher } = this.#options
    requests.charge(frame.length)
    const work = this.#loginWork ?? dispatcher.workOf(frame, this.peer)
    const slot = new Slot(this, frame, dispatcher.mayOverlap(frame), work)
    // After a pause of this process, every heartbeat must be seen before the timers that end sessions.
    const isUrgent = work.priority === 'cluster' && this.#queue.isEmpty
    this.#queue.add(slot)
    if (this.#queue.nextWaiting === null && !this.#isBlocked && this.#mayStart(slot, isUrgent)) this.#start(slot)
    else this.#queue.markWaiting(slot)
    return !this.#closed
  }

  #mayStart(slot: Slot, isUrgent: boolean): boolean {
    if (this.#isPosted || !this.#queue.allowsStart(slot)) return false
    const pauseMs = this.#options.dispatcher.pauseMs?.(this.peer, slot.frame!) ?? 0
    if (pauseMs > 0) {
      this.mute(pauseMs)
      return false
    }
    const { scheduler, largeRequests } = this.#options
    const { work, frameSize, overlaps } = slot
    // Requests that are pipelined behind that of a job share its time, and so their responses share a write.
    const hasTime = work === this.#dueSlot?.work ? !scheduler.isOver(work) : scheduler.mayStart(work)
    if (frameSize >= LARGE_REQUEST_SIZE && !overlaps) return largeRequests.admits(this, frameSize)
    if (hasTime || isUrgent) return true
    this.#post(slot)
    return false
  }

  #post(slot: Slot): void {
    const { scheduler, requests } = this.#options
    this.#isPosted = true
    if (slot.overlaps) requests.markTransient(slot.frameSize)
    scheduler.post(slot.work, () => {
      this.#isPosted = false
      this.#dueSlot = slot
      this.flushPending()
      this.#dueSlot = null
      if (slot.overlaps) requests.unmarkTransient(slot.frameSize)
      if (this.#lateClose !== null) this.onClose(this.#lateClose.error)
    })
  }

  #start(slot: Slot): void {
    const { dispatcher, requests } = this.#options
    const frame = slot.takeFrame()
    this.#queue.markStarted(slot)
    if (slot.overlaps) this.#isProducer = true
    dispatcher.dispatch(frame, this.peer, slot)
    release(frame)
    // A decoded request does not need its frame, however long the response takes (a long poll, a rebalance). Storage
    // charges the records that it retains.
    requests.release(slot.frameSize)
  }

  // Responses out

  /** Called by Slot. */
  onResponse(slot: Slot): void {
    if (slot === this.#pausing) this.#pausing = null
    if (this.#closed) slot.dropResponse()
    else if (!this.#isCollecting && !this.#flushScheduled) {
      // Responses that one callback produces, such as that of an fsync, leave in one write.
      this.#flushScheduled = true
      this.#options.flushes.add(this)
    }
  }

  /** Called by Slot. */
  pauseUntil(slot: Slot): void {
    this.#pausing = slot
  }

  /** Called by Slot. Of two overlapping mutes, the one that ends later applies. */
  mute(ms: number): void {
    const until = this.#options.now() + ms
    if (this.#closed || until <= this.#mutedUntil) return
    this.#mutedUntil = until
    this.#unmute?.cancel()
    this.#unmute = this.#options.after(ms, () => {
      this.#unmute = null
      this.flushPending()
    })
  }

  /** No request is started and nothing is read: the peer does not receive its responses, or is muted. */
  get #isBlocked(): boolean {
    return this.#unsent.isPeerSlow || this.#unmute !== null
  }

  /** Called by FlushQueue and LargeRequests. */
  flushPending(): void {
    this.#flushScheduled = false
    if (this.#closed) return
    this.lastActive = this.#options.now()
    this.#flush()
    this.#adjustReading()
  }

  /** Sends the responses that are ready, and starts the requests that were waiting for them. */
  #flush(): void {
    const queue = this.#queue
    let chunks = this.#collect(null)
    for (let slot = queue.nextWaiting; slot !== null && this.#mayStartWaiting(slot); slot = queue.nextWaiting) {
      if (chunks !== null && sizeOf(chunks) >= MAX_COLLECTED_SIZE) {
        this.#write(chunks)
        chunks = null
        continue
      }
      this.#isCollecting = true
      this.#start(slot)
      this.#isCollecting = false
      chunks = this.#collect(chunks)
    }
    if (chunks !== null) this.#write(chunks)
    if (this.#mustClose) this.close(this.#closeReason, this.closeKind)
    else this.#closeIfDrained()
    if (this.#halfClosed !== null) this.#endIfResponded()
  }

  #mayStartWaiting(slot: Slot): boolean {
    if (this.#isBlocked || this.#isDraining || this.#closed || this.#mustClose) return false
    return this.#mayStart(slot, slot === this.#dueSlot)
  }

  /** Appends the ready responses to `chunks`. Usually there is one response, and its own array is reused. */
  #collect(chunks: Chunk[] | null): Chunk[] | null {
    let collected = chunks
    while (!this.#mustClose) {
      const slot = this.#queue.shiftResponded()
      if (slot === null) break
      const response = slot.takeResponse()
      if (response === null) continue
      if (!Array.isArray(response)) {
        this.#mustClose = true
        this.#closeReason = response.close
        this.closeKind = response.kind ?? 'closed'
        if (response.response !== undefined) collected = [...(collected ?? []), ...response.response]
      } else if (collected === null) collected = response
      else for (let index = 0; index < response.length; index++) collected.push(response[index]!)
    }
    return collected
  }

  #write(chunks: Chunk[]): void {
    if (this.#closed) dropChunks(chunks)
    else this.#unsent.write(chunks)
  }

  /** Called periodically. A slow receiver that makes progress counts as active; a slow sender's frame is unpooled. */
  checkProgress(): void {
    if (this.#unsent.checkProgress()) this.lastActive = this.#options.now()
    this.#assembler.unpool()
  }

  onDrain(): void {
    this.#unsent.onDrain()
    this.lastActive = this.#options.now()
    this.#flush()
    this.#adjustReading()
  }

  // Backpressure on reading

  /** Called by MemoryBudget when memory is available again. */
  onRoom(): void {
    this.#awaitingRoom = false
    if (this.#closed || this.#isDraining || !this.#paused || this.#isBlocked || this.#isFull) return
    this.#resume()
  }

  get #awaitsProduce(): boolean {
    return this.#queue.isOverlapFull || this.#pausing !== null
  }

  get #isFull(): boolean {
    return (
      this.#queue.isFull || this.#pausing !== null || (this.#isPosted && this.#queue.waitingSize >= MAX_POSTED_SIZE)
    )
  }

  #adjustReading(): void {
    if (this.#closed || this.#isDraining) return
    const lacksMemory = this.#options.requests.isExhausted && this.#holdsMemory
    const pause = this.#isBlocked || this.#isFull || lacksMemory
    if (pause && !this.#paused) {
      this.#paused = true
      this.#connection.pause()
    }
    if (this.#paused && lacksMemory && !this.#isBlocked && !this.#isFull && !this.#awaitingRoom) {
      this.#awaitingRoom = true
      this.#options.requests.wait(this)
    }
    if (!pause && this.#paused) this.#resume()
  }

  #resume(): void {
    this.#paused = false
    // The time spent paused does not count as idle time of the peer.
    this.lastActive = this.#options.now()
    this.#connection.resume()
  }

  get #holdsMemory(): boolean {
    return this.#isProducer || this.#queue.nextWaiting !== null || this.#assembler.partialSize > 0
  }

  #chargePartial(): void {
    const { requests } = this.#options
    const partialSize = this.#assembler.partialSize
    if (partialSize > this.#partialCharge) requests.charge(partialSize - this.#partialCharge)
    else if (partialSize < this.#partialCharge) requests.release(this.#partialCharge - partialSize)
    this.#partialCharge = partialSize
  }

  // Closing

  onEnd(): void {
    if (!this.#queue.isEmpty) this.#closeLater()
    this.#endIfResponded()
  }

  /** A producer with acks=0 closes after its last request, which must start however long it has to wait. */
  #closeLater(): void {
    this.#halfClosed = this.#options.after(HALF_CLOSED_MS, () => {
      if (this.#queue.nextWaiting?.overlaps) this.#closeLater()
      else this.close(null)
    })
  }

  #endIfResponded(): void {
    if (this.#closed) return
    if (this.#queue.isEmpty || this.#options.dispatcher.respondEarly?.(this.peer) === false) this.#connection.end()
  }

  /** Stops reading, and closes once the output is sent or the grace period ends. A non-null `reason` is logged. */
  close(reason: string | null, kind: RefusalKind = 'closed'): void {
    if (this.#closed) return
    this.#closeReason = reason
    this.closeKind = kind
    this.#finish()
    // The peer may keep its half of the connection open forever.
    this.#grace = this.#options.after(CLOSE_GRACE_MS, () => this.#connection.destroy())
    this.#connection.end()
  }

  /** Called by a handler; see `ResponseSlot`. */
  release(): Connection | null {
    // A read may still write into a partial frame, whose memory is therefore released only when the socket closes.
    if (this.#assembler.partialSize > 0 || this.#queue.nextWaiting !== null) {
      this.close('bytes were sent before the response that changes the protocol', 'malformed')
    }
    if (this.#halfClosed !== null || this.#isDraining) this.close(null)
    if (this.#closed) return null
    this.onClose(null)
    this.#connection.resume()
    return this.#connection
  }

  /** Closes at once and drops unsent output. */
  destroy(): void {
    this.#finish()
    this.#connection.destroy()
  }

  onClose(error: NetworkError | null): void {
    // A producer with acks=0 may reset right after its last request, which must not be lost because the turn was busy.
    if (this.#isPosted && !this.#closed) {
      this.#lateClose = { error }
      return
    }
    this.#grace?.cancel()
    this.#finish()
    // The partial frame is released only here, because a read may write to it until the socket has closed.
    this.#assembler.discard()
    this.#unsent.onClose()
    this.#options.onClose(this, this.#closeReason, error)
  }

  #finish(): void {
    if (this.#closed) return
    this.#closed = true
    this.#halfClosed?.cancel()
    this.#unmute?.cancel()
    const { requests, largeRequests, dispatcher } = this.#options
    requests.release(this.#partialCharge)
    this.#partialCharge = 0
    this.#queue.clear(requests)
    requests.forget(this)
    largeRequests.forget(this)
    this.#login?.pending.delete(this)
    dispatcher.forget(this.peer)
  }
}

function sizeOf(chunks: readonly Chunk[]): number {
  let size = 0
  for (let index = 0; index < chunks.length; index++) size += chunks[index]!.length
  return size
}
