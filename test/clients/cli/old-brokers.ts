// The built command and client/ against two brokers of an old Kafka with ZooKeeper. Each command works, or names what
// it needs. The bootstrap broker is not the controller.
//
//   node --conditions=milena-source test/clients/cli/old-brokers.ts [2.3.1 | 2.8.2 | 3.9.1]

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describeCluster } from '../../../client/admin/cluster.ts'
import { groupOffsets, setGroupOffsets } from '../../../client/admin/group-offsets.ts'
import { describeLogDirs } from '../../../client/admin/log-dirs.ts'
import { listOffsets } from '../../../client/admin/offsets.ts'
import { electLeaders } from '../../../client/admin/reassignments.ts'
import { connectWith } from '../../../client/connection/stored-login.ts'
import { realHost } from '../../../host/real/host.ts'
import { expect, Report, refuse, run, sleep } from '../harness.ts'
import { OldKafka, type OldVersion } from '../java/old-kafka.ts'
import { Cli } from './cli.ts'

const version = (process.argv[2] ?? '2.3.1') as OldVersion
/** Debian's package openjdk-17-jre-headless */
const JAVA_17 = `/usr/lib/jvm/java-17-openjdk-${process.arch === 'x64' ? 'amd64' : process.arch}/bin`
const SESSION_MS = 3000
const USERS = 'username=admin password=word user_admin=word user_ida=word'
const directory = mkdtempSync(join(tmpdir(), 'milena-old-brokers-'))
// The SASL of these brokers calls Subject.getSubject, which fails from Java 23 on.
if (version < '3.9') process.env['PATH'] = `${JAVA_17}:${process.env['PATH']}`
const kafka = await OldKafka.start(version, directory, {
  brokerCount: 2,
  properties: (_, port) => [
    `listeners=SASL_PLAINTEXT://127.0.0.1:${port}`,
    'inter.broker.listener.name=SASL_PLAINTEXT',
    'sasl.enabled.mechanisms=PLAIN',
    'sasl.mechanism.inter.broker.protocol=PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config=\\',
    `  org.apache.kafka.common.security.plain.PlainLoginModule required ${USERS};`,
    `connections.max.reauth.ms=${SESSION_MS}`,
    `authorizer.class.name=kafka.security.${version < '2.4' ? 'auth.SimpleAclAuthorizer' : 'authorizer.AclAuthorizer'}`,
    'super.users=User:admin',
    'num.partitions=2',
  ],
})
const host = realHost({ logLevel: 'error' })
const clientOf = (user: string) =>
  connectWith(host, [kafka.bootstrap], { sasl: { mechanism: 'PLAIN', user, password: 'word' } })
const client = await clientOf('admin')
let cluster = await describeCluster(client)
for (let count = 0; count < 300 && cluster.brokers.length < 2; count++) {
  await sleep(100)
  cluster = await describeCluster(client)
}
const other = cluster.brokers.find(({ id }) => id !== cluster.controllerId)!
const bootstrap = `127.0.0.1:${other.port}`
const cli = new Cli({ kind: 'kafka', bootstrap, service: null }, join(directory, 'home'))
const env = { MILENA_MECHANISM: 'PLAIN', MILENA_USER: 'admin', MILENA_PASSWORD: 'word' }
const report = new Report(`Kafka ${version}`)

/** On a Kafka before `since`, the command must fail and name that release. */
function check(words: string, pattern: RegExp, { since = '2.3', exitCode = 0, input = 'a\nb\nc\n' } = {}) {
  return report.check(words, async () => {
    const isTooOld = version < since
    const { stdout, stderr } = await cli.run(words, { env, input, exitCode: isTooOld ? 1 : exitCode })
    expect(stdout + stderr, isTooOld ? new RegExp(`needs Kafka ${since} or later`) : pattern)
    refuse(stdout + stderr, /Try again|does not know|AAAAAAAA|NaN|undefined/)
  })
}

await check('topics create orders', /2 partitions/)
await check('topics alter orders --partitions 3 --config retention.ms=7200000', /7200000/)
await check('produce orders --partition 0 --compression zstd', /^/)
await check('consume orders --from -1h --until end', /^a\nb\nc\n/)
await check('topics trim orders --before 1 --partition 0', /1 record/)
await check('topics describe orders', /retention\.ms/)
if (version < '2.8') await check('topics abort-transaction orders -p 0', /no open/, { since: '3.0' })
await check('topics list --sizes', /orders +3/)
await check('groups reset billing --to beginning --topic orders --create consumer', /orders/)
await check('groups list --lag --state empty', /billing +classic +Empty/)
await check('groups describe billing', /orders +0 +1 +3 +2/)
await check('groups describe nobody', /does not exist/, { exitCode: 5 })
await check('groups reset workers --to end --topic orders --create share', /orders/, { since: '4.1' })
await check('groups delete billing --topic orders', /billing/, { since: '2.4' })
await check('configs set --cluster log.retention.ms=9000000', /9000000/)
await check('configs unset --topic orders retention.ms', /7200000/)
await check('configs describe --broker 1 num.partitions', /num\.partitions +2/)
await check('configs describe --logger 1', /^/, { since: '2.4' })
if (version < '3.7') await check('configs describe --client-metrics all', /^/, { since: '3.7' })
await check('configs set --group billing consumer.session.timeout.ms=50000', /50000/, { since: '4.0' })
await check('acls create --principal ida --consumer --topic orders --group billing', /User:ida/)
await check('acls create --principal eve --deny -o all --cluster --host 10.0.0.0/8', /eve/, { since: '4.4' })
await check('acls list', /User:ida/)
await check('users create bo', /bo/, { since: '2.7', input: 'a long password\n' })
await check('users list', /bo/, { since: '2.7' })
await check('quotas set --user bo producer_byte_rate=5MB', /bo/, { since: '2.6' })
await check('cluster describe', /2 +127\.0\.0\.1:\d+ +- +up/)
await check('cluster can-stop 1', /can stop/)
await check('cluster replicate --factor 2 --topic orders', /orders/, { since: '2.4' })
await check('cluster confirm-clock 1', /as Apache Kafka does/, { exitCode: 1 })
await check('clients', /as Apache Kafka does/, { exitCode: 1 })
await check('set-aside list', /as Apache Kafka does/, { exitCode: 1 })
await check('doctor --topic orders --group billing', /may join it/)
await check('doctor --production', /ZooKeeper.*PROBLEM +new topics/s, { exitCode: 1 })

// From 3.0 on, Kafka writes only format 2.
for (const format of version < '3' ? ['0.9.0', '0.10.2'] : []) {
  await check(`topics create v${format} --partitions 1 --config message.format.version=${format}`, /1 partition/)
  const login = [
    'security.protocol=sasl_plaintext',
    'sasl.mechanism=PLAIN',
    'sasl.username=admin',
    'sasl.password=word',
  ]
  for (const codec of ['gzip', 'snappy', 'lz4', 'none']) {
    const args = ['-P', '-b', bootstrap, '-t', `v${format}`, '-z', codec, ...login.flatMap((one) => ['-X', one])]
    await run('kcat', args, { input: `${'x'.repeat(200)}\n`.repeat(2) })
  }
  await check(`consume v${format} --from 1 --until end --format %o%s`, /^1x{200}([2-7]x{200}){6}$/)
  await check(`produce v${format}`, /message\.format\.version/, { exitCode: 1 })
}

const first = { topic: 'orders', partition: 0 }
await report.check('a client outlasts its SASL session', async () => {
  await client.toBroker(1, 'ListGroups', {})
  await sleep(SESSION_MS)
  assert.equal((await client.toBroker(1, 'ListGroups', {})).errorCode, 0)
})
await report.check('an ordinary user reads the metadata of a commit, and is refused the log directories', async () => {
  const [group, ida] = [{ id: 'billing', type: 'classic' } as const, await clientOf('ida')]
  await setGroupOffsets(client, group, [{ ...first, offset: 2n, metadata: 'time' }])
  assert.deepEqual((await groupOffsets(ida, group))[0], { ...first, offset: 2n, metadata: 'time', shareLag: null })
  assert.equal((await describeLogDirs(ida)).failures[0]?.error.errorName, 'CLUSTER_AUTHORIZATION_FAILED')
  assert.equal((await describeLogDirs(client, { partitions: [] })).logDirs.length, 2)
})
await report.check('a request is not sent in a version that changes its meaning', async () => {
  assert.deepEqual((await electLeaders(client, 'preferred', [first])).failures, [])
  if (version < '2.4') await assert.rejects(electLeaders(client, 'unclean', [first]), /needs Kafka 2\.4/)
  if (version < '3.0') expect(`${(await listOffsets(client, [first], 'max-timestamp'))[0]?.error}`, /needs Kafka 3\.0/)
})
await check('acls delete --principal ida', /User:ida/)
await check('groups delete billing', /billing/)
await check('topics delete orders', /orders/)

await kafka.close()
rmSync(directory, { recursive: true, force: true })
process.stdout.write(`# ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
