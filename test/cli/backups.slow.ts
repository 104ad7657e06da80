// `milena backups` and the doctor's review of backups, as processes, with real brokers and a directory as the bucket.

import { execFile } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { Broker } from '../../broker/index.ts'
import { reservePorts } from '../clients/brokers.ts'
import { milenaCommand } from '../clients/built.ts'

const COMMAND = milenaCommand(join(import.meta.dirname, '../..'))
const cwd = mkdtempSync(join(tmpdir(), 'milena-backups-'))
const bucket = join(cwd, 'bucket')
const BACKUP = {
  'milena.backup.enable': 'true',
  'milena.remote.url': `file://${bucket}`,
  'milena.encryption.key.file': join(cwd, 'master.key'),
  // A restore waits for two of these intervals.
  'remote.log.manager.task.interval.ms': '500',
}
const LOGIN = { MILENA_USER: 'admin', MILENA_PASSWORD: 'Admin-password-1' }
mkdirSync(bucket)
writeFileSync(join(cwd, 'master.key'), randomBytes(32).toString('base64'), { mode: 0o600 })
writeFileSync(
  join(cwd, 'server.properties'),
  Object.entries(BACKUP)
    .map((entry) => entry.join('='))
    .join('\n'),
)
writeFileSync(join(cwd, 'keyless.properties'), `milena.remote.url=file://${bucket}`)

t.setTimeout(600_000)
t.teardown(() => rmSync(cwd, { recursive: true }))

const start = (properties: object) => Broker.start({ properties: { 'milena.log.levels': 'root:FATAL', ...properties } })

async function milena(line: string, broker?: Broker, input = '', env = {}) {
  const words = [...COMMAND, ...(broker ? ['-b', broker.bootstrap] : []), ...line.split(' ')]
  const running = promisify(execFile)(process.execPath, words, { cwd, env: { XDG_CONFIG_HOME: cwd, ...env } })
  running.child.stdin!.end(input)
  const { code = 0, stdout, stderr } = await running.catch((error) => error)
  return `${code} ${stdout}${stderr}`
}

const objects = () =>
  readdirSync(bucket, { recursive: true, withFileTypes: true })
    .flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []))
    .sort()

/** A second call repairs the file. */
function flipLastBit(path: string): void {
  const bytes = readFileSync(path)
  bytes[bytes.length - 1]! ^= 1
  writeFileSync(path, bytes)
}

t.test('without a bucket, the command names the properties', async (t) => {
  await using broker = await start({})
  t.match(await milena('backups take', broker), /^1 milena: there is no bucket; set milena.backup.enable/)
  t.match(await milena('backups list --bucket'), /^2 .*milena.remote.url is not set/)
})

t.test('a point is taken, found by its topic and by its listed time, and verified', async (t) => {
  await using broker = await start(BACKUP)
  await milena('produce orders', broker, 'a\nb\n')
  const taken = await milena('backups take', broker)
  t.match(taken, /^0 Took restore point \d+\.\n$/)
  const listed = await milena('backups list --topic orders', broker)
  const [, id, time] = /^(\d+) +(\S+) +complete .* taken by hand$/m.exec(listed)!
  t.match(taken, ` ${id}.`)
  t.match(await milena(`backups describe ${time}`, broker), new RegExp(`^0 Point: +${id}\n.*orders +1 of 1 +2 `, 's'))
  t.match(await milena('backups verify', broker), /^0 Restore point \d+ is sound; [1-9]\d* B were checked/)
  t.equal(await milena('backups verify 999999', broker), '5 milena: the bucket has no restore point 999999\n')
  t.match(await milena('backups describe 2099-01-31T09:00', broker), /^2 .*a time with its zone/)
  t.match(await milena('doctor --production', broker), /^ok +backups: the last complete restore point is \d+ \w+ old$/m)
})

t.test('a command says whether a backup has the records that it gives up', async (t) => {
  const url = `file://${mkdtempSync(join(cwd, 'other-'))}`
  await using broker = await start({ ...BACKUP, 'milena.remote.url': url, 'milena.backup.interval.ms': '3600000' })
  await milena('produce orders', broker, 'a\nb\n')
  await milena('backups take', broker)
  await milena('produce orders', broker, 'c\n')
  t.match(await milena('topics trim orders --before end --dry-run', broker), /has only offsets 0 to 1 of orders-0/)
  for (const line of ['topics alter orders --config retention.ms=1000', 'topics delete orders']) {
    t.match(await milena(`${line} --dry-run`, broker), /Restore point \d+ of \S+ has 2 offsets of orders/, line)
  }
  t.match(await milena('configs set --cluster log.retention.ms=1000 --dry-run', broker), /has records of 1 topic/)
  await using plain = await start({})
  await milena('produce orders', plain, 'a\n')
  t.match(await milena('topics delete orders', plain), /^0 Deleted .*No backup has these records/s)
})

t.test('without a cluster, a verification finds damaged and missing objects', async (t) => {
  const verify = () => milena('backups verify --bucket server.properties')
  t.match(await milena('backups list --json --bucket keyless.properties'), /^0 \[.*"pin": ?"manual"/s)
  t.match(await milena('backups describe --bucket keyless.properties'), /^1 milena: [^\n]*key[^\n]*\n$/)
  const path = objects().find((one) => !/\/(snapshots|owner)\//.test(one))!
  const bytes = readFileSync(path)
  flipLastBit(path)
  t.match(await verify(), /^1 orders-0: .*damaged.*\nRestore point \d+ has 1 fault/)
  rmSync(path)
  t.match(await verify(), /^1 orders-0: .*\nRestore point \d+ has 1 fault/)
  writeFileSync(path, bytes)
  const newest = objects().findLast((one) => one.includes('/snapshots/'))!
  flipLastBit(newest)
  t.match(await verify(), /^1 .*the newest restore point is damaged/s)
  flipLastBit(newest)
})

t.test('a rehearsal verifies points, and refuses changes', async (t) => {
  const before = objects()
  await using broker = await start({ ...BACKUP, 'milena.remote.read.only': 'true' })
  t.match(await milena('backups verify', broker), /^0 .* is sound/)
  for (const verb of ['take', 'confirm']) t.match(await milena(`backups ${verb}`, broker), /^1 .* is a rehearsal/)
  t.match(await milena('doctor --production', broker), /^WARNING +backups: this node is a rehearsal/m)
  t.strictSame(objects(), before)
})

t.test('a dry run shows what a restored cluster would delete, and confirms nothing', async (t) => {
  await using broker = await start({ ...BACKUP, 'milena.remote.restore': 'true' })
  await milena('configs set --topic orders retention.ms=1', broker)
  t.match(await milena('topics describe orders', broker), /^ +0 +restore +1 +0 +you run milena backups confirm$/m)
  t.match(await milena('backups confirm --dry-run', broker), /^0 Retention.*orders +1 +2 +2 .*Nothing was changed/s)
  t.match(await milena('doctor --production', broker), /^WARNING +backups: a restore is not confirmed/m)
  t.match(await milena('backups confirm --json', broker), /^0 \{.*"expired_count": ?2.*"is_confirmed": ?true/s)
  t.equal(await milena('backups confirm', broker), '0 No restore awaits a confirmation.\n')
})

t.test('one command brings a topic back, and overwrites none', async (t) => {
  mkdirSync(join(cwd, 'other'))
  await using broker = await start({ ...BACKUP, 'milena.remote.url': `file://${join(cwd, 'other')}` })
  await milena('produce orders', broker, 'a\nb\n')
  await milena('backups take', broker)
  t.match(
    await milena('backups restore orders', broker),
    /^1 .*never overwritten; choose .* --as; if it was .* --point/,
  )
  t.match(
    await milena('backups restore orders --as copy', broker),
    /^0 Restored copy with 1 partition .*retention is off/s,
  )
  t.match(await milena('backups confirm', broker), /^0 These topics were restored: copy\..*Confirmed the restore/s)
})

t.test('a queue is listed and brought back by its name', async (t) => {
  mkdirSync(join(cwd, 'queues'))
  const service = `127.0.0.1:${await reservePorts(1)}`
  await using broker = await start({
    ...BACKUP,
    'milena.remote.url': `file://${join(cwd, 'queues')}`,
    'milena.service.listeners': `http://${service}`,
    'milena.service.admin.password': LOGIN.MILENA_PASSWORD,
  })
  const queues = (line: string, input = '') => milena(`queues ${line} --service ${service}`, undefined, input, LOGIN)
  await queues('create mail')
  t.match(await queues('send mail --delay 2s', 'later\n'), /^0 /)
  await milena('backups take', broker)
  const described = await milena('backups describe', broker)
  t.match(described, /^mail +default +1 /m)
  t.notMatch(described, /k-[0-9a-f]{32}|dlq\./)
  t.match(await queues('delete mail --yes'), /delayed jobs .* milena backups restore \S+ --queue --as NAME --point \d+/)
  t.match(await milena('backups restore letters', broker), /no restore point has records of the topic letters/)
  t.match(await milena('backups restore mail', broker), /^0 Restored the queue mail of the project default/)
  t.match(await queues('receive mail --wait 20s'), /^0 .*later/s)
})

t.test('a restore on too few nodes says what that means', async (t) => {
  mkdirSync(join(cwd, 'pair'))
  const backup = { ...BACKUP, 'milena.remote.url': `file://${join(cwd, 'pair')}` }
  const controller = `127.0.0.1:${await reservePorts(1)}`
  {
    await using first = await start({ ...backup, listeners: `PLAINTEXT://127.0.0.1:0,CONTROLLER://${controller}` })
    const joining = { 'node.id': 2, 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': controller }
    await using _second = await start({ ...backup, ...joining })
    t.match(await milena('topics create orders --replication-factor 2 --config min.insync.replicas=2', first), /^0 /)
    t.match(await milena('backups take', first), /^0 /)
  }
  await using broker = await start({ ...backup, 'milena.remote.restore': 'true' })
  t.match(
    await milena('backups progress --wait', broker),
    /^0 .*has 1 node, which is too few .*In 1 of them, acks=all is acknowledged on 1 node in spite of min/s,
  )
  t.match(await milena('produce orders', broker, 'a\n'), /^0 /)
})

t.test('the hold of an adoption is shown and confirmed, also once the node has no bucket', async (t) => {
  const own = { 'log.dirs': join(cwd, 'adopter'), 'milena.encryption.key.file': BACKUP['milena.encryption.key.file'] }
  const marker = readdirSync(join(bucket, 'v1/owner')).sort().at(-1)
  {
    await using plain = await start(own)
    await milena('topics create table --config cleanup.policy=compact', plain)
  }
  {
    await using adopter = await start({ ...BACKUP, ...own, 'milena.remote.adopt': marker })
    await milena('backups take', adopter)
    t.match(await milena('backups confirm --dry-run', adopter), /^0 .*records of these unknown topics: .*orders \(/s)
  }
  await using broker = await start(own)
  t.match(await milena('doctor', broker), /^WARNING +backups: a restore is not confirmed/m)
  t.match(await milena('backups confirm', broker), /^0 .*each key in: table\..*Confirmed the restore/s)
  t.notMatch(await milena('doctor', broker), /not confirmed/)
})
