// TCP, through node:net. TLS is in tls/.
//
// Bytes are received into one buffer for the whole process (`onread`). That takes a quarter to a half of the CPU per
// byte of 'data' events, which allocate 64 KiB per read. The rest of a large frame is received into its owner's buffer.
// A server's sockets do not accept the `onread` option, so the handle of an accepted socket is moved to a new Socket
// while it is still paused. That needs private parts of Node (internals.ts).
//
// Small output is copied into one buffer for the whole process. The operating system usually accepts it at once, and
// only unsent bytes keep their space in the buffer. Large output is written without a copy.

import { lookup, lookupService } from 'node:dns/promises'
import {
  type AddressInfo,
  createServer,
  type ListenOptions,
  type Server,
  Socket,
  type SocketConstructorOpts,
} from 'node:net'
import { hostname, networkInterfaces } from 'node:os'
import { areInMemory, type Chunk, dropChunks } from '../file-part.ts'
import type { Logger } from '../host.ts'
import { LogRateLimiter } from '../logging/log-rate-limiter.ts'
import { release, releaseAll } from '../memory/slab.ts'
import {
  type Address,
  type Connection,
  type ConnectionEvents,
  canonicalAddress,
  type Listener,
  type Network,
  NetworkError,
} from '../network.ts'
import type { TlsClientOptions, TlsOptions, TlsServerOptions } from '../tls.ts'
import { descriptors } from './descriptors.ts'
import { FairScheduler, type ScheduledTask } from './fair-scheduler.ts'
import { setImmediate, setTimeout } from './globals.ts'
import { onHandle, takeHandle, unsentSizeOf } from './internals.ts'
import { localNames, remoteNames } from './name-cache.ts'
import { Outbox, type OutboxOwner } from './outbox.ts'
import { resetIfOpen } from './reset.ts'
import { addressOf, type Destination, networkError } from './socket-facts.ts'
import { StreamConnection } from './stream-connection.ts'
import { realClock, realTimers } from './time.ts'
import { setV8Flag } from './v8-flags.ts'

/** The most that one read receives. More gains nothing (measured: 0.17 CPU s/GB at 64 KiB, 0.11 at 256 KiB). */
const receiveBufferSize = 256 * 1024

const sendBufferSize = 256 * 1024
/** Output of several chunks up to this size is copied together. */
const maxGatheredSize = 32 * 1024

/** Above this many unsent bytes `write` returns false. One fetch response fits while the next is prepared. */
const highWaterMark = 1024 * 1024

/** The kernel's default. The kernel caps the value at net.core.somaxconn. */
const backlog = 4096
/**
 * Listening sockets per port, each with its own backlog. A single one overflows when ten thousand clients connect at
 * once: 1,000 to 2,000 of 40,000 connections are reset before their response, against none with four.
 */
const acceptQueues = process.platform === 'linux' ? 4 : 1
/** How often, and at what interval, a broker retries the port lock while another one holds it. */
const MAX_LOCK_ATTEMPTS = 100
const LOCK_RETRY_MS = 10
/** SO_REUSEPORT: Linux spreads the connections over the sockets. */
const shared = { reusePort: acceptQueues > 1 }

/**
 * From this many accepted connections on, V8's young generation stops growing, until half of them have closed. It grows
 * with the objects that survive, and nearly all objects of an accept do: ten thousand connections take it to its 16 MB
 * maximum (32 MB resident; 147 MB in all instead of 112 MB) and a scavenge to 20 ms. With few connections little
 * survives, and a large young generation is cheap.
 */
const manyConnections = 1000
let acceptedCount = 0
let youngGrows = true

function countAccepted(change: 1 | -1): void {
  acceptedCount += change
  if (youngGrows && acceptedCount >= manyConnections) {
    youngGrows = false
    setV8Flag?.('--semi-space-growth-factor=1')
  } else if (!youngGrows && acceptedCount <= manyConnections / 2) {
    youngGrows = true
    setV8Flag?.('--semi-space-growth-factor=2')
  }
}

const receiveBuffer = new Uint8Array(receiveBufferSize)
const nothing = new Uint8Array(0)

const loadTls = () => import('./tls/handshakes.ts')

export class RealNetwork implements Network {
  readonly #logger: Logger
  readonly #acceptFailures = new LogRateLimiter(realClock)

  constructor(logger: Logger) {
    this.#logger = logger
  }

  /** The listener stays open after a failed accept(2), such as one for lack of memory or of descriptors. */
  readonly #acceptFailed = (error: Error): void => {
    const { code, message } = networkError(error)
    if (code === 'EMFILE' || code === 'ENFILE') descriptors.reclaim()
    if (this.#acceptFailures.take()) this.#logger.error('a connection could not be accepted', { error: message })
  }

  async listen(
    { host, port }: Address,
    onConnection: (connection: Connection) => void,
    tls?: () => TlsServerOptions,
  ): Promise<Listener> {
    const acceptor = tls === undefined ? null : new (await loadTls()).TlsAcceptor(tls, sends)
    const accept = (accepted: Socket): void => {
      const connection = acceptor === null ? adopt(accepted) : acceptor.accept(accepted)
      if (connection !== null) onConnection(connection)
    }
    const servers: Server[] = []
    const closeAll = async (): Promise<void> => {
      // This frees the port at once. Node's callback would also wait until every TLS connection has ended.
      for (const server of servers) server.close()
    }
    const bindHost = await hostToBind(host)
    // With SO_REUSEPORT a bind succeeds even if another broker has the port. So an exclusive bind checks the port
    // first, under a lock that keeps other brokers from doing the same.
    const lock = port === 0 || acceptQueues === 1 ? null : await lockPort(port)
    try {
      const probe = port !== 0 && acceptQueues > 1 ? await open({ host: bindHost, port }, accept) : null
      probe?.close()
      servers.push(await open({ host: bindHost, port, ...shared }, accept))
      const bound = servers[0]!.address() as AddressInfo
      while (servers.length < acceptQueues) {
        servers.push(await open({ host: bindHost, port: bound.port, ...shared }, accept))
      }
      for (const server of servers) server.on('error', this.#acceptFailed)
      return { address: { host, port: bound.port }, close: closeAll }
    } catch (error) {
      await closeAll()
      throw error
    } finally {
      lock?.close()
    }
  }

  connect(address: Address, tls?: TlsClientOptions): Promise<Connection> {
    return remoteNames.connect(address.host, (lookup) => this.#connect({ ...address, lookup }, tls))
  }

  #connect(address: Destination, tls?: TlsClientOptions): Promise<Connection> {
    if (tls !== undefined) return loadTls().then(({ connectTls }) => connectTls(address, tls, sends))
    return new Promise((resolve, reject) => {
      const connection = new RealConnection(null)
      connection.connect(address, (error) => {
        if (error === null) resolve(connection)
        else reject(error)
      })
    })
  }

  async checkTls(options: TlsOptions): Promise<string | null> {
    return (await loadTls()).checkOptions(options)
  }

  async rehearseTls(client: TlsOptions, server: TlsServerOptions): Promise<string | null> {
    return (await import('./tls/rehearsal.ts')).rehearse(client, server)
  }

  async addressesOf(host: string): Promise<readonly string[]> {
    try {
      return (await lookup(host, { all: true })).map(({ address }) => canonicalAddress(address))
    } catch (error) {
      throw networkError(error)
    }
  }

  ownAddresses(): readonly string[] {
    try {
      return Object.values(networkInterfaces()).flatMap((all = []) =>
        all.map(({ address }) => canonicalAddress(address)),
      )
    } catch {
      return [] // A sandbox may forbid the socket by which Linux lists its interfaces.
    }
  }

  /** The reverse lookup of the host name's address, like Java's InetAddress.getLocalHost().getCanonicalHostName(). */
  async ownName(): Promise<string> {
    const name = hostname()
    try {
      const { address } = await lookup(name, { order: 'ipv4first' })
      return (await lookupService(address, 0)).hostname
    } catch {
      return name // The name does not resolve, so it is used as it is.
    }
  }
}

/**
 * Chooses the address as Java does. A name with addresses of both families is bound at its IPv4 address. 0.0.0.0 means
 * all interfaces of both families, which node:net binds when it is given no host. Rejects with NetworkError.
 */
export async function hostToBind(host: string): Promise<string | undefined> {
  if (host === '' || host === '0.0.0.0') return undefined
  return (await localNames.addressesOf(host))[0]!.address
}

/** Rejects with NetworkError. */
function open(options: ListenOptions, onAccept: (accepted: Socket) => void): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer({ pauseOnConnect: true, noDelay: true, keepAlive: true }, onAccept)
    // Not `once`: an error without a handler would end the process.
    server.on('error', (error) => reject(networkError(error)))
    server.listen({ ...options, backlog }, () => resolve(server))
  })
}

/**
 * Locks a port by binding an abstract Unix socket, which only one process can hold. Returns null if the lock is not
 * available; the caller then binds the port without it.
 */
async function lockPort(port: number): Promise<Server | null> {
  for (let attempt = 0; attempt < MAX_LOCK_ATTEMPTS; attempt++) {
    try {
      return await open({ path: `\0milena ${port}` }, (socket) => socket.destroy())
    } catch (error) {
      if (!(error instanceof NetworkError) || error.code !== 'EADDRINUSE') return null
      await new Promise((resolve) => setTimeout(resolve, LOCK_RETRY_MS))
    }
  }
  return null
}

/** Moves an accepted socket's handle into a RealConnection. Returns null if the peer has already disconnected. */
function adopt(accepted: Socket): Connection | null {
  const handle = takeHandle(accepted)
  if (handle === null) return null
  countAccepted(1)
  descriptors.opened('connection')
  return new RealConnection(handle)
}

export function overStream(socket: Socket): Connection {
  const connection = new StreamConnection(socket, sends, null)
  connection.open(socket, null)
  return connection
}

/** node:net calls back with the socket as `this`: ten thousand connections need no closures of their own. */
class OwnedSocket extends Socket {
  owner: RealConnection | null = null
}

/** The buffer for the next read of the socket that was just read; undefined keeps its current buffer. */
let nextBuffer: Uint8Array | undefined = receiveBuffer

const reads = new FairScheduler(realTimers, 'resume')
const sends = new FairScheduler(realTimers, 'work')

const onread = {
  /** Called once when a socket is created, and right after each `callback`. */
  buffer: () => {
    const next = nextBuffer
    nextBuffer = receiveBuffer
    return next
  },
  /** Returning false pauses the socket. */
  callback(this: OwnedSocket, size: number, buffer: Uint8Array) {
    const { owner } = this
    const next = owner?.onRead(size, buffer)
    nextBuffer = next
    return owner === null || size < buffer.length || owner.mayKeepReading()
  },
}

let sendBuffer = Buffer.allocUnsafeSlow(sendBufferSize)
/** The start of the free space in `sendBuffer`. The bytes before it may be unsent. */
let sendStart = 0

function gather(chunks: readonly Uint8Array[], size: number): Uint8Array {
  if (size > sendBufferSize - sendStart) {
    sendBuffer = Buffer.allocUnsafeSlow(sendBufferSize)
    sendStart = 0
  }
  let position = sendStart
  for (let index = 0; index < chunks.length; index++) {
    const chunk = chunks[index]!
    sendBuffer.set(chunk, position)
    position += chunk.length
  }
  return sendBuffer.subarray(sendStart, position)
}

class RealConnection implements Connection, OutboxOwner, ScheduledTask {
  remote: Address = { host: '', port: 0 }
  readonly #socket: OwnedSocket
  #events: ConnectionEvents | null = null
  #error: NetworkError | null = null
  /** A write has returned false, and `onDrain` has not been called yet. */
  #owesDrain = false
  readonly #isAccepted: boolean
  #isDescriptorCounted: boolean
  /** The file parts being sent and the output queued behind them; null if there are none. */
  #outbox: Outbox | null = null
  #endsWhenSent = false
  #isPaused = false
  #isClosed = false
  #hasEmittedClose = false

  /** `handle` is that of an accepted socket, or null for a connection that is yet to `connect`. */
  constructor(handle: object | null) {
    const options = { ...(handle !== null && onHandle(handle)), onread, writableHighWaterMark: highWaterMark }
    const socket = new OwnedSocket(options as unknown as SocketConstructorOpts)
    socket.owner = this
    socket.allowHalfOpen = true
    socket.on('error', onError).on('drain', onDrain).on('end', onEnd).on('close', onClose)
    this.#socket = socket
    this.#isAccepted = handle !== null
    this.#isDescriptorCounted = this.#isAccepted
    this.#setRemote()
  }

  get local(): Address {
    const { localAddress, localPort } = this.#socket
    return addressOf(localAddress, localPort)
  }

  connect(address: Destination, done: (error: NetworkError | null) => void): void {
    let isDone = false
    const finish = (error: NetworkError | null): void => {
      if (isDone) return
      isDone = true
      done(error)
    }
    this.#socket.once('close', () => finish(this.#error ?? new NetworkError('ECONNRESET', 'closed while connecting')))
    this.#socket.connect({ host: address.host, port: address.port, lookup: address.lookup }, () => {
      this.#socket.setNoDelay(true)
      this.#socket.pause()
      this.#setRemote()
      finish(null)
    })
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (this.#isClosed) setImmediate(() => this.#emitClose())
    else this.#socket.resume()
  }

  write(chunks: readonly Chunk[]): boolean {
    const socket = this.#socket
    if (socket.destroyed || socket.writableEnded || this.#endsWhenSent) {
      dropChunks(chunks)
      return true
    }
    if (this.#outbox !== null) this.#outbox.add(chunks)
    else if (areInMemory(chunks)) return this.writeNow(chunks)
    else {
      const outbox = new Outbox(this, sends, chunks)
      if (outbox.send()) return true
      this.#outbox = outbox
    }
    this.#owesDrain = true
    return false
  }

  /** Like `write`, but bypasses the outbox. Used by Outbox, and when there is none. */
  writeNow(chunks: readonly Uint8Array[]): boolean {
    const socket = this.#socket
    let size = 0
    for (let index = 0; index < chunks.length; index++) size += chunks[index]!.length
    if (size > maxGatheredSize) this.#writeLarge(chunks)
    else if (chunks.length === 1) this.#writeOne(chunks[0]!)
    else this.#writeGathered(chunks, size)
    if (!socket.writableNeedDrain || socket.writableLength === 0) return true
    this.#owesDrain = true
    return false
  }

  #writeOne(chunk: Uint8Array): void {
    const socket = this.#socket
    socket.write(chunk)
    if (socket.writableLength === 0) release(chunk)
    else socket.write(nothing, () => release(chunk))
  }

  #writeGathered(chunks: readonly Uint8Array[], size: number): void {
    this.#socket.write(gather(chunks, size))
    releaseAll(chunks)
    if (this.#socket.writableLength > 0) sendStart += size
  }

  #writeLarge(chunks: readonly Uint8Array[]): void {
    const socket = this.#socket
    socket.cork()
    for (let index = 0; index < chunks.length; index++) socket.write(chunks[index]!)
    socket.uncork()
    // Released at once if possible, so that the next file piece reuses the memory while it is in the CPU cache.
    if (socket.writableLength === 0) releaseAll(chunks)
    // The callback runs in every case, also when the socket is destroyed.
    else socket.write(nothing, () => releaseAll(chunks))
  }

  unsentSize(): number {
    return unsentSizeOf(this.#socket) + (this.#outbox?.size ?? 0)
  }

  pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (!reads.isInterrupted(this)) this.#socket.resume()
  }

  /** Called after a read that filled its buffer. False pauses the socket until `proceed`. */
  mayKeepReading(): boolean {
    return this.#isPaused || reads.mayProceed(this)
  }

  /** Called by FairScheduler: reading may continue. */
  proceed(): void {
    if (!this.#isPaused) this.#socket.resume()
  }

  end(): void {
    if (this.#outbox === null) this.#socket.end()
    else this.#endsWhenSent = true
  }

  destroy(): void {
    this.#outbox?.drop()
    this.#socket.destroy()
    // The descriptor is closed at once, while the 'close' event comes in a later turn.
    this.#uncountDescriptor()
  }

  reset(): void {
    resetIfOpen(this.#socket)
    this.destroy()
  }

  #uncountDescriptor(): void {
    if (this.#isDescriptorCounted) descriptors.closed('connection')
    this.#isDescriptorCounted = false
  }

  /** Returns the buffer for the next read; undefined keeps the current one. */
  onRead(size: number, buffer: Uint8Array): Uint8Array | undefined {
    const events = this.#events
    if (events === null) return undefined
    events.onBytes(size === buffer.length ? buffer : buffer.subarray(0, size))
    const next = events.receiveInto?.() ?? receiveBuffer
    return next === buffer ? undefined : next
  }

  onError(error: unknown): void {
    this.#error ??= networkError(error)
  }

  onDrain(): void {
    if (this.#outbox !== null) this.#outbox.proceed()
    else this.#emitDrain()
  }

  onEnd(): void {
    if (this.#events?.onEnd) this.#events.onEnd()
    else this.end()
  }

  /** Called by Outbox when the socket has accepted all of its output. Never called within `write`. */
  onOutboxEmpty(): void {
    this.#outbox = null
    if (this.#endsWhenSent) this.#socket.end()
    else this.#emitDrain()
  }

  /** Called by Outbox when a file part cannot be read, so the response cannot be completed. */
  onUnreadable(error: Error): void {
    this.#error ??= new NetworkError('EIO', error.message)
    this.#socket.destroy()
  }

  #emitDrain(): void {
    if (!this.#owesDrain) return
    this.#owesDrain = false
    this.#events?.onDrain()
  }

  onClose(): void {
    this.#isClosed = true
    this.#outbox?.drop()
    if (this.#isAccepted) countAccepted(-1)
    this.#uncountDescriptor()
    this.#emitClose()
  }

  #emitClose(): void {
    if (this.#events === null || this.#hasEmittedClose) return
    this.#hasEmittedClose = true
    this.#events.onClose(this.#error)
  }

  #setRemote(): void {
    const { remoteAddress, remotePort } = this.#socket
    this.remote = addressOf(remoteAddress, remotePort)
  }
}

function onError(this: OwnedSocket, error: unknown): void {
  this.owner?.onError(error)
}

function onDrain(this: OwnedSocket): void {
  this.owner?.onDrain()
}

function onEnd(this: OwnedSocket): void {
  this.owner?.onEnd()
}

function onClose(this: OwnedSocket): void {
  this.owner?.onClose()
}
