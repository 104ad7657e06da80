// Permissions of real data directories: new ones, and those that Kafka or an earlier release has left open.

import { chmodSync, chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Broker } from '../../../broker/assembly/broker.ts'
import { realHost } from '../../../host/real/host.ts'
import { makePrivate } from '../../../storage/directory/private-directory.ts'

if (process.platform === 'win32') t.plan(0, 'Windows has no modes')
process.umask(0)
const root = mkdtempSync(join(tmpdir(), 'milena-private-'))
t.teardown(() => rmSync(root, { recursive: true, force: true }))

const OWN = ['__cluster_metadata-0', '.milena-journal-0', 'bootstrap.checkpoint']
const modeOf = (...parts: string[]) => (statSync(join(...parts)).mode & 0o7777).toString(8)

function openDirectory(name: string): string {
  const path = join(root, name)
  mkdirSync(join(path, OWN[0]!), { recursive: true, mode: 0o755 })
  for (const file of [...OWN.slice(1), 'notes.txt']) writeFileSync(join(path, file), '', { mode: 0o644 })
  return path
}

function tighten(path: string) {
  const warnings: string[] = []
  const { disk, logger } = realHost()
  const warn = (message: string, fields?: { reason?: unknown }) => warnings.push(`${message}: ${fields?.reason}`)
  makePrivate({ disk, logger: Object.assign(Object.create(logger), { warn, info: () => {} }) }, path)
  return { modes: ['', ...OWN, 'notes.txt'].map((name) => modeOf(path, name)).join(' '), warnings: warnings.join() }
}

t.test('whatever a broker creates is for its owner only, under any umask', async (t) => {
  const [data, metadata] = [join(root, 'new', 'data'), join(root, 'new', 'metadata')]
  mkdirSync(metadata, { recursive: true })
  const properties = {
    'log.dirs': data,
    'metadata.log.dir': metadata,
    'milena.log.levels': 'root:ERROR',
    'milena.service.listeners': 'http://127.0.0.1:0',
    'milena.service.password.cost': 1,
  }
  await (await Broker.start({ properties })).stop()
  const names = readdirSync(join(root, 'new'), { recursive: true, encoding: 'utf8' })
  t.ok(names.includes('data/__milena_catalog-0/00000000000000000000.log'))
  t.strictSame(
    names.filter((name) => !modeOf(root, 'new', name).endsWith('00')),
    [],
  )
})

t.test('an open directory is closed, and keeps its other bits', async (t) => {
  const path = openDirectory('open')
  for (const name of ['lost+found', 'milena-quorum']) mkdirSync(join(path, name))
  chmodSync(path, 0o2775)
  t.strictSame(tighten(path), { modes: '2700 700 600 600 644', warnings: '' })
})

t.test("of a directory that is shared, only the broker's entries are closed", async (t) => {
  const [home, sticky] = [openDirectory('home'), openDirectory('sticky')]
  mkdirSync(join(home, 'milena-source'))
  chmodSync(sticky, 0o1777)
  t.match(tighten(home), { modes: '755 700 600 600 644', warnings: /not read its data.*folder milena-source/ })
  t.match(tighten(sticky), { modes: '1777 700 600 600 644', warnings: /not read its data.*sticky/ })
})

t.test('what belongs to another user stays, with a warning', { skip: process.getuid?.() !== 0 }, async (t) => {
  const path = openDirectory('mount')
  chownSync(path, 12_345, 12_345)
  t.match(tighten(path), { modes: '755 700 600 600 644', warnings: /not read its data.*uid 12345/ })
  chownSync(join(path, OWN[0]!), 12_345, 12_345)
  chmodSync(join(path, OWN[0]!), 0o755)
  t.match(tighten(path), { modes: '755 755 600 600 644', warnings: /may read secrets.*__cluster_metadata-0/ })
})
