// Unix sockets in a private directory. It lies beside the data, where no cleaner of temporary files looks. It is a
// temporary directory only if the data's file system has no sockets, as the shared folders of Docker Desktop have none,
// or if the path is too long for a socket's address on a system other than Linux.

import {
  closeSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  utimesSync,
} from 'node:fs'
import { connect as connectSocket, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve as resolvePath } from 'node:path'
import type { Logger } from '../host.ts'
import type { SocketDirectory } from '../local-etcd.ts'
import { LogRateLimiter } from '../logging/log-rate-limiter.ts'
import { type Connection, NetworkError } from '../network.ts'
import { every } from '../scheduling/every.ts'
import { overStream } from './network.ts'
import { networkError } from './socket-facts.ts'
import { realClock, realTimers } from './time.ts'

const PREFIX = 'milena-sockets-'
/** A socket that accepts connections for as long as the directory's process runs. */
const ALIVE = 'alive'
/** Of a socket's address on macOS. Linux allows four bytes more. */
const MAX_ADDRESS_SIZE = 103
/** These leave room for the longest name of a socket, and for that of a temporary directory. */
const MAX_DIRECTORY_SIZE = 84
const MAX_PARENT_SIZE = 60
const UPKEEP_INTERVAL_MS = 2000
/** Cleaners delete what has not been touched for days, and Kafka's examples keep even the data in /tmp. */
const TOUCH_INTERVAL_MS = 3_600_000
/** The process of a younger directory may be just about to listen. */
const MIN_ABANDONED_AGE_MS = 10_000

type OnConnection = (connection: Connection) => void

/** Linux reaches a socket with a long path through a descriptor of its directory, which is open until `release`. */
function addressOf(path: string): { readonly address: string; release(): void } {
  if (Buffer.byteLength(path) <= MAX_ADDRESS_SIZE || process.platform !== 'linux')
    return { address: path, release() {} }
  const descriptor = openSync(dirname(path), 'r')
  return { address: `/proc/self/fd/${descriptor}/${basename(path)}`, release: () => closeSync(descriptor) }
}

export async function connect(path: string): Promise<Connection> {
  try {
    const { address, release } = addressOf(path)
    return await new Promise<Connection>((resolve, reject) => {
      const socket = connectSocket({ path: address }, () => resolve(overStream(socket)))
      socket.once('error', reject)
    }).finally(release)
  } catch (error) {
    throw networkError(error)
  }
}

/** Resolves to the function that stops listening. */
async function listenAt(path: string, onConnection: OnConnection): Promise<() => void> {
  const server = createServer({ pauseOnConnect: true }, (socket) => onConnection(overStream(socket)))
  const { address, release } = addressOf(path)
  try {
    await new Promise<void>((resolve, reject) => server.on('error', reject).listen({ path: address }, resolve))
  } catch (error) {
    release()
    throw error
  }
  // Closing deletes the socket by its address, so the descriptor has to outlast that.
  return () => {
    server.close()
    release()
  }
}

class Sockets implements SocketDirectory {
  readonly path: string
  readonly #logger: Logger
  readonly #warnings = new LogRateLimiter(realClock)
  /** By name. `close` is null while the socket is being made, and after that has failed. */
  readonly #sockets = new Map<string, { readonly onConnection: OnConnection; close: (() => void) | null }>()
  readonly #timers = [
    every(realTimers, UPKEEP_INTERVAL_MS, () => this.#upkeep(() => this.#restore())),
    every(realTimers, TOUCH_INTERVAL_MS, () => this.#upkeep(async () => this.#touch())),
  ]

  constructor(path: string, logger: Logger) {
    this.path = path
    this.#logger = logger
  }

  /** Rejects with NetworkError. */
  static async at(path: string, logger: Logger): Promise<Sockets> {
    const sockets = new Sockets(path, logger)
    try {
      await sockets.listen(ALIVE, (connection) => connection.destroy())
      ;(await connect(join(path, ALIVE))).destroy()
      return sockets
    } catch (error) {
      sockets.close()
      throw error
    }
  }

  async listen(name: string, onConnection: OnConnection): Promise<void> {
    this.#sockets.get(name)?.close?.()
    const socket = { onConnection, close: null as (() => void) | null }
    this.#sockets.set(name, socket)
    try {
      this.#makePrivate()
      socket.close = await listenAt(join(this.path, name), onConnection)
    } catch (error) {
      throw networkError(error)
    }
    if (this.#sockets.get(name) !== socket) socket.close()
  }

  close(): void {
    for (const timer of this.#timers) timer.cancel()
    for (const { close } of this.#sockets.values()) close?.()
    this.#sockets.clear()
    this.#upkeep(async () => rmSync(this.path, { recursive: true, force: true }))
  }

  /** Another user may have taken the name of a deleted directory, and some file systems ignore the mode. */
  #makePrivate(): void {
    if (!existsSync(this.path)) mkdirSync(this.path, { mode: 0o700 })
    const found = lstatSync(this.path)
    if (found.isDirectory() && found.uid === process.getuid?.() && (found.mode & 0o077) === 0) return
    throw Object.assign(new Error(`other users can enter ${this.path}`), { code: 'EPERM' })
  }

  async #restore(): Promise<void> {
    const lost = [...this.#sockets].filter(([name]) => !existsSync(join(this.path, name)))
    await Promise.all(lost.map(([name, { onConnection }]) => this.listen(name, onConnection)))
    if (lost.length > 0) this.#logger.warn('sockets have been deleted, and were made again', { path: this.path })
  }

  #touch(): void {
    for (const name of ['.', ...readdirSync(this.path)]) utimesSync(join(this.path, name), new Date(), new Date())
  }

  #upkeep(work: () => Promise<void>): void {
    work().catch((error: unknown) => {
      if (!this.#warnings.take()) return
      this.#logger.warn('the directory of the sockets cannot be changed', { path: this.path, error: String(error) })
    })
  }
}

export async function createSocketDirectory(wanted: string, logger: Logger): Promise<SocketDirectory> {
  const path = resolvePath(wanted)
  try {
    if (process.platform !== 'linux' && Buffer.byteLength(path) > MAX_DIRECTORY_SIZE) throw new Error('it is too long')
    rmSync(path, { recursive: true, force: true })
    return await Sockets.at(path, logger)
  } catch (error) {
    logger.info('this directory cannot hold sockets, so a temporary one is used', { path, error: String(error) })
  }
  const temporary = resolvePath(tmpdir())
  const parent = Buffer.byteLength(temporary) <= MAX_PARENT_SIZE ? temporary : '/tmp'
  const sockets = await Sockets.at(makeTemporaryDirectory(parent), logger)
  await removeAbandoned(parent).catch((error: unknown) =>
    logger.debug('the socket directories of ended processes cannot be removed', { error: String(error) }),
  )
  return sockets
}

function makeTemporaryDirectory(parent: string): string {
  try {
    return mkdtempSync(join(parent, PREFIX))
  } catch (error) {
    const { code, message } = networkError(error)
    throw new NetworkError(code, `a directory for sockets cannot be created (${message}): set TMPDIR to a writable one`)
  }
}

/** A process that is killed leaves its directory behind. */
async function removeAbandoned(parent: string): Promise<void> {
  for (const name of readdirSync(parent).filter((one) => one.startsWith(PREFIX))) {
    const path = join(parent, name)
    const found = lstatSync(path, { throwIfNoEntry: false })
    if (!found?.isDirectory() || found.uid !== process.getuid?.()) continue
    if (Date.now() - found.mtimeMs < MIN_ABANDONED_AGE_MS) continue
    await connect(join(path, ALIVE)).then(
      (connection) => connection.destroy(),
      ({ code }: NetworkError) => code === 'ECONNREFUSED' && rmSync(path, { recursive: true, force: true }),
    )
  }
}
