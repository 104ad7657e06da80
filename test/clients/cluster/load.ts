// A light, steady load from four client libraries, and the verdict on it. history.ts has the clients' contract.

import assert from 'node:assert/strict'
import { appendFileSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { Child } from '../../harness/child.ts'
import { eventually } from '../../harness/until.ts'
import { cacheDir } from '../cache.ts'
import { type Report, run, sleep } from '../harness.ts'
import { jars, toolJvm } from '../java/kafka.ts'
import { python } from '../python/suite.ts'
import { type Access, credentialWords, kcatOptions, withAdmin } from './access.ts'
import {
  assertNone,
  type Content,
  checkRecords,
  checkTransactions,
  emptyContent,
  History,
  missing,
  PARTITIONS,
} from './history.ts'

const TRANSACTIONS = 'java-transactions'
const CLIENTS = ['java', 'librdkafka', 'franz-go', 'kafkajs'] as const
export const LOAD_TOPICS: readonly string[] = [...CLIENTS, TRANSACTIONS]
const PROGRESS_LIMIT_MS = 180_000

const built = join(cacheDir(), 'cluster-load')

/** Needs the package registries. */
export async function buildClients(): Promise<void> {
  mkdirSync(built, { recursive: true })
  await python()
  const goOptions = { cwd: join(import.meta.dirname, '..', 'go'), timeoutMs: 600_000 }
  await run('go', ['build', '-o', join(built, 'franz-go'), './load'], goOptions)
  await jars('streams')
}

interface LoadClient {
  readonly name: string
  readonly child: Child
  readonly history: History
}

export class Load {
  readonly #clients: readonly LoadClient[]
  readonly #access: Access

  /**
   * Creates the topics, and resolves when every client makes progress. The clients' errors go to `root`/NAME.log. With
   * `hasKafka`, Java and librdkafka keep one request in flight. Kafka refuses a retry that is older than the last five
   * batches, and librdkafka may write records twice if a broker becomes the leader between two pipelined requests,
   * which client-bugs.ts shows on Kafka alone.
   */
  static async start(access: Access, root: string, { hasKafka = false } = {}): Promise<Load> {
    const topics = LOAD_TOPICS.map((topic) => ({ topic, numPartitions: PARTITIONS, replicationFactor: 3 }))
    await eventually('the topics are created', () =>
      withAdmin(access, async (admin) => {
        await admin.createTopics({ topics, waitForLeaders: false })
        const names = await admin.listTopics()
        return LOAD_TOPICS.every((topic) => names.includes(topic))
      }),
    )
    const jvm = [...toolJvm, `-Done.in.flight=${hasKafka}`]
    const programs = {
      java: ['java', ...jvm, '-cp', `${await jars('streams')}/*`, join(import.meta.dirname, 'Load.java')],
      librdkafka: ['env', `ONE_IN_FLIGHT=${hasKafka}`, await python(), '-u', join(import.meta.dirname, 'load.py')],
      'franz-go': [join(built, 'franz-go')],
      kafkajs: [process.execPath, '--no-warnings', join(import.meta.dirname, 'kafkajs-load.ts')],
    }
    const clients = CLIENTS.map((name) => {
      const [command, ...args] = programs[name]
      const words = [access.addresses.join(','), name, String(PARTITIONS), ...credentialWords(access)]
      const child = new Child(command!, [...args, ...words])
      const history = new History()
      child.onLine = (line) => {
        if (!history.record(line)) appendFileSync(join(root, `${name}.log`), `${new Date().toISOString()} ${line}\n`)
      }
      return { name, child, history }
    })
    const load = new Load(clients, access)
    await load.untilAllProgress()
    return load
  }

  private constructor(clients: readonly LoadClient[], access: Access) {
    this.#clients = clients
    this.#access = access
  }

  /** Resolves when every producer has had further acknowledgements from every partition, and a transaction commits. */
  untilWritesProgress(): Promise<void> {
    return this.#untilCountsRise(({ name, history }) => [
      ...history.acknowledged.map(({ size }, partition): Count => [`acks of ${partition}`, size]),
      ...(name === 'java' ? [['transactions', history.committedTransactions.length] satisfies Count] : []),
    ])
  }

  /** The same, and every group has read further. */
  async untilAllProgress(): Promise<void> {
    const reads = this.#untilCountsRise(({ name, history }) => [
      ...history.committedOffsets.map((offset, partition): Count => [`commits of ${partition}`, offset]),
      ...(name === 'java' ? history.shared.map(({ size }, partition): Count => [`share of ${partition}`, size]) : []),
    ])
    await Promise.all([this.untilWritesProgress(), reads])
  }

  /** By two, because one event may be the result of a request that ended earlier. */
  #untilCountsRise(countsOf: (client: LoadClient) => Count[]): Promise<void> {
    const counts = () =>
      this.#clients.flatMap((client) => countsOf(client).map(([what, count]) => ({ client, what, count })))
    const before = counts()
    return this.#untilNone(() =>
      counts()
        .filter(({ count }, index) => count < before[index]!.count + 2)
        .map(({ client, what }) => `${client.name}: no further ${what}`),
    )
  }

  async #untilNone(findings: () => string[]): Promise<void> {
    const deadline = performance.now() + PROGRESS_LIMIT_MS
    while (findings().length > 0 && performance.now() < deadline) {
      for (const { name, child } of this.#clients) {
        assert.ok(child.running, `${name} has ended:\n${child.lines.slice(-10).join('\n')}`)
      }
      await sleep(100)
    }
    assertNone('things are still outstanding', findings())
  }

  /** Ends the load, on a healthy cluster, and checks all that the clients were told. */
  async verify(report: Report): Promise<void> {
    await report.check('every group has received every acknowledged record', () => {
      const acknowledged = this.#clients.map(({ history }) => structuredClone(history.acknowledged))
      return this.#untilNone(() =>
        this.#clients.flatMap(({ name, history }, index) =>
          (name === 'java' ? [history.read, history.shared] : [history.read])
            .flatMap((received) => missing(acknowledged[index]!, received))
            .map((finding) => `${name}: ${finding}`),
        ),
      )
    })
    await this.stop()
    for (const { name, history } of this.#clients) {
      const count = history.acknowledged.reduce((sum, { size }) => sum + size, 0)
      const duplicates = `${history.acknowledgedWithoutOffset.length} old duplicates`
      await report.check(`${name}: ${count} acknowledged records and ${duplicates} are in place`, async () => {
        checkRecords(history, await this.#readTopic(name), name !== 'kafkajs')
      })
    }
    const { history } = this.#clients[0]!
    await report.check(`${history.committedTransactions.length} committed transactions are whole`, async () => {
      const last = String(history.committedTransactions.at(-1))
      const log = await eventually('the markers of the last commit are written', async () => {
        const content = await this.#readTopic(TRANSACTIONS)
        return content.every((values) => [...values.values()].includes(last)) && content
      })
      checkTransactions(history, log)
    })
  }

  async stop(): Promise<void> {
    for (const { child } of this.#clients) child.kill('SIGKILL')
    await Promise.all(this.#clients.map(({ child }) => child.exited()))
  }

  async #readTopic(topic: string): Promise<Content> {
    const read = ['-C', '-e', '-q', '-t', topic, '-X', 'isolation.level=read_committed', '-f', 'record %p %o %s\\n']
    const output = await run('kcat', [...kcatOptions(this.#access), ...read])
    const content = emptyContent()
    for (const [, partition, offset, value] of output.matchAll(/^record (\d+) (\d+) (.*)$/gm)) {
      content[Number(partition)]!.set(Number(offset), value!)
    }
    return content
  }
}

type Count = [what: string, count: number]

/** Resolves when the load's segments are the same bytes in all of these log directories. */
export async function untilReplicasAreEqual(directories: readonly string[]): Promise<void> {
  const logOf = (folder: string) => {
    const names = readdirSync(folder).filter((name) => name.endsWith('.log'))
    return Buffer.concat(names.sort().map((name) => readFileSync(join(folder, name))))
  }
  await eventually('the replicas are equal', async () => {
    for (const topic of LOAD_TOPICS) {
      for (let partition = 0; partition < PARTITIONS; partition++) {
        const [first, ...others] = directories.map((directory) => logOf(join(directory, `${topic}-${partition}`)))
        assert.ok(first!.length > 0 && others.every((log) => log.equals(first!)), `${topic}-${partition} differs`)
      }
    }
    return true
  })
}
