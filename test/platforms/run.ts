// The built broker on another platform, under an emulator. The clients run on this machine.
// Needs Debian 12 on x64, and root for the first run.
//
//   node --conditions=milena-source test/platforms/run.ts arm64|windows [--rounds 5] [--seed N]

import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { realHost } from '../../host/real/host.ts'
import { SeededRandom } from '../../host/simulated/random.ts'
import { CODECS } from '../../protocol/records/layout.ts'
import { freePorts } from '../clients/brokers.ts'
import { milenaCommand } from '../clients/built.ts'
import { expect, Report, refuse, run, sleep } from '../clients/harness.ts'
import { unpackArchive } from '../clients/package/archive.ts'
import { until } from '../harness/until.ts'
import { Client } from '../release/client.ts'
import { Workload } from '../sim/workload.ts'
import { EmulatedProcess, PATIENCE_MS } from './emulated-process.ts'
import { arm64, installMilena, windows } from './emulators.ts'
import * as storage from './storage-checks.ts'

const READY = /ready in \d+ ms/
const WARNING = /may not survive a power failure/
const PROPERTIES = {
  ...storage.QUICK_CLEANUP,
  'offsets.topic.num.partitions': '2',
  'config.providers': 'dir',
  'config.providers.dir.class': 'org.apache.kafka.common.config.provider.DirectoryConfigProvider',
}
const LIBRARY = `
const { Broker } = await import(process.argv[1])
for (const properties of [{}, { 'log.dirs': 'embedded' }]) await (await Broker.start({ properties })).stop()
console.log('ran on', process.platform, process.arch)`

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { rounds: { type: 'string', default: '5' }, seed: { type: 'string', default: String(Date.now() % 1e6) } },
})
const [name] = positionals
assert.ok(name === 'arm64' || name === 'windows', 'name the platform: arm64 or windows')
const checkout = fileURLToPath(new URL('../..', import.meta.url))
const nativeCommand = milenaCommand(checkout)
const directory = mkdtempSync(join(tmpdir(), 'milena-platform-'))
const clone = join(directory, 'a clone')
const data = join(clone, 'data')
const emulator = await (name === 'arm64' ? arm64() : windows(directory))
const [port, servicePort] = await freePorts(2)
const report = new Report(name)

const start = (command: readonly string[]) => new EmulatedProcess(command, clone, emulator.env)
const milena = (...args: string[]) => start([...emulator.node, 'dist/cli/milena.js', ...args])
const LISTEN = [`--listen=127.0.0.1:${port}`, `--service=127.0.0.1:${servicePort}`]
let broker: EmulatedProcess

async function serve(): Promise<void> {
  broker = milena('serve', '--config=server.properties', `--data=${emulator.path(data)}`, ...LISTEN)
  await broker.printed(READY)
}

function withClient(what: string, check: (client: Client) => Promise<void>): Promise<boolean> {
  return report.check(what, async () => {
    const client = await Client.connect(port)
    await check(client).finally(() => client.close())
    refuse(broker.output, / ERROR /, /stays on disk|could not|failed|set aside/)
  })
}

async function checkKills(): Promise<void> {
  const random = new SeededRandom(Number(values.seed))
  const host = realHost()
  const workload = new Workload(() => host, { host: '127.0.0.1', port }, random.fork(), [1, 100])
  await workload.start()
  try {
    for (let round = 0; round < Number(values.rounds); round++) {
      await sleep(random.between(2000, 4000))
      workload.check()
      await broker.kill()
      await serve()
    }
  } finally {
    workload.finish()
  }
  await until('the end of the workload', () => workload.isDone, { limitMs: PATIENCE_MS })
  const { records } = await workload.verify()
  assert.ok(records > 0, 'no record was produced')
}

async function checkService(): Promise<void> {
  const address = `http://127.0.0.1:${servicePort}`
  expect(await (await fetch(address)).text(), /<html/)
  const password = readFileSync(join(data, 'milena-admin-password'), 'utf8').trim()
  const settings = {
    XDG_CONFIG_HOME: directory,
    MILENA_SERVICE: address,
    MILENA_USER: 'admin',
    MILENA_PASSWORD: password,
  }
  const command = (...args: string[]) =>
    new EmulatedProcess([process.execPath, ...nativeCommand, ...args], clone, settings).ended()
  await command('queues', 'create', 'jobs')
  await command('queues', 'send', 'jobs', 'a job')
  expect(await command('queues', 'receive', 'jobs'), /a job/)
}

/** The clone has no development dependencies, so it is marked as built, and npm skips the script that builds. */
async function checkWindowsLaunchers(): Promise<void> {
  writeFileSync(join(clone, 'node_modules/.milena-built'), '')
  const launcher = [...emulator.node.slice(0, -1), 'cmd', '/c', 'milena.cmd']
  expect(await start([...launcher, '--version']).ended(), /\d+\.\d+\.\d+/)
  await start([...launcher, 'serve', '--no-such-option']).ended(2)
  // Wine does not see this machine's /usr.
  const installed = join((await run('sh', ['-c', 'readlink -f "$(command -v npm)"'])).trim(), '../..')
  cpSync(installed, join(directory, 'npm'), { recursive: true, dereference: true })
  const npm = join(directory, 'npm/bin/npm-cli.js')
  const flags = ['--ignore-scripts', '--no-update-notifier', '--', '--help']
  expect(await start([...emulator.node, emulator.path(npm), 'start', ...flags]).ended(), /--override key=value/)
}

/** The kernel does not know QEMU, so the archive's Node is started without the launcher. */
async function checkArchive(): Promise<void> {
  const folder = join(directory, 'release')
  await run(process.execPath, [join(checkout, 'scripts/release.ts'), '--only', 'arm64', folder], {
    timeoutMs: 1_200_000,
  })
  const installed = await unpackArchive(folder, 'arm64')
  const etcd = [...emulator.node.slice(0, -1), join(installed, 'node/bin/etcd')]
  expect(await start([...etcd, '--version']).ended(), /linux\/arm64/)
  const node = [...emulator.node.slice(0, -1), join(installed, 'node/bin/node')]
  await broker.kill()
  broker = start([...node, join(installed, 'dist/cli/milena.js'), 'serve', '--data=of-archive', ...LISTEN])
  await broker.printed(READY)
  const client = await Client.connect(port)
  await storage.checkCodecs(client, CODECS).finally(() => client.close())
}

async function checkAll(): Promise<void> {
  await installMilena(checkout, clone, emulator)
  writeFileSync(join(clone, 'rack'), 'r1')
  const rack = `\${dir:${emulator.path(clone).replaceAll('\\', '/')}:rack}`
  const lines = Object.entries({ ...PROPERTIES, 'broker.rack': rack }).map(([name, value]) => `${name}=${value}\r\n`)
  writeFileSync(join(clone, 'server.properties'), lines.join(''))
  await report.check('the library starts and stops a broker, in memory and on disk', async () => {
    const output = await start([
      ...emulator.node,
      '--input-type=module',
      '-e',
      LIBRARY,
      './dist/broker/index.js',
    ]).ended()
    expect(output, new RegExp(`ran on ${emulator.os} ${emulator.cpu}`))
  })
  await serve()
  await withClient('starts from a file with CRLF, and warns about durability only on Windows', async (client) => {
    assert.equal(WARNING.test(broker.output), name === 'windows')
    assert.equal(await client.config(4, '1', 'broker.rack'), 'r1')
  })
  await report.check('keeps a second broker out of its directory', async () => {
    expect(await milena('serve', '--listen=127.0.0.1:0', '--service=127.0.0.1:0').ended(2), /locked by another process/)
  })
  await withClient(`stores and returns batches of ${CODECS.join(', ')}`, (client) =>
    storage.checkCodecs(client, CODECS),
  )
  await withClient('keeps topics with awkward names apart', storage.checkAwkwardNames)
  await withClient('removes segments by retention', (client) => storage.checkRetention(client, data))
  await withClient('compacts a topic', (client) => storage.checkCompaction(client, data))
  await withClient('deletes a topic that is being written to', async (client) => {
    const producer = await Client.connect(port)
    await storage.checkDeletion(client, producer, data).finally(() => producer.close())
  })
  await withClient('serves the console and a queue', checkService)
  await report.check(`loses nothing acknowledged in ${values.rounds} kills, seed ${values.seed}`, checkKills)
  await withClient('still has the topics with awkward names', storage.checkAwkwardNamesKept)
  await report.check('stops cleanly at Ctrl-C', async () => {
    broker.interrupt()
    expect(await broker.ended(), /milena has stopped/)
    expect(readFileSync(join(data, '.kafka_cleanshutdown'), 'utf8'), /brokerEpoch/)
  })
  await broker.kill()
  broker = start([process.execPath, ...nativeCommand, 'serve', ...LISTEN])
  await broker.printed(READY)
  await withClient('leaves a directory that a broker on this machine opens', storage.checkAwkwardNamesKept)
  if (name === 'windows') await report.check('milena.cmd and npm start run the command', checkWindowsLaunchers)
  else {
    await report.check('the native hash loads', async () => {
      await start([...emulator.node, '-r', '@node-rs/xxhash', '-e', '0']).ended()
    })
    await report.check('the command line reads a topic', async () => {
      const output = await milena('consume', 'Orders', '--until=end', `--bootstrap=127.0.0.1:${port}`).ended()
      expect(output, /^Orders$/m)
    })
    await report.check('the archive stores and returns batches of every codec', checkArchive)
  }
}

try {
  await checkAll()
} finally {
  for (const process of EmulatedProcess.all) await process.kill()
  await emulator.ended()
  rmSync(directory, { recursive: true, force: true })
}
process.stdout.write(`${name}: ${report.passed} passed, ${report.failed} failed\n`)
process.exitCode = report.failed === 0 ? 0 : 1
