// Runs a broker on the real disk and network of this machine, in a process that claims to be on another platform and
// has neither Linux's own facilities nor a native package. That cannot be undone, so each platform has its own file.

import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { Server } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'

/** Returns the list of attempts to use what only Linux has. */
function pretend(platform: string): string[] {
  const attempts: string[] = []
  Object.defineProperty(process, 'platform', { value: platform })
  process.dlopen = () => {
    throw new Error('no native code runs here')
  }
  const absent = platform === 'win32' ? /^\/(proc|sys|dev)\// : /^\/(proc|sys)\//
  for (const name of ['existsSync', 'openSync', 'readFileSync', 'readdirSync', 'readlinkSync', 'statSync']) {
    const call = fs[name]
    fs[name] = (path, ...rest) => {
      if (!absent.test(String(path))) return call(path, ...rest)
      attempts.push(path)
      return call(`/absent${path}`, ...rest)
    }
  }
  syncBuiltinESMExports()
  const { listen } = Server.prototype
  Server.prototype.listen = function (options, ...rest) {
    if (options.reusePort || options.path?.startsWith('\0')) attempts.push(JSON.stringify(options))
    return listen.call(this, options, ...rest)
  }
  return attempts
}

export async function checkPretended(t: Test, platform: 'darwin' | 'win32'): Promise<void> {
  const directory = fs.mkdtempSync(join(tmpdir(), 'milena-pretend-'))
  const attempts = pretend(platform)
  const { Broker } = await import('../../broker/index.ts')
  const { Client } = await import('../release/client.ts')
  const { realHost } = await import('../../host/real/host.ts')
  const storage = await import('./storage-checks.ts')
  let log = ''
  const writeLog = (line: string) => {
    log += line
  }
  const properties = { ...storage.QUICK_CLEANUP, listeners: 'PLAINTEXT://127.0.0.1:0', 'log.dirs': directory }
  const start = () => Broker.start({ host: realHost({ writeLog }), properties })
  let broker = await start()
  t.teardown(async () => {
    await broker.stop()
    fs.rmSync(directory, { recursive: true })
  })
  const connect = () => Client.connect(broker.listeners[0].address.port)
  const [client, producer] = [await connect(), await connect()]

  await t.rejects(start(), { reason: 'locked' }, 'keeps a second broker out')
  await t.resolves(storage.checkCodecs(client, storage.CODECS_OF_NODE), 'has the codecs that come with Node')
  await t.resolves(storage.checkAwkwardNames(client), 'keeps topics apart')
  await t.resolves(storage.checkRetention(client, directory), 'applies retention')
  await t.resolves(storage.checkCompaction(client, directory), 'compacts')
  await t.resolves(storage.checkDeletion(client, producer, directory), 'deletes a busy topic')
  t.notMatch(log, / ERROR /)
  await client.createTopic('needs-lz4', 1, { 'compression.type': 'lz4' })
  await t.rejects(client.produce('needs-lz4', ['x']), /lz4-napi could not be loaded: it has no build for this platform/)
  await broker.stop()
  broker = await start()
  await t.resolves(storage.checkAwkwardNamesKept(await connect()), 'has its records after a restart')
  t.equal(/may not survive a power failure/.test(log), platform === 'win32')
  t.same(attempts, [])
}
