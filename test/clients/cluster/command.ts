// `milena cluster` as an operator runs it, with voters or one controller. Needs etcd on the PATH.
//
//   node --conditions=milena-source test/clients/cluster/command.ts

import assert from 'node:assert/strict'
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { retried, until } from '../../harness/until.ts'
import { buildRelease, commandOf } from '../../release/builds.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { expect, Report, refuse } from '../harness.ts'

const root = mkdtempSync(join(tmpdir(), 'milena-command-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const report = new Report('cluster-command')
const port = await reservePorts(4)
const listen = ['--listen', `127.0.0.1:${port}`]

function spawn(hasEtcd: boolean, words: readonly string[]): MilenaProcess {
  return new MilenaProcess(['cluster', ...words], { command: milena, cwd: root, env: hasEtcd ? {} : { PATH: root } })
}

async function start(hasEtcd: boolean, ...words: string[]) {
  const child = spawn(hasEtcd, [...listen, ...words])
  const output = () => child.lines.join('\n')
  await child.ready()
  assert.ok(child.running, output())
  const pids = [...output().matchAll(/\(pid (\d+)\)/g)].map(([, pid]) => Number(pid))
  const stop = async () => {
    child.kill('SIGINT')
    assert.equal(await child.exited(), 0, output())
    expect(output(), /^milena has stopped$/m)
    assert.deepEqual(pids.filter(isAlive), [])
  }
  return { child, output, pids, stop }
}

/** Resolves to the output of a client command that succeeds. */
async function client(...words: string[]): Promise<string> {
  const child = new MilenaProcess([...words, '-b', `127.0.0.1:${port}`], { command: milena })
  assert.equal(await child.exited(), 0, child.output)
  return child.output
}

/** Leaves the directory as release 0.8 does when it is ended by this signal. It has the topic kept, with a record. */
async function leftByRelease(signal: NodeJS.Signals, ...words: string[]): Promise<void> {
  const command = [commandOf(await buildRelease('latest'))]
  const child = new MilenaProcess(['cluster', ...listen, ...words], { command, cwd: root })
  await child.ready()
  await client('topics', 'create', 'kept')
  writeFileSync(join(root, 'records'), 'first\n')
  await client('produce', 'kept', join(root, 'records'))
  const pids = [...child.output.matchAll(/\(pid (\d+)\)/g)].map(([, pid]) => Number(pid))
  if (signal === 'SIGKILL') for (const pid of pids.toReversed()) process.kill(pid, signal)
  await child.stop(signal)
  await until('every process has ended', () => !pids.some(isAlive))
}

async function refused(hasEtcd: boolean, words: readonly string[], message: RegExp): Promise<void> {
  const child = spawn(hasEtcd, words)
  assert.equal(await child.exited(), 2, child.lines.join('\n'))
  expect(child.lines.join('\n'), message)
}

/** A zombie has ended; a container's first process may never collect it. */
function isAlive(pid: number): boolean {
  try {
    return !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'))
  } catch {
    return false
  }
}

/** The replica count of each partition of a topic, which is created with the cluster's defaults if it is new. */
async function replicaCounts(topic: string): Promise<number[]> {
  const admin = new Kafka({ brokers: [`127.0.0.1:${port + 2}`], logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  try {
    await admin.createTopics({ topics: [{ topic }], waitForLeaders: false })
    // The node that is asked may not have heard of the topic yet.
    const { topics } = await retried(() => admin.fetchTopicMetadata({ topics: [topic] }))
    return topics[0]!.partitions.map(({ replicas }) => replicas.length)
  } finally {
    await admin.disconnect()
  }
}

await report.check('without etcd it runs one controller, says so, and passes properties on', async () => {
  const cluster = await start(false, '--data', 'plain', 'num.partitions=2')
  const addresses = [0, 1, 2].map((index) => `127.0.0.1:${port + index}`).join(',')
  expect(cluster.output(), /^metadata: one controller.*etcd is not installed/m, new RegExp(` serves ${addresses} `))
  assert.deepEqual(await replicaCounts('kept'), [3, 3])
  await refused(false, ['--listen', '0', '--data', 'plain'], /locked by another process/)
  await cluster.stop()
})

await report.check('a directory keeps its choice and its topics, and takes a further node', async () => {
  const cluster = await start(true, '--data', 'plain', '--nodes', '4')
  expect(cluster.output(), /^metadata: one controller.*as this directory was created/m, /\(4 nodes\)/)
  assert.deepEqual(await replicaCounts('kept'), [3, 3])
  await cluster.stop()
})

await report.check('one node is a voter, takes further ones, and kill -9 leaves no process behind', async () => {
  const alone = await start(true, '--data', 'growing', '--nodes', '1')
  expect(alone.output(), /^metadata: node 1 is the only voter/m)
  await client('topics', 'create', 'kept')
  await alone.stop()
  const cluster = await start(true, '--data', 'growing', '--nodes', '3')
  await client('cluster', 'voters', 'add', '2', '--yes')
  expect(await client('cluster', 'voters', 'add', '3'), /has 3 voters: 1, 2, 3/)
  assert.deepEqual(await replicaCounts('kept'), [1])
  cluster.child.kill('SIGKILL')
  await until('every process has ended', () => !cluster.pids.some(isAlive))
})

await report.check('node 4 replaces a voter, and the next start knows that', async () => {
  const before = await start(true, '--data', 'changing', '--nodes', '4')
  expect(before.output(), /^metadata: nodes 1 to 3 are the voters$/m)
  await client('cluster', 'voters', 'add', '4')
  await client('cluster', 'voters', 'remove', '2', '--yes')
  await before.stop()
  rmSync(join(root, 'changing', 'node4'), { recursive: true })
  const after = await start(true, '--data', 'changing')
  expect(after.output(), /^metadata: nodes 1, 3 and 4 are the voters$/m, /\(4 nodes\)/)
  expect(await client('cluster', 'voters', 'add', '2'), /has 4 voters/)
  await after.stop()
})

await report.check('the separate etcd of release 0.8 moves to voters, also after a crash', async () => {
  await leftByRelease('SIGKILL', '--data', 'separate', '--nodes', '2')
  cpSync(join(root, 'separate'), join(root, 'bereft'), { recursive: true, filter: (path) => !path.endsWith('/etcd') })
  for (const isRecorded of [false, false, true]) {
    // The second round is that of a command which was killed before it had recorded the move.
    if (!isRecorded) writeFileSync(join(root, 'separate', 'cluster.properties'), 'version=2\nmetadata=etcd\n')
    else rmSync(join(root, 'separate', 'etcd'), { recursive: true })
    const cluster = await start(true, '--data', 'separate')
    assert.equal(/^the metadata has moved/m.test(cluster.output()), !isRecorded)
    expect(cluster.output(), /^metadata: node 1 is the only voter/m, /\(2 nodes\)/)
    expect(await client('consume', 'kept', '--until', 'end'), /^first$/m)
    await cluster.stop()
  }
})

await report.check('the voters of release 0.8 start with their data, and can change', async () => {
  await leftByRelease('SIGINT', '--data', 'released', '--nodes', '4')
  const cluster = await start(true, '--data', 'released')
  expect(cluster.output(), /^metadata: nodes 1 to 3 are the voters$/m, /\(4 nodes\)/)
  expect(await client('consume', 'kept', '--until', 'end'), /^first$/m)
  await client('cluster', 'voters', 'add', '4')
  expect(await client('cluster', 'voters', 'remove', '1', '--yes'), /has 3 voters: 2, 3, 4/)
  await cluster.stop()
})

await report.check('a new cluster has voters, and lists a dead node as one problem', async () => {
  const cluster = await start(true, '--data', 'voting', 'num.partitions=2')
  expect(cluster.output(), /^metadata: nodes 1 to 3 are the voters$/m)
  assert.deepEqual(await replicaCounts('kept'), [3, 3])
  process.kill(Number(/^node 1: .*\(pid (\d+)\)/m.exec(cluster.output())![1]), 'SIGKILL')
  await retried(async () => {
    const listing = new MilenaProcess(['problems', '--json', '-b', `127.0.0.1:${port + 2}`], { command: milena })
    await listing.exited()
    const text = listing.lines.join('\n')
    refuse(text, /etcd/)
    const down = JSON.parse(text).problems.find(({ name }: { name: string }) => name === 'voter_down')
    assert.equal(down?.findings[0].cause, 'broker_down', text)
  })
  await cluster.stop()
})

for (const kind of ['voters', 'controller']) {
  await report.check(
    `with ${kind}, only the nodes get in at the controller, also one that is started by hand`,
    async () => {
      const cluster = await start(true, '--data', `closed-${kind}`, '--metadata', kind)
      process.kill(Number(/^node 2: .*\(pid (\d+)\)/m.exec(cluster.output())![1]), 'SIGKILL')
      const hint = () => /node 2 has ended .*: milena (serve .*)$/m.exec(cluster.output())?.[1]
      await until('the report', () => hint() !== undefined)
      const [, controllerPort] = /controller\.quorum\.\S+?127\.0\.0\.1:(\d+)/.exec(hint()!)!
      const stranger = new PeerClient(realHost(), { host: '127.0.0.1', port: Number(controllerPort) }, 'broker-9')
      const asked = stranger.send('DescribeCluster', { endpointType: 2, includeClusterAuthorizedOperations: false })
      await assert.rejects(
        asked.finally(() => stranger.close()),
        { reason: 'closed' },
      )

      const login = 'listener.name.controller.milena.sasl.plain.scram.users=true'
      const words = ['configs', 'set', '--broker', '1', login, '-b', `127.0.0.1:${port}`]
      const setting = new MilenaProcess(words, { command: milena })
      assert.notEqual(await setting.exited(), 0)
      expect(setting.output, /can be set only in the node's properties/)

      const byHand = new MilenaProcess([], {
        node: 'sh',
        command: ['-c', `exec "$@" ${hint()}`, 'sh', process.execPath, ...milena],
        cwd: root,
      })
      await byHand.ready()
      assert.deepEqual(await replicaCounts('kept'), [3])
      byHand.kill('SIGINT')
      assert.equal(await byHand.exited(), 0, byHand.output)
      await cluster.stop()
    },
  )
}

await report.check('voters replace a lost directory, and take a further node and an authorizer', async () => {
  rmSync(join(root, 'voting', 'node1'), { recursive: true })
  const secured = [`authorizer.class.name=${STANDARD_AUTHORIZER}`, 'super.users=User:ANONYMOUS']
  const cluster = await start(true, '--data', 'voting', '--nodes', '4', ...secured)
  expect(cluster.output(), /^metadata: nodes 1 to 3 are the voters$/m, /\(4 nodes\)/)
  assert.deepEqual(await replicaCounts('kept'), [3, 3])
  await cluster.stop()
})

await report.check(
  'a property leaves the console on, an empty listener turns it off, and --service moves it',
  async () => {
    const plain = await start(false, '--data', 'plain', 'num.partitions=2', 'milena.registry.listeners=')
    // Another test may have the default ports.
    expect(plain.output(), /^console and queues: (http:..127.0.0.1:9292, |off, because a port from 9292 on is in use)/m)
    expect(plain.output(), /^schema registry: off, because milena.registry.listeners is empty$/m)
    await plain.stop()
    const first = await reservePorts(3)
    const cluster = await start(true, '--data', 'served', '--service', `127.0.0.1:${first}`)
    const [, file] = /^login: admin, with the password in (.*served.node1.*)$/m.exec(cluster.output()) ?? []
    const env = { MILENA_PASSWORD: readFileSync(file, 'utf8').trim(), HOME: root, XDG_CONFIG_HOME: root }
    const creating = new MilenaProcess(['queues', 'create', 'jobs', '--service', `127.0.0.1:${first + 2}`], { env })
    assert.equal(await creating.exited(), 0, creating.output)
    await cluster.stop()
  },
)

await report.check('mistakes get one line and exit code 2', async () => {
  mkdirSync(join(root, 'single'))
  writeFileSync(join(root, 'single', 'meta.properties'), '')
  await refused(true, [...listen, '--data', 'single'], /holds the data of a single node/)
  await refused(true, [...listen, '--data', 'plain', '--nodes', '3'], /holds a cluster of 4 nodes/)
  await refused(true, [...listen, '--data', 'plain', '--metadata', 'voters'], /created with --metadata controller/)
  await refused(false, [...listen, '--data', 'voting'], /needs voters, but etcd is not installed/)
  await refused(true, [...listen, '--data', 'bereft'], /is missing, and with it the cluster's metadata/)
  await refused(true, ['listeners=PLAINTEXT://:0,CONTROLLER://:0'], /adds the listener CONTROLLER to each node/)
  await refused(true, [...listen, 'node.id=7'], /sets node\.id for each node/)
  await refused(true, [...listen, 'num.partitons=3'], /did you mean num\.partitions/)
  await refused(true, ['--listen', '65535'], /node 2 would need port 65536/)
  await refused(true, [`listeners=A://127.0.0.1:${port},B://127.0.0.1:${port + 1}`], /would both use port/)
  const other = createServer().listen(port + 1, '127.0.0.1')
  await refused(true, listen, /node 2 cannot listen: .*EADDRINUSE/).finally(() => other.close())
})

rmSync(root, { recursive: true, force: true })
process.stdout.write(`cluster-command: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
