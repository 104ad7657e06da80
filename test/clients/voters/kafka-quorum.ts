// A site whose nodes are Kafka's or Milena's, as an operator sees it through Kafka's tools.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { Child, tail } from '../../harness/child.ts'
import { retried } from '../../harness/until.ts'
import { jars, toolJvm } from '../java/kafka.ts'
import { serversOf } from './dynamic-site.ts'
import { Site, WAIT } from './site.ts'

export const CLUSTER_ID = 'MilenaPeerKafkaBrokerA'
/** The only node that is a broker. */
export const BROKER = 8
const ZERO_ID = 'AAAAAAAAAAAAAAAAAAAAAA'

const kafkaJvm = [...toolJvm, '-Dlog4j2.level=INFO', '-cp', `${await jars('broker')}/*`, 'kafka.Kafka']
const toolWords = [...toolJvm, '-cp', `${await jars('tools')}/*`, join(import.meta.dirname, 'Tools.java')]
/** It ends when its input closes, and so with this process. */
const tools = spawn('java', toolWords, { stdio: ['pipe', 'pipe', 'inherit'] })
const toolLines = createInterface({ input: tools.stdout })[Symbol.asyncIterator]()

/** Only one call may run at a time. */
async function tool(...words: string[]): Promise<{ exitCode: number; output: string }> {
  tools.stdin.write(`${words.join('\t')}\n`)
  const lines: string[] = []
  for (let next = await toolLines.next(); !next.done; next = await toolLines.next()) {
    const [, code] = /^exit (\d+)$/.exec(next.value) ?? []
    if (code !== undefined) return { exitCode: Number(code), output: lines.join('\n').trim() }
    if (!/^(\s+at |\s+\.\.\. |\[?\d{4}-\d\d-\d\d)/.test(next.value)) lines.push(next.value)
  }
  throw new Error(`the tools' JVM has ended:\n${tail(lines)}`)
}

export class Quorum {
  readonly site = new Site()
  readonly isKafka: boolean
  /** What the tools have printed for each request that changes something or is refused. */
  readonly outcomes: string[] = []
  /** By directory id, a name that is the same in each run: disk-2a is the first disk of node 2. */
  readonly #disks = new Map([[ZERO_ID, 'none']])
  readonly #kafkas = new Map<number, Child>()

  constructor(isKafka: boolean) {
    this.isKafka = isKafka
    this.site.voterIds = [1, 2, 3, 4, 5]
    this.site.brokerIds = [BROKER]
    this.configure(serversOf(this.site, [1, 2, 3]))
  }

  configure(settings: Record<string, string | undefined>): void {
    const small = { 'log.cleaner.dedupe.buffer.size': '4000000', 'default.replication.factor': '1' }
    this.site.settings = () => ({ ...small, 'min.insync.replicas': '1', ...settings })
  }

  /** The option with which a tool asks this node. */
  through(id: number): string[] {
    if (id === BROKER) return ['--bootstrap-server', `127.0.0.1:${this.site.clientPort(id)}`]
    return ['--bootstrap-controller', `127.0.0.1:${this.site.controllerPort(id)}`]
  }

  /** Resolves to the directory id. */
  async format(id: number, ...options: string[]): Promise<string> {
    const words = ['format', '--cluster-id', CLUSTER_ID, '--config', this.site.file(id), ...options]
    const { exitCode, output } = await tool('kafka-storage', ...words)
    assert.equal(exitCode, 0, output)
    const count = [...this.#disks.values()].filter((name) => name.startsWith(`disk-${id}`)).length
    if (!this.#disks.has(this.diskOf(id))) this.#disks.set(this.diskOf(id), `disk-${id}${'abc'[count]}`)
    return this.diskOf(id)
  }

  diskOf(id: number): string {
    return /^directory\.id=(.*)$/m.exec(readFileSync(this.site.path(id, 'meta.properties'), 'utf8'))![1]!
  }

  async start(...ids: number[]): Promise<void> {
    if (!this.isKafka) return this.site.start(...ids)
    for (const id of ids) this.#kafkas.set(id, new Child('java', [...kafkaJvm, this.site.file(id)]))
    for (const id of ids) await this.#kafkas.get(id)!.printed(/Kafka Server started/)
  }

  async kill(...ids: number[]): Promise<void> {
    if (!this.isKafka) return this.site.stop('SIGKILL', ...ids)
    await Promise.all(ids.map((id) => this.#kafkas.get(id)!.stop('SIGKILL')))
  }

  add(id: number, viaId: number) {
    return this.#record('kafka-metadata-quorum', viaId, ['--command-config', this.site.file(id), 'add-controller'])
  }

  remove(id: number, disk: string, viaId: number) {
    const options = [`--controller-id=${id}`, `--controller-directory-id=${disk}`]
    return this.#record('kafka-metadata-quorum', viaId, ['remove-controller', ...options])
  }

  features(viaId: number, ...words: string[]) {
    return this.#record('kafka-features', viaId, words)
  }

  /** Waits until `kafka-features describe` shows this level. */
  async hasKraftVersion(level: number, viaId: number): Promise<void> {
    const line = new RegExp(`kraft.version\\s+SupportedMinVersion: 0\\s+SupportedMaxVersion: 1\\s+\\w+: ${level}`)
    await retried(async () => assert.match(await this.read('kafka-features', viaId, 'describe'), line), WAIT)
  }

  /** Waits until both forms of `describe` show these disks, and all have caught up. Resolves to the leader's id. */
  shows(viaId: number, voters: readonly string[], observers: readonly string[] | null = null): Promise<number> {
    const describe = (form: string) => this.read('kafka-metadata-quorum', viaId, 'describe', form)
    return retried(async () => {
      const status = await describe('--status')
      const field = (name: string) => new RegExp(`^${name}: +(.*)$`, 'm').exec(status)![1]!
      const replicas = (name: string) => JSON.parse(field(name)).sort((left, right) => left.id - right.id)
      const disksOf = (name: string) => replicas(name).map(({ directoryId }) => directoryId ?? 'none')
      assert.equal(field('ClusterId'), CLUSTER_ID)
      assert.deepEqual(disksOf('CurrentVoters'), voters, status)
      for (const { id, endpoints } of replicas('CurrentVoters')) {
        assert.deepEqual(endpoints, [`CONTROLLER://127.0.0.1:port-${id}`], status)
      }
      if (observers !== null) assert.deepEqual(disksOf('CurrentObservers'), observers, status)
      const table = await describe('--replication')
      const rows = table.split('\n').map((line) => line.trim().split(/\s+/))
      const shown = rows.slice(1).filter((row) => observers !== null || row.at(-1) !== 'Observer')
      const leaderId = field('LeaderId')
      for (const [id, , , lag, fetchedAt, caughtUpAt, role] of shown) {
        const isVoter = replicas('CurrentVoters').some((voter) => String(voter.id) === id)
        assert.equal(role, id === leaderId ? 'Leader' : isVoter ? 'Follower' : 'Observer', table)
        assert.ok(Number(lag) < 5 && Number(fetchedAt) > 0 && Number(caughtUpAt) > 0, table)
      }
      assert.equal(shown.length, voters.length + (observers ?? []).length, table)
      return Number(leaderId)
    }, WAIT)
  }

  get logs(): string {
    return [this.site.logs, ...Array.from(this.#kafkas, ([id, { lines }]) => `node ${id}:\n${tail(lines)}`)].join('\n')
  }

  async close(): Promise<void> {
    await Promise.all(Array.from(this.#kafkas.values(), (child) => child.stop('SIGKILL')))
    await this.site.close()
  }

  /** For a call that has to succeed. Its outcome is not recorded. */
  async read(name: string, viaId: number, ...words: string[]): Promise<string> {
    const { exitCode, output } = await tool(name, ...this.through(viaId), ...words)
    if (exitCode !== 0 && process.env['VERBOSE']) process.stdout.write(`# ${words} at ${viaId}: ${output}\n`)
    if (/Timed out waiting for a node assignment/.test(output)) this.outcomes.push(`${name} found no node to ask`)
    assert.equal(exitCode, 0, output)
    return this.#named(output)
  }

  /** A refusal's outcome is its exception, which stands for the error code, or else the first line. */
  async #record(name: string, viaId: number, words: readonly string[]): Promise<string> {
    const { exitCode, output } = await tool(name, ...this.through(viaId), ...words)
    const text = `exit ${exitCode}: ${this.#named(output)}`
    const [, exception] = /org\.apache\.kafka\.common\.errors\.(\w+)/.exec(output) ?? []
    this.outcomes.push(exception === undefined ? text : `exit ${exitCode}: ${exception}`)
    if (process.env['VERBOSE']) process.stdout.write(`# ${text.split('\n').slice(0, 2).join(' | ')}\n`)
    return text
  }

  #named(output: string): string {
    let text = output
    for (const [directoryId, name] of this.#disks) text = text.replaceAll(directoryId, name)
    for (const id of this.site.voterIds) text = text.replaceAll(`:${this.site.controllerPort(id)}`, `:port-${id}`)
    return text
  }
}
