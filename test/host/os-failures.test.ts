// Errors of the operating system that the real host has to survive: a failed close(2) and a failed accept(2). No local
// file system or kernel produces them on demand, so they are injected at Node's API.

import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import type { Server } from 'node:net'
import { constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import type { DiskFile } from '../../host/disk.ts'
import { RealDisk } from '../../host/real/disk.ts'
import { RealNetwork } from '../../host/real/network.ts'
import { SimulatedLogger } from '../../host/simulated/logger.ts'

const systemError = (code: string): Error => Object.assign(new Error(code), { code })
const messagesOf = (logger: SimulatedLogger): string[] => logger.events.map(({ message }) => message)

/** Like close(2) on NFS, this releases the descriptor and then reports the error. */
function closeWithError(file: DiskFile, error = systemError('EIO')): void {
  const { closeSync } = fs
  fs.closeSync = (descriptor) => {
    closeSync(descriptor)
    throw error
  }
  syncBuiltinESMExports()
  try {
    file.close()
  } finally {
    fs.closeSync = closeSync
    syncBuiltinESMExports()
  }
}

function setUp(t: Test) {
  const directory = fs.mkdtempSync(join(tmpdir(), 'milena-close-'))
  t.teardown(() => fs.rmSync(directory, { recursive: true, force: true }))
  const logger = new SimulatedLogger(() => 0)
  const disk = new RealDisk(logger)
  const path = join(directory, 'segment')
  const written = disk.open(path, 'write')
  written.writeSync([Uint8Array.of(1, 2, 3)], 0)
  const reopen = (): DiskFile => {
    const file = disk.open(path, 'write')
    t.teardown(() => file.close())
    return file
  }
  return { logger, disk, path, written, reopen }
}

t.test('a failed close of a file with unsynced writes is logged, and fails the next fsync once', async (t) => {
  const { logger, written, reopen } = setUp(t)
  closeWithError(written)
  t.strictSame(messagesOf(logger), ['closing a file failed'])
  const file = reopen()
  t.throws(() => file.syncSync(), { reason: 'failed', message: /EIO/ })
  t.doesNotThrow(() => file.syncSync())
})

t.test('an fsync in the thread pool reports a failed close too', async (t) => {
  const { written, reopen } = setUp(t)
  closeWithError(written)
  t.match(await new Promise((resolve) => reopen().sync(resolve)), { reason: 'failed', message: /EIO/ })
})

t.test('an exceeded disk quota is named, although Node reports only its number', async (t) => {
  const { written, reopen } = setUp(t)
  const errno = -constants.errno.EDQUOT
  closeWithError(written, Object.assign(systemError(`Unknown system error ${errno}`), { errno }))
  t.throws(() => reopen().syncSync(), { reason: 'full', message: /segment: EDQUOT: disk quota exceeded/ })
})

t.test('a failed close of a synced file is only logged', async (t) => {
  const { logger, written, reopen } = setUp(t)
  written.syncSync()
  closeWithError(written)
  t.strictSame(messagesOf(logger), ['closing a file failed'])
  t.doesNotThrow(() => reopen().syncSync())
})

t.test('a failed close does not fail the fsync of another file at the same path', async (t) => {
  const { disk, path, written, reopen } = setUp(t)
  closeWithError(written)
  disk.rename(path, `${path}.deleted`)
  t.doesNotThrow(() => reopen().syncSync())
})

t.test('a listener survives repeated accept errors, and logs the first', async (t) => {
  const logger = new SimulatedLogger(() => 0)
  const network = new RealNetwork(logger)
  const servers: Server[] = []
  const onListening = (message: unknown) => servers.push((message as { server: Server }).server)
  let acceptedCount = 0
  subscribe('tracing:net.server.listen:asyncEnd', onListening)
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, (connection) => {
    acceptedCount++
    connection.destroy()
  })
  unsubscribe('tracing:net.server.listen:asyncEnd', onListening)
  t.teardown(() => listener.close())

  for (const server of servers) {
    for (const code of ['ENOMEM', 'ENOMEM', 'EMFILE', 'ENFILE']) server.emit('error', systemError(code))
  }
  t.strictSame(messagesOf(logger), ['a connection could not be accepted'])

  const connection = await network.connect(listener.address)
  await new Promise((onClose) => connection.start({ onBytes() {}, onDrain() {}, onClose }))
  t.equal(acceptedCount, 1)
})
