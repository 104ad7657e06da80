// Unix sockets in a private directory. It is a temporary directory, because a socket's path has at most about 100
// bytes, and because some file systems that hold data, such as the shared folders of Docker Desktop, have no sockets.

import { lstatSync, mkdtempSync, readdirSync, rmSync, utimesSync } from 'node:fs'
import { connect as connectSocket, createServer, type Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join, resolve as resolvePath } from 'node:path'
import type { Logger } from '../host.ts'
import type { SocketDirectory } from '../local-etcd.ts'
import { type Connection, NetworkError } from '../network.ts'
import { every } from '../scheduling/every.ts'
import { overStream } from './network.ts'
import { networkError } from './socket-facts.ts'
import { realTimers } from './time.ts'

const PREFIX = 'milena-sockets-'
/** A socket that accepts connections for as long as the directory's process runs. */
const ALIVE = 'alive'
/** This leaves room for the directory's and a socket's name within the 103 bytes that macOS allows. */
const MAX_PARENT_SIZE = 60
/** Cleaners of temporary files delete what has not been touched for days. */
const TOUCH_INTERVAL_MS = 3_600_000
/** The process of a younger directory may be just about to listen. */
const MIN_ABANDONED_AGE_MS = 10_000

export function connect(path: string): Promise<Connection> {
  return new Promise((resolve, reject) => {
    const socket = connectSocket({ path }, () => resolve(overStream(socket)))
    socket.once('error', (error) => reject(networkError(error)))
  })
}

export async function createSocketDirectory(logger: Logger): Promise<SocketDirectory> {
  const wanted = resolvePath(tmpdir())
  const parent = Buffer.byteLength(wanted) <= MAX_PARENT_SIZE ? wanted : '/tmp'
  const path = makePrivateDirectory(parent)
  const servers: Server[] = []
  const listen: SocketDirectory['listen'] = (name, onConnection) =>
    new Promise((resolve, reject) => {
      const server = createServer({ pauseOnConnect: true }, (socket) => onConnection(overStream(socket)))
      servers.push(server)
      server.on('error', (error) => reject(networkError(error)))
      server.listen({ path: join(path, name) }, resolve)
    })
  await listen(ALIVE, (connection) => connection.destroy())
  await removeAbandoned(parent).catch((error: unknown) =>
    logger.debug('the socket directories of ended processes cannot be removed', { error: String(error) }),
  )
  const touching = every(realTimers, TOUCH_INTERVAL_MS, () => {
    try {
      for (const name of ['.', ...readdirSync(path)]) utimesSync(join(path, name), new Date(), new Date())
    } catch (error) {
      logger.warn('the directory of the sockets cannot be kept from expiring', { path, error: String(error) })
    }
  })
  const close = () => {
    touching.cancel()
    for (const server of servers) server.close()
    rmSync(path, { recursive: true, force: true })
  }
  return { path, listen, close }
}

function makePrivateDirectory(parent: string): string {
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
