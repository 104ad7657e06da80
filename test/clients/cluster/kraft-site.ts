// A Kafka cluster on its way to Milena's voters: its nodes, the steps of docs/guides/migrate.md, and the clients of
// Defaults.java, which log in with SCRAM and depend on ACLs.

import assert from 'node:assert/strict'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Child } from '../../harness/child.ts'
import { READY_LINE } from '../../harness/milena-process.ts'
import { eventually, until } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { expect, Report, refuse, run } from '../harness.ts'
import { jars, KafkaTools, toolJvm } from '../java/kafka.ts'
import { assertNone } from './history.ts'
import { loopback } from './network.ts'
import { Server, usePinnedEtcd } from './servers.ts'

const PARTITIONS = ['plain-0', 'plain-1', 'plain-2', 'transactions-0']
const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required'
/** As in the guide: the last Kafka may wait for a quorum that has already stopped. */
const KILL_AFTER_MS = 15_000

export const root = mkdtempSync(join(tmpdir(), 'milena-kraft-'))
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const [brokerPort, controllerPort] = [await reservePorts(8), await reservePorts(8)]
const running = new Map<number, Server>()
const all: Server[] = []

/** Node ids are 0 to 5. Nodes 1 and 2 are always brokers, and 4 and 5 never. */
const plainAddress = (id: number) => `127.0.0.1:${brokerPort + id}`
const loginAddress = (id: number) => `127.0.0.1:${brokerPort + 4 + id}`
export const controllerAddress = (id: number) => `127.0.0.1:${controllerPort + id}`
export const configOf = (id: number) => join(root, `node${id}.properties`)
export const brokerListeners = (id: number) => `PLAINTEXT://${plainAddress(id)},SASL_PLAINTEXT://${loginAddress(id)}`

export const commonProperties = (id: number, replicas: number) => [
  `log.dirs=${join(root, `node${id}`)}`,
  'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
  'sasl.enabled.mechanisms=SCRAM-SHA-256',
  `listener.name.sasl_plaintext.scram-sha-256.sasl.jaas.config=${SCRAM};`,
  'super.users=User:ANONYMOUS',
  ...['default', 'offsets.topic', 'transaction.state.log'].map((name) => `${name}.replication.factor=${replicas}`),
  ...['min.insync.replicas', 'transaction.state.log.min.isr'].map((name) => `${name}=${replicas - 1}`),
  'offsets.topic.num.partitions=3',
  'transaction.state.log.num.partitions=3',
  'group.initial.rebalance.delay.ms=0',
  'log.cleaner.dedupe.buffer.size=4000000',
]

export function configure(id: number, properties: readonly string[]): void {
  const authorizer = 'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  const lines = [`node.id=${id}`, 'controller.listener.names=CONTROLLER', authorizer, ...properties]
  writeFileSync(configOf(id), lines.join('\n'))
}

export const command = (words: readonly string[], exitCode = 0) =>
  run(process.execPath, [...milena, ...words], { exitCode })
export const admin = (line: string) => command([...line.split(' '), '-b', [1, 2].map(plainAddress).join()])
export const move = (id: number, options: readonly string[] = [], exitCode = 0) =>
  command(['cluster', 'move-from-kraft', configOf(id), ...options], exitCode)

async function start(id: number, words: readonly string[], readyLine: RegExp): Promise<void> {
  const server = new Server({ name: `node${id}`, root, machine: loopback, command: words, readyLine })
  running.set(id, server)
  all.push(server)
  await server.start()
}

export const startMilena = (id: number, readyLine = READY_LINE) =>
  start(id, [process.execPath, ...milena, 'serve', configOf(id)], readyLine)

export function kafkaOf(classPath: string) {
  const jvm = [...toolJvm, '-Dlog4j2.level=INFO', '-cp', classPath]
  return {
    format: (id: number, ...words: string[]) =>
      run('java', [...jvm, 'kafka.tools.StorageTool', 'format', '--config', configOf(id), ...words]),
    start: (id: number) => start(id, ['java', ...jvm, 'kafka.Kafka', configOf(id)], /Kafka Server started/),
    async assertRefusesToStart(id: number) {
      expect(await run('java', [...jvm, 'kafka.Kafka', configOf(id)], { exitCode: 1 }), /milena-moved-to-etcd/)
    },
  }
}

export async function stop(id: number, signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<void> {
  const server = running.get(id)!
  const { pid } = server
  const timer = setTimeout(() => process.kill(pid!, 'SIGKILL'), KILL_AFTER_MS)
  await server.kill(signal)
  clearTimeout(timer)
}

export const logOf = (id: number) => readFileSync(running.get(id)!.logPath, 'utf8')

export async function untilInSync(): Promise<void> {
  await eventually('every replica is in sync', async () => {
    const cluster = JSON.parse(await admin('cluster describe --json'))
    return cluster.offline_partitions + cluster.under_replicated_partitions === 0
  })
}

export async function upgradeFeatures(option: string, exitCode = 0): Promise<string> {
  const words = ['--bootstrap-server', plainAddress(1), 'upgrade', option]
  return (await KafkaTools.resolve()).run('kafka-features', words, { exitCode })
}

/** The topics and the user of the clients, and a group without members. */
export async function createState(): Promise<void> {
  writeFileSync(join(root, 'password'), 'lovelace')
  await Promise.all([
    ...['plain', 'transactions', 'open', 'idle'].map((name) => admin(`topics create ${name} --partitions 3`)),
    admin(`users create ada --mechanism SCRAM-SHA-256 --password-file ${join(root, 'password')}`),
    admin('acls create --principal ada --operation all --topic * --group readers --transactional-id *'),
    admin('quotas set --user ada producer_byte_rate=5MB'),
  ])
  await run('kcat', ['-b', plainAddress(1), '-P', '-t', 'idle', '-p', '0'], { input: 'a\nb\n' })
  await run('kcat', ['-b', plainAddress(1), '-X', 'auto.offset.reset=earliest', '-c', '2', '-G', 'idle', 'idle'])
}

/** What must be the same after the move. */
export async function describeState() {
  const lines = ['cluster describe', 'topics describe plain', 'groups describe idle', 'users list', 'quotas list']
  const [cluster, topic, group, ...rest] = await Promise.all(lines.map((line) => admin(`${line} --json`)))
  const idOf = (json: string) => /"\w*id": ?"([\w-]{22})"/.exec(json)![1]
  const offsets = group!.match(/"\w*(offset|lag)": ?\d+/g)!.join()
  return [idOf(cluster!), idOf(topic!), offsets, ...rest, (await admin('acls list')).split('\n').sort()]
}

export class Clients {
  readonly #child: Child
  readonly #lastMs = new Map<string, number>()
  #longestGapMs = 0

  static async start(): Promise<Clients> {
    const login = ['security.protocol=SASL_PLAINTEXT', 'sasl.mechanism=SCRAM-SHA-256']
    const jaas = `sasl.jaas.config=${SCRAM} username="ada" password="lovelace";`
    writeFileSync(join(root, 'login'), [...login, jaas].join('\n'))
    const program = ['-cp', `${await jars('streams')}/*`, join(import.meta.dirname, 'Defaults.java')]
    const words = [[1, 2].map(loginAddress).join(), join(root, 'login'), join(root, 'commit')]
    const clients = new Clients(new Child('java', [...toolJvm, ...program, ...words]))
    await clients.#until('a transaction is open', () => clients.#child.lines.includes('opened'))
    await clients.untilProgress()
    return clients
  }

  private constructor(child: Child) {
    this.#child = child
    child.onLine = (line) => {
      const stream = /^(written|read) \S+/.exec(line)?.[0]
      if (stream === undefined) return
      const nowMs = performance.now()
      this.#longestGapMs = Math.max(this.#longestGapMs, nowMs - (this.#lastMs.get(stream) ?? nowMs))
      this.#lastMs.set(stream, nowMs)
    }
  }

  /** Resolves when new records of every partition have been written and read. */
  untilProgress(): Promise<void> {
    const before = PARTITIONS.map((name) => this.#values('written', name).length)
    const hasGrown = (name: string, index: number) => new Set(this.#values('read', name)).size > before[index]! + 2
    return this.#until('the clients go on', () => PARTITIONS.every(hasGrown))
  }

  /** Prints the longest time for which some partition was not written or not read. */
  async measure(work: () => Promise<unknown>): Promise<void> {
    this.#longestGapMs = 0
    await work()
    await this.untilProgress()
    process.stdout.write(`# the clients stood still for ${(this.#longestGapMs / 1000).toFixed(1)} s\n`)
  }

  /** Commits the open transaction and ends the clients. Each acknowledged record is stored once, and was read. */
  async verify(): Promise<void> {
    assert.deepEqual(this.#values('read', 'open-0'), [])
    writeFileSync(join(root, 'commit'), '')
    await this.#until('the open transaction is read', () => this.#values('read', 'open-0').length > 0)
    const written = PARTITIONS.map((name) => this.#values('written', name))
    await this.untilProgress()
    this.#child.kill('SIGKILL')
    for (const [index, name] of PARTITIONS.entries()) {
      const [topic, partition] = name.split('-')
      const stored = await run('kcat', ['-b', plainAddress(1), '-C', '-e', '-q', '-t', topic!, '-p', partition!])
      const expected = written[index]!.sort((left, right) => Number(left) - Number(right))
      assert.deepEqual(stored.split('\n').slice(0, expected.length), expected)
      assert.deepEqual([...new Set(this.#values('read', name))].slice(0, expected.length), expected)
    }
  }

  #values(kind: string, partition: string): string[] {
    return this.#child.lines.flatMap((line) => (line.startsWith(`${kind} ${partition} `) ? line.split(' ')[2]! : []))
  }

  async #until(what: string, holds: () => boolean): Promise<void> {
    await until(what, () => {
      const output = this.#child.lines.join('\n')
      assert.ok(this.#child.running, output)
      refuse(output, /^failed /)
      return holds()
    })
  }
}

/** Runs the steps until one fails, and ends the process. */
export async function runSteps(name: string, steps: Record<string, () => Promise<void>>): Promise<never> {
  usePinnedEtcd()
  const report = new Report(name)
  process.stdout.write(`files in ${root}\n`)
  for (const [title, step] of Object.entries(steps)) if (!(await report.check(title, step))) break
  await Promise.all(all.map((server) => server.kill()))
  const ends = all.flatMap(({ unexpectedEnds }) => unexpectedEnds)
  await report.check('no process has ended by itself', () => assertNone('ends', ends))
  if (report.failed === 0) rmSync(root, { recursive: true })
  process.stdout.write(`${name}: ${report.passed} passed, ${report.failed} failed\n`)
  process.exit(report.failed === 0 ? 0 : 1)
}
