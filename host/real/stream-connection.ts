// A connection that uses the public stream interface of its socket, so writes never complete synchronously. It serves
// TLS and Unix sockets. Bytes arrive as 'data' events, unless the socket has a faster way.

import type { Socket } from 'node:net'
import { areInMemory, type Chunk, dropChunks } from '../file-part.ts'
import { free } from '../memory/free.ts'
import { type Address, type Connection, type ConnectionEvents, NetworkError } from '../network.ts'
import type { FairScheduler } from './fair-scheduler.ts'
import { setImmediate } from './globals.ts'
import { Outbox, type OutboxOwner } from './outbox.ts'
import { resetIfOpen } from './reset.ts'
import { SendQueue } from './send-queue.ts'
import { addressOf, networkError } from './socket-facts.ts'
import { destroySockets } from './tls/destroy.ts'

/** Above this many unsent bytes `write` returns false. */
const HIGH_WATER_MARK = 1024 * 1024

/** Makes the socket pass bytes to `onBytes` instead of emitting them, whenever it can do so in order. */
type DirectReads = (socket: Socket, onBytes: (bytes: Uint8Array) => void) => void

export class StreamConnection implements Connection, OutboxOwner {
  readonly remote: Address
  readonly local: Address
  peerCertificate: Uint8Array | null = null
  onHandshake: (() => void) | null = null
  /** Its 'close' event ends the connection, during the handshake and after it. */
  readonly #transport: Socket
  readonly #sends: FairScheduler
  /** Starts the handshake of an accepted connection. */
  readonly #onStart: (() => void) | null
  /** Both are null until the handshake has succeeded. */
  #socket: Socket | null = null
  #queue: SendQueue | null = null
  #readDirectly: DirectReads | null = null
  #events: ConnectionEvents | null = null
  #error: NetworkError | null = null
  /** File parts being sent, and the output queued behind them or behind the handshake. */
  #outbox: Outbox | null = null
  #owesDrain = false
  #endsWhenSent = false
  #isPaused = false
  #isDestroyed = false
  #isClosed = false
  #hasEmittedClose = false

  constructor(transport: Socket, sends: FairScheduler, onStart: (() => void) | null) {
    this.remote = addressOf(transport.remoteAddress, transport.remotePort)
    this.local = addressOf(transport.localAddress, transport.localPort)
    this.#transport = transport
    this.#sends = sends
    this.#onStart = onStart
    transport.on('error', this.#onError)
    // Deferred: the TLS layer reports why a handshake failed after the transport has closed.
    transport.once('close', () => setImmediate(() => this.#onClose()))
  }

  /** `socket` is the transport itself, or a TLSSocket whose handshake has succeeded with this verified certificate. */
  open(socket: Socket, peerCertificate: Uint8Array | null, readDirectly: DirectReads | null = null): void {
    this.#socket = socket
    this.#readDirectly = readDirectly
    this.#queue = new SendQueue(socket, this.#sends, () => this.#onQueueEmpty())
    this.peerCertificate = peerCertificate
    if (socket !== this.#transport) socket.on('error', this.#onError)
    socket.on('end', () => (this.#events?.onEnd ? this.#events.onEnd() : this.end()))
    socket.allowHalfOpen = true
    this.onHandshake?.()
    if (this.#isDestroyed) return
    if (this.#events !== null) this.#read(socket)
    this.#outbox?.proceed()
  }

  /** Closes the connection; `onClose` reports the first error. */
  fail(error: NetworkError): void {
    this.#error ??= error
    this.destroy()
  }

  start(events: ConnectionEvents): void {
    const isStarted = this.#events !== null
    this.#events = events
    if (this.#isClosed) setImmediate(() => this.#emitClose())
    else if (isStarted) return
    else if (this.#socket !== null) this.#read(this.#socket)
    else if (!this.#transport.destroyed) this.#onStart?.()
  }

  #read(socket: Socket): void {
    if (this.#isDestroyed) return
    const onBytes = (bytes: Uint8Array): void => {
      if (!this.#isDestroyed) this.#events!.onBytes(bytes)
    }
    this.#readDirectly?.(socket, onBytes)
    if (this.#isPaused) socket.pause()
    else socket.resume()
    socket.on('data', (bytes: Buffer) => {
      onBytes(bytes)
      free(bytes)
    })
  }

  write(chunks: readonly Chunk[]): boolean {
    if (this.#isDestroyed || this.#endsWhenSent) {
      dropChunks(chunks)
      return true
    }
    if (this.#outbox !== null) this.#outbox.add(chunks)
    else if (this.#socket !== null && areInMemory(chunks)) {
      if (this.writeNow(chunks)) return true
    } else {
      const outbox = new Outbox(this, this.#sends, chunks)
      if (this.#socket !== null && outbox.send()) return true
      this.#outbox = outbox
    }
    this.#owesDrain = true
    return false
  }

  /** Like `write`, but bypasses the outbox. */
  writeNow(chunks: readonly Uint8Array[]): boolean {
    const queue = this.#queue!
    queue.add(chunks)
    return queue.size < HIGH_WATER_MARK
  }

  #onQueueEmpty(): void {
    if (this.#outbox !== null) this.#outbox.proceed()
    else this.#onSent()
  }

  /** The outbox, the queue or both have become empty. */
  #onSent(): void {
    if (this.#endsWhenSent) this.end()
    else this.#emitDrain()
  }

  unsentSize(): number {
    return (this.#queue?.size ?? 0) + (this.#outbox?.size ?? 0)
  }

  pause(): void {
    this.#isPaused = true
    this.#socket?.pause()
  }

  resume(): void {
    this.#isPaused = false
    // Reading from a destroyed transport would destroy the TLS socket, which is not safe at every moment (destroy.ts).
    if (this.#events !== null && !this.#isDestroyed) this.#socket?.resume()
  }

  end(): void {
    this.#endsWhenSent = true
    if (this.#socket === null) this.destroy()
    else if (this.#outbox === null && this.#queue?.size === 0) this.#socket.end()
  }

  destroy(): void {
    this.#isDestroyed = true
    this.#outbox?.drop()
    destroySockets(this.#socket, this.#transport)
  }

  reset(): void {
    if (!this.#endsWhenSent) resetIfOpen(this.#transport)
    this.destroy()
  }

  onOutboxEmpty(): void {
    this.#outbox = null
    // A full queue is no drain: #onQueueEmpty reports it.
    if (this.#queue!.size < HIGH_WATER_MARK) this.#onSent()
  }

  onUnreadable(error: Error): void {
    this.fail(new NetworkError('EIO', error.message))
  }

  /** An error in the TLS layer, such as a record that does not decrypt, does not close the socket by itself. */
  readonly #onError = (error: Error): void => {
    const { code, message } = networkError(error)
    this.fail(new NetworkError(code, 'reason' in error ? `TLS: ${error.reason}` : message))
  }

  #emitDrain(): void {
    if (!this.#owesDrain) return
    this.#owesDrain = false
    this.#events?.onDrain()
  }

  #onClose(): void {
    this.#isClosed = true
    this.destroy()
    this.#queue?.drop()
    this.#emitClose()
  }

  #emitClose(): void {
    if (this.#events === null || this.#hasEmittedClose) return
    this.#hasEmittedClose = true
    this.#events.onClose(this.#error)
  }
}
