// A connection over a TLSSocket. Node does not read such a socket into a buffer of ours (`onread`), so bytes arrive as
// 'data' events, one TLS record each, and its writes never complete synchronously.

import type { Socket } from 'node:net'
import type { TLSSocket } from 'node:tls'
import { areInMemory, type Chunk, dropChunks } from '../../file-part.ts'
import { releaseAll } from '../../memory/slab.ts'
import { type Address, type Connection, type ConnectionEvents, NetworkError } from '../../network.ts'
import type { FairScheduler } from '../fair-scheduler.ts'
import { setImmediate } from '../globals.ts'
import { Outbox, type OutboxOwner } from '../outbox.ts'
import { addressOf, networkError } from '../socket-facts.ts'

/** Above this many unsent bytes `write` returns false. */
const HIGH_WATER_MARK = 1024 * 1024

export class TlsConnection implements Connection, OutboxOwner {
  readonly remote: Address
  readonly local: Address
  peerCertificate: Uint8Array | null = null
  onHandshake: (() => void) | null = null
  /** Its 'close' event ends the connection, during the handshake and after it. */
  readonly #transport: Socket
  readonly #sends: FairScheduler
  /** Starts the handshake of an accepted connection. */
  readonly #onStart: (() => void) | null
  /** null until the handshake has succeeded. */
  #socket: TLSSocket | null = null
  #events: ConnectionEvents | null = null
  #error: NetworkError | null = null
  /** File parts being sent, and the output queued behind them or behind the handshake. */
  #outbox: Outbox | null = null
  /** Chunks that the socket has been given. They are released when it has sent them, or has closed. */
  readonly #writes = new Set<readonly Uint8Array[]>()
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

  /** The handshake has succeeded, and the peer's certificate, if it sent one, is verified. */
  secure(socket: TLSSocket): void {
    this.#socket = socket
    this.peerCertificate = socket.getPeerX509Certificate()?.raw ?? null
    if (socket !== this.#transport) socket.on('error', this.#onError)
    socket.on('end', () => this.end())
    socket.allowHalfOpen = true
    this.onHandshake?.()
    if (this.#isDestroyed) return
    if (this.#events !== null) this.#read(socket, this.#events)
    this.#outbox?.proceed()
  }

  /** Closes the connection; `onClose` reports the first error. */
  fail(error: NetworkError): void {
    this.#error ??= error
    this.destroy()
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (this.#isClosed) setImmediate(() => this.#emitClose())
    else if (this.#socket !== null) this.#read(this.#socket, events)
    else if (!this.#transport.destroyed) this.#onStart?.()
  }

  #read(socket: TLSSocket, events: ConnectionEvents): void {
    if (this.#isPaused) socket.pause()
    socket.on('data', (bytes: Buffer) => {
      if (!this.#isDestroyed) events.onBytes(bytes)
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

  /** Like `write`, but bypasses the outbox. Corked chunks share TLS records and one system call. */
  writeNow(chunks: readonly Uint8Array[]): boolean {
    const socket = this.#socket!
    const last = chunks.length - 1
    if (last < 0) return true
    this.#writes.add(chunks)
    socket.cork()
    for (let index = 0; index < last; index++) socket.write(chunks[index]!)
    socket.write(chunks[last]!, () => this.#onWritten(chunks))
    socket.uncork()
    return socket.writableLength < HIGH_WATER_MARK
  }

  #onWritten(chunks: readonly Uint8Array[]): void {
    if (this.#writes.delete(chunks)) releaseAll(chunks)
    if (this.#writes.size > 0 || this.#isDestroyed) return
    if (this.#outbox !== null) this.#outbox.proceed()
    else this.#emitDrain()
  }

  /** Node counts a write in full until all of it is sent. */
  unsentSize(): number {
    return (this.#socket?.writableLength ?? 0) + (this.#outbox?.size ?? 0)
  }

  pause(): void {
    this.#isPaused = true
    this.#socket?.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (this.#events !== null) this.#socket?.resume()
  }

  end(): void {
    this.#endsWhenSent = true
    if (this.#socket === null) this.destroy()
    else if (this.#outbox === null) this.#socket.end()
  }

  destroy(): void {
    this.#isDestroyed = true
    this.#outbox?.drop()
    this.#socket?.destroy()
    this.#transport.destroy()
  }

  onOutboxEmpty(): void {
    this.#outbox = null
    if (this.#endsWhenSent) this.#socket?.end()
    else this.#emitDrain()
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
    for (const chunks of this.#writes) releaseAll(chunks)
    this.#writes.clear()
    this.#emitClose()
  }

  #emitClose(): void {
    if (this.#events === null || this.#hasEmittedClose) return
    this.#hasEmittedClose = true
    this.#events.onClose(this.#error)
  }
}
