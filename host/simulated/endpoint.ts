// One end of a simulated connection. Its output flows in order:
//
//   unsent ──(at most windowSize in flight)──▶ peer's received ──(started, not paused)──▶ peer's onBytes
//
// A peer that does not read fills the window, then the sender's unsent queue, and `write` returns false.

import { DiskError } from '../disk.ts'
import { type Chunk, dropChunks, type FilePart, isPart } from '../file-part.ts'
import { release } from '../memory/slab.ts'
import { type Address, type Connection, type ConnectionEvents, NetworkError } from '../network.ts'
import { HANDSHAKE_FAILED } from '../tls.ts'
import type { SeededRandom } from './random.ts'
import type { VirtualTime } from './virtual-time.ts'

/** Above this many unsent bytes `write` returns false, as on a real connection. */
const highWaterMark = 1024 * 1024

/** Bytes that kernels and wire hold between two ends. */
const windowSize = 256 * 1024

const maxChunkSize = 64 * 1024

export type Sent = Uint8Array | 'end'

/** The owner of one end of a connection (node.ts). */
export interface Process {
  /** False once the process has ended; none of its callbacks run after that. */
  readonly isAlive: boolean
  /** The process is paused or in a blocking call. The operating system still receives and accepts for it. */
  readonly isSuspended: boolean
  /** A blocking call of the process hangs, so whatever it has sent since has not left. */
  readonly isHung: boolean
  /** Blocking calls have put the process this far ahead of the simulation (event-loop.ts). */
  readonly aheadMs: number
  /** Runs a callback of the process: at once, when it is no longer suspended, or never if the process has ended. */
  dispatch(run: () => void): void
}

/** What lies between the two ends (network.ts). */
export interface Wire {
  readonly time: VirtualTime
  readonly random: SeededRandom
  /** The chance that a chunk's arrival resets its connection instead. */
  readonly resetChance: number
  /** Nothing passes in this direction. */
  isCut(from: string, to: string): boolean
  /** Calls the endpoint's `onHealed` when its direction is open again, even if it has been closed meanwhile. */
  awaitHealing(endpoint: Endpoint): void
  drawLatency(): number
  forget(endpoint: Endpoint): void
  /** Gets what is about to arrive from `sender`, and calls `arrive` now or later. A reset counts as an `end`. */
  intercept(sender: Endpoint, sent: Sent, arrive: () => void): void
}

export class Endpoint implements Connection {
  readonly local: Address
  readonly remote: Address
  readonly host: Process
  peerCertificate: Uint8Array | null = null
  onHandshake: (() => void) | null = null
  /** Accepted by a TLS listener from a client without TLS: the first bytes close the connection. */
  awaitsHandshake = false
  readonly #wire: Wire
  #peer: Endpoint | null = null
  #events: ConnectionEvents | null = null

  readonly #unsent: Chunk[] = []
  #unsentSize = 0
  /** Sent, and not yet taken by the peer's onBytes. */
  #inFlightSize = 0
  /** No chunk arrives before this time, which keeps the chunks in order. */
  #lastArrivalMs = 0
  #delayedUntilMs = 0
  /** Sent and not arrived, in order. The first `#heldCount` of them are overdue because of a partition. */
  readonly #inTransit: Sent[] = []
  #heldCount = 0
  #needsDrain = false
  #isEnding = false
  #endIsSent = false
  /** The peer takes this side's end for a reset, and not for a half-close. */
  #isReset = false

  readonly #received: Sent[] = []
  /** The buffer for the next read, from the owner's last `receiveInto`. */
  #target: Uint8Array | null = null
  #isPaused = false
  #deliveryIsDue = false
  #peerHasEnded = false

  #isClosed = false
  #closeIsTold = false
  #error: NetworkError | null = null

  constructor(wire: Wire, host: Process, local: Address, remote: Address) {
    this.#wire = wire
    this.host = host
    this.local = local
    this.remote = remote
  }

  join(peer: Endpoint): void {
    this.#peer = peer
    peer.#peer = this
  }

  get peer(): Endpoint {
    if (this.#peer === null) throw new Error('endpoint without a peer')
    return this.#peer
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (this.#isClosed) this.#later(() => this.#tellClose())
    else {
      if (this.onHandshake !== null && !this.awaitsHandshake) this.onHandshake()
      this.#deliverLater()
    }
  }

  write(chunks: readonly Chunk[]): boolean {
    if (this.#isClosed || this.#isEnding) {
      dropChunks(chunks)
      return true
    }
    for (const chunk of chunks) {
      if (chunk.length === 0) {
        dropChunks([chunk])
        continue
      }
      this.#unsent.push(chunk)
      this.#unsentSize += chunk.length
    }
    this.#send()
    if (this.#unsentSize >= highWaterMark) this.#needsDrain = true
    return !this.#needsDrain
  }

  unsentSize(): number {
    return this.#unsentSize
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
    this.#deliverLater()
  }

  end(): void {
    if (this.#isClosed) return
    this.#isEnding = true
    this.#send()
  }

  destroy(): void {
    if (this.#isClosed) return
    // Closing with unread input makes the operating system send a reset.
    if (this.#received.length > 0) this.resetPeer(this.host.aheadMs + this.#wire.drawLatency())
    else if (!this.#endIsSent) this.#transmit('end')
    this.#close()
  }

  /** The reset takes `latencyMs`, and does not overtake bytes that are delayed. */
  resetPeer(latencyMs: number): void {
    const delayMs = Math.max(0, this.#delayedUntilMs - this.#wire.time.nowMs) + latencyMs
    const arrive = () => this.peer.fail('ECONNRESET', 'connection reset by peer')
    this.#wire.time.schedule(delayMs, () => this.#wire.intercept(this, 'end', arrive))
  }

  reset(): void {
    this.#isReset = true
    // Only what a cut holds back is still with the sender. A delayed packet arrives all the same.
    if (this.#wire.isCut(this.local.host, this.remote.host)) this.#inTransit.fill('end')
    this.destroy()
  }

  /** The connection is lost. */
  fail(code: string, message: string): void {
    if (this.#isClosed) return
    this.#error = new NetworkError(code, message)
    this.#close()
  }

  onHealed(): void {
    for (; this.#heldCount > 0; this.#heldCount--) this.#scheduleArrival()
  }

  /** What is sent from now on arrives no sooner than in `delayMs`, as when a lost packet is retransmitted late. */
  delay(delayMs: number): void {
    this.#delayedUntilMs = this.#wire.time.nowMs + delayMs
    this.#lastArrivalMs = Math.max(this.#lastArrivalMs, this.#delayedUntilMs)
  }

  #send(): void {
    const { random } = this.#wire
    while (this.#unsent.length > 0 && this.#inFlightSize < windowSize) {
      const first = this.#unsent[0]!
      if (isPart(first)) {
        if (this.#hasPiece(first)) continue
        return
      }
      const limit = Math.min(maxChunkSize, windowSize - this.#inFlightSize)
      // Usually all available bytes and sometimes only a few, so that frames arrive split at any position.
      const size = Math.min(first.length, random.chance(0.1) ? random.between(1, Math.min(limit, 100)) : limit)
      // Copied: the receiver's buffer is not the sender's.
      const chunk = new Uint8Array(first.subarray(0, size))
      if (size === first.length) {
        this.#unsent.shift()
        release(first)
      } else this.#unsent[0] = first.subarray(size)
      this.#unsentSize -= size
      this.#inFlightSize += size
      this.#transmit(chunk)
    }
    if (this.#unsent.length > 0) return
    if (this.#isEnding && !this.#endIsSent) {
      this.#endIsSent = true
      this.#transmit('end')
      this.#closeWhenEnded()
    }
    if (this.#needsDrain) {
      this.#needsDrain = false
      this.#later(() => {
        if (!this.#isClosed) this.#events?.onDrain()
      })
    }
  }

  /** Queues the part's next piece ahead of its remainder. False: the piece is not read yet, or is unreadable. */
  #hasPiece(part: FilePart): boolean {
    try {
      const piece = part.take(() => this.#send())
      if (piece === null) return false
      if (part.leftSize === 0) this.#unsent[0] = piece
      else this.#unsent.unshift(piece)
      return true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
      this.#error = new NetworkError('EIO', error.message)
      this.destroy()
      return false
    }
  }

  #transmit(sent: Sent): void {
    this.#inTransit.push(sent)
    if (this.host.isHung) this.host.dispatch(() => this.#scheduleArrival())
    else this.#scheduleArrival()
  }

  #scheduleArrival(): void {
    const { time } = this.#wire
    const arrivalMs = Math.max(this.#lastArrivalMs, time.nowMs + this.host.aheadMs + this.#wire.drawLatency())
    this.#lastArrivalMs = arrivalMs
    time.schedule(arrivalMs - time.nowMs, () => {
      if (this.#wire.isCut(this.local.host, this.remote.host)) {
        this.#heldCount++
        this.#wire.awaitHealing(this)
      } else {
        const sent = this.#inTransit.shift()!
        this.#wire.intercept(this, sent, () => this.peer.#arrive(sent))
      }
    })
  }

  #arrive(sent: Sent): void {
    if (this.#isClosed || !this.host.isAlive) return
    if (this.#wire.resetChance > 0 && this.#wire.random.chance(this.#wire.resetChance)) {
      this.peer.fail('ECONNRESET', 'connection reset by the network')
      this.fail('ECONNRESET', 'connection reset by the network')
      return
    }
    this.#received.push(sent)
    if (this.host.isSuspended) this.#deliverLater()
    else this.#deliver()
  }

  #deliverLater(): void {
    if (this.#deliveryIsDue) return
    this.#deliveryIsDue = true
    this.#later(() => {
      this.#deliveryIsDue = false
      this.#deliver()
    })
  }

  #deliver(): void {
    while (this.#events !== null && !this.#isPaused && !this.#isClosed) {
      const sent = this.#received.shift()
      if (sent === undefined) return
      if (sent === 'end') {
        this.#peerHasEnded = true
        if (this.#events.onEnd && !this.peer.#isReset) this.#events.onEnd()
        else this.end()
        this.#closeWhenEnded()
        return
      }
      if (this.awaitsHandshake) {
        this.#error = new NetworkError(HANDSHAKE_FAILED, 'the peer does not use TLS; check its security protocol')
        this.destroy()
        return
      }
      this.peer.#onTaken(this.#receive(sent, this.#events))
    }
  }

  /** Delivers bytes, and returns how many went into the buffer that the owner supplied. */
  #receive(sent: Uint8Array, events: ConnectionEvents): number {
    const target = this.#target
    const size = target === null ? sent.length : Math.min(sent.length, target.length)
    const bytes = sent.subarray(0, size)
    if (size < sent.length) this.#received.unshift(sent.subarray(size))
    if (target === null) events.onBytes(bytes)
    else {
      target.set(bytes)
      events.onBytes(target.subarray(0, size))
    }
    // The buffer is overwritten, so a receiver that kept a view reads garbage, as with the real network.
    bytes.fill(0xdb)
    this.#target = events.receiveInto?.() ?? null
    return size
  }

  #closeWhenEnded(): void {
    if (this.#endIsSent && this.#peerHasEnded) this.#close()
  }

  #onTaken(size: number): void {
    this.#inFlightSize -= size
    this.host.dispatch(() => {
      if (!this.#isClosed) this.#send()
    })
  }

  #close(): void {
    if (this.#isClosed) return
    this.#isClosed = true
    dropChunks(this.#unsent)
    this.#unsent.length = 0
    this.#unsentSize = 0
    this.#wire.forget(this)
    this.#later(() => this.#tellClose())
  }

  #tellClose(): void {
    if (this.#events === null || this.#closeIsTold) return
    this.#closeIsTold = true
    this.#events.onClose(this.#error)
  }

  #later(run: () => void): void {
    this.#wire.time.schedule(0, () => this.host.dispatch(run))
  }
}
