import { execFileSync } from 'node:child_process'
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readdirSync, rmSync, statSync } from 'node:fs'
import { open, utimes, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { DirectoryStore } from '../../host/real/directory-store.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { seed } from './implementations.ts'
import { STORE_CONTRACT } from './store-contract.ts'

const root = mkdtempSync(join(tmpdir(), 'milena-store-'))
t.teardown(() => rmSync(root, { recursive: true }))

for (const [name, check] of Object.entries(STORE_CONTRACT)) {
  t.test(`directory: ${name}`, (t) => t.resolves(check(new DirectoryStore(root))))

  t.test(`simulated bucket: ${name}`, async (t) => {
    const simulation = simulate(seed)
    simulation.bucket.pageSize = 2
    await t.resolves(simulation.complete(check(simulation.node('a').host.bucket!)))
  })
}

t.test('a directory that does not exist is no empty bucket, and is not created', async (t) => {
  const path = join(root, 'unmounted')
  await t.rejects(new DirectoryStore(path).list('', ''), { reason: 'failed' })
  await t.rejects(new DirectoryStore(path).put('a/b', [Buffer.from('x')]), { reason: 'failed' })
  t.notOk(existsSync(path))
})

t.test('a put fsyncs the file before it has its name and then all its folders, or fails', async (t) => {
  const base = mkdtempSync(join(root, 'synced-'))
  const handle = await open(base)
  await handle.close()
  const prototype = Object.getPrototypeOf(handle)
  const events = []
  let failingInode = -1
  for (const method of ['datasync', 'sync']) {
    t.capture(prototype, method, async function () {
      const { ino, size } = await this.stat()
      if (ino === failingInode) throw Object.assign(new Error('EIO'), { code: 'EIO' })
      events.push({ ino, isNamed: existsSync(join(base, 'a/b/c')), ...(method === 'datasync' && { size }) })
    })
  }
  const store = new DirectoryStore(base)
  await store.put('a/b/c', [Buffer.from('x'), Buffer.from('yz')])
  const inodeOf = (path: string) => statSync(join(base, path)).ino
  const folders = ['', 'a', 'a/b'].map((path) => ({ ino: inodeOf(path), isNamed: true }))
  t.strictSame(events, [{ ino: inodeOf('a/b/c'), isNamed: false, size: 3 }, ...folders])
  failingInode = inodeOf('a/b')
  await t.rejects(store.put('a/b/d', [Buffer.from('x')]), { reason: 'failed' })
})

t.test('what a crash has left of a put is removed once it is old', async (t) => {
  const base = mkdtempSync(join(root, 'crashed-'))
  const folder = join(base, '.unfinished')
  mkdirSync(folder)
  for (const name of ['old', 'running']) await writeFile(join(folder, name), 'x')
  await utimes(join(folder, 'old'), 1000, 1000)
  await new DirectoryStore(base).put('a', [Buffer.from('x')])
  t.strictSame(readdirSync(folder), ['running'])
})

t.test('a directory that hangs holds neither the event loop nor the thread pool, and is used again', async (t) => {
  // Opening a named pipe blocks until it has a writer.
  const pipe = join(root, 'pipe')
  execFileSync('mkfifo', [pipe])
  const store = new DirectoryStore(root, 1000)
  const reads = Array.from({ length: 8 }, () => store.get('pipe', 0, 1))
  await Promise.all(reads.map((read) => t.rejects(read, /no response/)))
  await t.rejects(store.delete('other'), /no response/)
  await t.resolves(writeFile(join(root, 'log'), 'x'), 'the pool has threads left')
  const writer = openSync(pipe, 'r+')
  let isServed = false
  for (let attempt = 0; attempt < 600 && !isServed; attempt++) {
    await sleep(50)
    const [result] = await Promise.allSettled([store.delete('other')])
    isServed = result.status === 'fulfilled'
  }
  closeSync(writer)
  t.ok(isServed)
})
