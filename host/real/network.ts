// TCP, through node:net.
//
// Bytes are received into one buffer for the whole process (`onread`): measured half to a quarter of the CPU per byte
// of 'data' events, which allocate 64 KiB a read. The rest of a large frame is received where its owner wants it. A
// server's sockets do not take that option, so an accepted connection is taken off its socket (paused, hence before the
// first read) and given to a new one.
//
// Small output is gathered in one buffer for the whole process, which the operating system as a rule takes at once;
// only what it does not take keeps its place there. Large output goes out as it lies.

import { lookup, lookupService } from 'node:dns/promises'
import {
  type AddressInfo,
  createServer,
  type ListenOptions,
  type Server,
  Socket,
  type SocketConstructorOpts,
} from 'node:net'
import { hostname } from 'node:os'
import { types } from 'node:util'
import { setFlagsFromString } from 'node:v8'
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
import { descriptors } from './descriptors.ts'
import { setImmediate, setTimeout } from './globals.ts'
import { Outbox, type OutboxOwner } from './outbox.ts'
import { realClock, realTimers } from './time.ts'
import { type Sharer, TurnShare } from './turn-share.ts'

/** One read takes at most this much; larger brings nothing more (measured: 64 KiB 0.17, 256 KiB 0.11 CPU s/GB). */
const receiveBufferSize = 256 * 1024

const sendBufferSize = 256 * 1024
/** Output of several chunks up to this size is copied together. */
const maxGatheredSize = 32 * 1024

/** Unsent bytes above which `write` answers false: enough for a fetch answer to be in flight while the next is made. */
const highWaterMark = 1024 * 1024

/** As the kernel's default, which it cuts to net.core.somaxconn. */
const backlog = 4096
/**
 * Listening sockets per port, each with `backlog` connections that wait to be accepted. One overflowed when ten
 * thousand clients came at once: of 40,000 visits 1,000 to 2,000 were reset before they were answered; with four none.
 */
const acceptQueues = process.platform === 'linux' ? 4 : 1
/** How often and for how long who opens a port waits for another who does. */
const MAX_TURNS = 100
const TURN_MS = 10
/** SO_REUSEPORT: Linux spreads the connections over the sockets. */
const shared = { reusePort: acceptQueues > 1 }

/**
 * With so many connections accepted and open the young generation grows no more, until they are half as many. It grows
 * by what survives, and of an accept nearly everything does: ten thousand took it to its 16 MB (32 MB resident, 147 MB
 * in all; so 112 MB), and a scavenge to 20 ms. With few connections little survives, and a large one is cheap.
 */
const manyConnections = 1000
let acceptedCount = 0
let youngGrows = true

function countAccepted(change: 1 | -1): void {
  acceptedCount += change
  if (youngGrows && acceptedCount >= manyConnections) {
    youngGrows = false
    setFlagsFromString('--semi-space-growth-factor=1')
  } else if (!youngGrows && acceptedCount <= manyConnections / 2) {
    youngGrows = true
    setFlagsFromString('--semi-space-growth-factor=2')
  }
}

const receiveBuffer = new Uint8Array(receiveBufferSize)
const nothing = new Uint8Array(0)

function networkError(error: unknown): NetworkError {
  if (!types.isNativeError(error)) return new NetworkError('UNKNOWN', String(error))
  return new NetworkError('code' in error ? String(error.code) : 'UNKNOWN', error.message)
}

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

  async listen({ host, port }: Address, onConnection: (connection: Connection) => void): Promise<Listener> {
    const accept = (accepted: Socket): void => {
      const connection = adopt(accepted)
      if (connection !== null) onConnection(connection)
    }
    const servers: Server[] = []
    const closeAll = async (): Promise<void> => {
      await Promise.all(servers.map(close))
    }
    const bindHost = await hostToBind(host)
    // Sockets that share a port would share it with another broker too: the first look is one that does not, and
    // nobody else looks meanwhile.
    const turn = port === 0 || acceptQueues === 1 ? null : await takeTurn(port)
    try {
      if (port !== 0 && acceptQueues > 1) await close(await open({ host: bindHost, port }, accept))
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
      if (turn !== null) await close(turn)
    }
  }

  connect(address: Address): Promise<Connection> {
    return new Promise((resolve, reject) => {
      const connection = new RealConnection({})
      connection.connect(address, (error) => {
        if (error === null) resolve(connection)
        else reject(error)
      })
    })
  }

  async addressesOf(host: string): Promise<readonly string[]> {
    try {
      return (await lookup(host, { all: true })).map(({ address }) => canonicalAddress(address))
    } catch (error) {
      throw networkError(error)
    }
  }

  /** As InetAddress.getLocalHost().getCanonicalHostName() in Java: the name that its address has. */
  async ownName(): Promise<string> {
    const name = hostname()
    try {
      const { address } = await lookup(name, { order: 'ipv4first' })
      return (await lookupService(address, 0)).hostname
    } catch {
      return name // nobody else knows more of it
    }
  }
}

/**
 * Chooses the address as Java does. A name with addresses of both families is bound at its IPv4 address. 0.0.0.0 means
 * all interfaces of both families, which node:net binds when it is given no host. Rejects with NetworkError.
 */
export async function hostToBind(host: string): Promise<string | undefined> {
  if (host === '' || host === '0.0.0.0') return undefined
  try {
    return (await lookup(host, { order: 'ipv4first' })).address
  } catch (error) {
    throw networkError(error)
  }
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
 * A socket with a name and no file, which one process at a time can have. null: there is none to be had, which keeps
 * nobody from a port that is free.
 */
async function takeTurn(port: number): Promise<Server | null> {
  for (let attempt = 0; attempt < MAX_TURNS; attempt++) {
    try {
      return await open({ path: `\0milena ${port}` }, (stranger) => stranger.destroy())
    } catch (error) {
      if (!(error instanceof NetworkError) || error.code !== 'EADDRINUSE') return null
      await new Promise((resolve) => setTimeout(resolve, TURN_MS))
    }
  }
  return null
}

function close(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve())
  })
}

/** null when the peer is gone already. */
function adopt(accepted: Socket): Connection | null {
  const holder = accepted as unknown as { _handle: object | null }
  const handle = holder._handle
  holder._handle = null
  accepted.destroy()
  if (handle === null) return null
  countAccepted(1)
  descriptors.opened('connection')
  return new RealConnection({ handle, manualStart: true })
}

/** node:net calls back with the socket as `this`: ten thousand connections need no closures of their own. */
class OwnedSocket extends Socket {
  owner: RealConnection | null = null
}

/** What node:net does not tell otherwise. */
interface SocketInside {
  readonly writableLength: number
  /** `writelen`: of the write under way. */
  readonly _writableState: { readonly writelen: number }
  readonly _handle: { readonly writeQueueSize: number } | null
}

/** What the next read of the socket that has just been read goes into; undefined: the same as before. */
let nextBuffer: Uint8Array | undefined = receiveBuffer

const reads = new TurnShare({ clock: realClock, timers: realTimers }, 'resume')
const sends = new TurnShare({ clock: realClock, timers: realTimers }, 'work')

const onread = {
  /** Asked once when a socket begins, and right after each `callback`. */
  buffer: () => {
    const next = nextBuffer
    nextBuffer = receiveBuffer
    return next
  },
  /** Answers whether the socket is read on. */
  callback(this: OwnedSocket, size: number, buffer: Uint8Array) {
    const { owner } = this
    const next = owner?.onRead(size, buffer)
    nextBuffer = next
    return owner === null || size < buffer.length || owner.mayReadOn()
  },
}

let sendBuffer = Buffer.allocUnsafeSlow(sendBufferSize)
/** Before this lie bytes that are not sent yet. */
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

class RealConnection implements Connection, OutboxOwner, Sharer {
  remote: Address = { host: '', port: 0 }
  readonly #socket: OwnedSocket
  #events: ConnectionEvents | null = null
  #error: NetworkError | null = null
  /** A write has answered false. */
  #owesDrain = false
  readonly #isAccepted: boolean
  #isDescriptorCounted: boolean
  /** Parts of files that are being sent, and what waits behind them; null: there are none. */
  #outbox: Outbox | null = null
  #endsWhenSent = false
  #isPaused = false
  #isClosed = false
  #closeIsTold = false

  /** `handle` and `manualStart` are options of node:net that its types leave out. */
  constructor(accepted: { handle?: object; manualStart?: boolean }) {
    const options = { ...accepted, onread, writableHighWaterMark: highWaterMark }
    const socket = new OwnedSocket(options as unknown as SocketConstructorOpts)
    socket.owner = this
    socket.on('error', onError).on('drain', onDrain).on('close', onClose)
    this.#socket = socket
    this.#isAccepted = accepted.handle !== undefined
    this.#isDescriptorCounted = this.#isAccepted
    this.#setRemote()
  }

  get local(): Address {
    const { localAddress, localPort } = this.#socket
    return address(localAddress, localPort)
  }

  connect(address: Address, done: (error: NetworkError | null) => void): void {
    let isDone = false
    const finish = (error: NetworkError | null): void => {
      if (isDone) return
      isDone = true
      done(error)
    }
    this.#socket.once('close', () => finish(this.#error ?? new NetworkError('ECONNRESET', 'closed while connecting')))
    this.#socket.connect({ host: address.host, port: address.port }, () => {
      this.#socket.setNoDelay(true)
      this.#socket.pause()
      this.#setRemote()
      finish(null)
    })
  }

  start(events: ConnectionEvents): void {
    this.#events = events
    if (this.#isClosed) setImmediate(() => this.#tellClose())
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
      // A peer that ends its half gets the rest all the same.
      socket.allowHalfOpen = true
    }
    this.#owesDrain = true
    return false
  }

  /** For Outbox, and when there is none: as `write`. */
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
    // At once where it can be: the next piece of a file is read into the same memory, while the cache holds it.
    if (socket.writableLength === 0) releaseAll(chunks)
    // Called however it ends, also when the socket is destroyed.
    else socket.write(nothing, () => releaseAll(chunks))
  }

  unsentSize(): number {
    const { writableLength, _writableState, _handle } = this.#socket as unknown as SocketInside
    const laterSize = this.#outbox?.size ?? 0
    if (writableLength === 0 || _handle === null) return writableLength + laterSize
    // Node counts a write as a whole until it has ended; libuv, what the system has taken of it.
    const { writelen } = _writableState
    return writableLength - writelen + Math.min(writelen, _handle.writeQueueSize) + laterSize
  }

  pause(): void {
    this.#isPaused = true
    this.#socket.pause()
  }

  resume(): void {
    this.#isPaused = false
    if (!reads.isInterrupted(this)) this.#socket.resume()
  }

  /** After a read that was full. */
  mayReadOn(): boolean {
    return this.#isPaused || reads.mayGoOn(this)
  }

  /** TurnShare: with reading. */
  goOn(): void {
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

  #uncountDescriptor(): void {
    if (this.#isDescriptorCounted) descriptors.closed('connection')
    this.#isDescriptorCounted = false
  }

  /** Answers where the next bytes go; undefined: where these went. */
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
    if (this.#outbox !== null) this.#outbox.goOn()
    else this.#tellDrain()
  }

  /** Outbox: the socket has been given all of it, and takes more. Not called within `write`. */
  onOutboxEmpty(): void {
    this.#outbox = null
    this.#socket.allowHalfOpen = false
    if (this.#endsWhenSent || this.#socket.readableEnded) this.#socket.end()
    else this.#tellDrain()
  }

  /** Outbox: what was announced cannot be sent. */
  onUnreadable(error: Error): void {
    this.#error ??= new NetworkError('EIO', error.message)
    this.#socket.destroy()
  }

  #tellDrain(): void {
    if (!this.#owesDrain) return
    this.#owesDrain = false
    this.#events?.onDrain()
  }

  onClose(): void {
    this.#isClosed = true
    this.#outbox?.drop()
    if (this.#isAccepted) countAccepted(-1)
    this.#uncountDescriptor()
    this.#tellClose()
  }

  #tellClose(): void {
    if (this.#events === null || this.#closeIsTold) return
    this.#closeIsTold = true
    this.#events.onClose(this.#error)
  }

  #setRemote(): void {
    const { remoteAddress, remotePort } = this.#socket
    this.remote = address(remoteAddress, remotePort)
  }
}

function onError(this: OwnedSocket, error: unknown): void {
  this.owner?.onError(error)
}

function onDrain(this: OwnedSocket): void {
  this.owner?.onDrain()
}

function onClose(this: OwnedSocket): void {
  this.owner?.onClose()
}

/** A dual-stack listener shows IPv4 peers as ::ffff:127.0.0.1; logs and quotas know them by their IPv4 address. */
function address(host: string | undefined, port: number | undefined): Address {
  return { host: (host ?? '').replace(/^::ffff:/, ''), port: port ?? 0 }
}
