// A node remembers the file system of each directory by default. The disk is real, and only its mounts are pretended.

import { cpSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Broker } from '../../broker/index.ts'
import { realHost } from '../../host/real/host.ts'
import { mountOf } from '../../host/real/mount.ts'

function newRoot(t): string {
  const root = mkdtempSync(join(tmpdir(), 'milena-mounts-'))
  t.teardown(() => rmSync(root, { recursive: true, force: true }))
  return root
}

class Machine {
  /** By mount point, when its file system was created. */
  readonly mounts = new Map<string, number>()
  readonly lines: string[] = []
  readonly root: string
  stateDirectory: string

  constructor(root: string) {
    this.root = root
    this.stateDirectory = join(root, 'state')
  }

  mount(name: string, createdMs = 1): string {
    mkdirSync(join(this.root, name), { recursive: true })
    this.mounts.set(join(this.root, name), createdMs)
    return join(this.root, name)
  }

  unmount(point: string): void {
    renameSync(point, `${point}.away`)
    mkdirSync(point)
    this.mounts.delete(point)
  }

  remount(point: string): void {
    rmSync(point, { recursive: true })
    renameSync(`${point}.away`, point)
    this.mounts.set(point, 1)
  }

  /** Resolves to `started`, or to the reason of the refusal. */
  async start(properties: Record<string, string>): Promise<string> {
    const host = realHost({ logLevel: 'warn', writeLog: (line) => this.lines.push(line) })
    host.disk.mountOf = (path) => {
      const [point, createdMs] = [...this.mounts].find(([one]) => `${path}/`.startsWith(`${one}/`)) ?? ['/', 0]
      return { point, createdMs }
    }
    const all = { listeners: 'PLAINTEXT://127.0.0.1:0', ...properties }
    return await Broker.start({ host: { ...host, stateDirectory: this.stateDirectory }, properties: all }).then(
      (broker) => broker.stop().then(() => 'started'),
      (error) => error.message,
    )
  }
}

for (const name of ['log.dirs', 'metadata.log.dir', 'milena.instances.dir']) {
  t.test(`a node does not start while the disk of ${name} is not mounted`, async (t) => {
    const machine = new Machine(newRoot(t))
    const point = machine.mount('my disk')
    const properties = { 'log.dirs': join(machine.root, 'data'), [name]: join(point, 'data') }
    t.equal(await machine.start(properties), 'started')
    machine.unmount(point)
    t.match(await machine.start(properties), `was on the file system at ${point}, where nothing is mounted now`)
    t.strictSame(readdirSync(point), [])
    machine.remount(point)
    t.equal(await machine.start(properties), 'started')
  })
}

t.test('an old copy under the mount point is refused, and a copy on a new disk is not', async (t) => {
  const machine = new Machine(newRoot(t))
  const point = machine.mount('disk')
  const properties = { 'log.dirs': point }
  await machine.start(properties)
  machine.unmount(point)
  cpSync(`${point}.away`, point, { recursive: true })
  t.match(await machine.start(properties), 'nothing is mounted')
  machine.mount('disk', 2)
  t.equal(await machine.start(properties), 'started')
})

t.test('another empty disk has to be accepted once', async (t) => {
  const machine = new Machine(newRoot(t))
  const properties = { 'log.dirs': join(machine.mount('disk'), 'data') }
  await machine.start(properties)
  machine.unmount(join(machine.root, 'disk'))
  machine.mount('disk', 2)
  t.match(await machine.start(properties), /is not formatted, though .* milena.auto.format.enable=true/)
  t.equal(await machine.start({ ...properties, 'milena.auto.format.enable': 'true' }), 'started')
  t.equal(await machine.start(properties), 'started')
})

t.test('a deleted directory gives a new node, and is forgotten', async (t) => {
  const machine = new Machine(newRoot(t))
  const point = machine.mount('disk')
  for (const name of ['first', 'first', 'second', 'third']) {
    t.equal(await machine.start({ 'log.dirs': join(point, name) }), 'started')
    rmSync(join(point, name), { recursive: true })
  }
  t.equal(readdirSync(join(machine.stateDirectory, 'known-dirs')).length, 1)
})

t.test('a directory is not forgotten while its disk is away', async (t) => {
  const machine = new Machine(newRoot(t))
  const point = machine.mount('disk')
  await machine.start({ 'log.dirs': join(point, 'data') })
  machine.unmount(point)
  t.equal(await machine.start({ 'log.dirs': join(machine.root, 'other') }), 'started')
  t.match(await machine.start({ 'log.dirs': join(point, 'data') }), 'nothing is mounted')
})

t.test('nodes on two machines may share their home directory', async (t) => {
  const machine = new Machine(newRoot(t))
  const point = machine.mount('disk')
  const properties = { 'log.dirs': join(point, 'data') }
  await machine.start(properties)
  machine.unmount(point)
  machine.mount('disk', 2)
  t.equal(await machine.start({ ...properties, 'node.id': '0' }), 'started')
  machine.remount(point)
  t.equal(await machine.start(properties), 'started')
})

t.test('a node that cannot write its state directory starts, and says what it cannot notice', async (t) => {
  const machine = new Machine(newRoot(t))
  writeFileSync(machine.stateDirectory, '')
  t.equal(await machine.start({ 'log.dirs': join(machine.root, 'data') }), 'started')
  t.match(machine.lines.join(), 'cannot notice a disk that is not mounted')
})

t.test(
  'a path has the mount of its nearest ancestor, also through a link',
  { skip: process.platform !== 'linux' },
  async (t) => {
    const link = join(newRoot(t), 'link')
    symlinkSync('/proc/self', link)
    t.strictSame([mountOf('/proc/missing/data').point, mountOf(link).point], ['/proc', '/proc'])
    t.strictSame(mountOf('/missing/data'), { point: '/', createdMs: 0 })
  },
)
