// The two brokers that take turns on one data directory, by the same server.properties, and a look at every byte that
// they leave. The shared journal of Milena lies in the directory all the time: Kafka must not mind it.

import { strict as assert } from 'node:assert'
import { existsSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { realHost } from '../../host/real/host.ts'
import { JOURNAL_MARKER } from '../../storage/file-names.ts'
import type { Child } from '../harness/child.ts'
import { MilenaProcess } from '../harness/milena-process.ts'
import { retried } from '../harness/until.ts'
import { WireClient } from '../harness/wire-client.ts'
import { refuse } from './harness.ts'
import { KafkaTools, startKafka, writeProperties } from './java/kafka.ts'

const startLimitMs = 180_000
/** What a killed Milena may not have made yet; Kafka looks through such a segment anyhow, and makes it. */
const NO_INDEX = /Could not find offset index file/
/** Of what Kafka says on the error level, only what is about files: on a slow machine it complains of much else. */
const faults = /\bERROR\b.*(log dir|checkpoint|segment|snapshot|\bfault\b|recover)|\bFATAL\b|[Cc]orrupt|journal/
/** Small segments, so that there are several; a journal soon. */
const ofMilena = ['log.segment.bytes=1048576']

export type BrokerName = 'Kafka' | 'Milena'

export interface Running {
  readonly pid: number
  stop(isClean: boolean): Promise<void>
}

export class SwapDirectory {
  readonly #dir: string
  readonly #port: number
  readonly #controllerPort: number
  readonly #settings: readonly string[]
  #turn = 0
  readonly host = realHost()

  /** `settings`: of both brokers. */
  constructor(dir: string, [port, controllerPort]: readonly number[], settings: readonly string[]) {
    this.#dir = dir
    this.#port = port!
    this.#controllerPort = controllerPort!
    this.#settings = settings
  }

  get address() {
    return { host: '127.0.0.1', port: this.#port }
  }

  start(name: BrokerName): Promise<Running> {
    return name === 'Kafka' ? this.#kafka() : this.#milena()
  }

  async connect(): Promise<WireClient> {
    const connection = await retried(() => this.host.network.connect(this.address), { limitMs: startLimitMs })
    return new WireClient(connection, 'swap')
  }

  /** Replaces the metadata log of the stopped broker by a restored one. */
  async recoverMetadata(): Promise<void> {
    const config = writeProperties(this.#dir, this.#port, this.#controllerPort, this.#settings)
    const child = new MilenaProcess(['metadata', 'recover', config, '--from', 'log'])
    assert.equal(await child.exited(startLimitMs), 0, child.lines.join('\n'))
  }

  /** Kafka must not start while a recovery is open, because it would apply the old retention at once. */
  async confirmRecovery(): Promise<void> {
    const kafka = await startKafka(this.#dir, this.#port, this.#controllerPort, this.#settings)
    assert.notEqual(await kafka.exited(startLimitMs), 0)
    assert.match(kafka.lines.join('\n'), /milena\.unfinished\.restore/)
    const milena = await this.#milena()
    const child = new MilenaProcess(['metadata', 'confirm', '--yes', '-b', `127.0.0.1:${this.#port}`])
    assert.equal(await child.exited(startLimitMs), 0, child.lines.join('\n'))
    await milena.stop(true)
  }

  async #kafka(): Promise<Running> {
    // Milena was killed while it used its journal, and the manual says to start and stop it once.
    if (existsSync(join(this.#dir, 'data', JOURNAL_MARKER))) await (await this.#milena()).stop(true)
    const child = await startKafka(this.#dir, this.#port, this.#controllerPort, this.#settings)
    return {
      pid: child.pid,
      stop: async (isClean) => {
        await this.#ended('kafka', child, isClean)
        const lines = isClean ? child.lines : child.lines.filter((line) => !NO_INDEX.test(line))
        refuse(lines.join('\n'), faults)
      },
    }
  }

  async #milena(): Promise<Running> {
    const config = writeProperties(this.#dir, this.#port, this.#controllerPort, this.#settings)
    const data = join(this.#dir, 'data')
    mkdirSync(data, { recursive: true })
    const child = new MilenaProcess(['serve', '--config', config, ...ofMilena])
    assert.equal((await child.ready(startLimitMs)).address, `127.0.0.1:${this.#port}`)
    return {
      pid: child.pid,
      stop: async (isClean) => {
        await this.#ended('milena', child, isClean)
        // The load deletes a topic, after which a clean stop erases the journal.
        if (isClean) return
        // A start after a kill empties both files, and goes on in either of them.
        const size = (index: number) => statSync(join(data, `.milena-journal-${index}`)).size
        assert.ok(size(0) + size(1) > 0, 'no journal was made')
      },
    }
  }

  /** What it has said is kept with the directory. */
  async #ended(name: string, child: Child, isClean: boolean): Promise<void> {
    child.kill(isClean ? 'SIGTERM' : 'SIGKILL')
    await child.exited(startLimitMs)
    writeFileSync(join(this.#dir, `${++this.#turn}-${name}.log`), child.lines.join('\n'))
  }

  /** `topics`: the start of the names of those that were written to. */
  async dumpLog(topics: string): Promise<void> {
    const tools = await KafkaTools.resolve()
    const data = join(this.#dir, 'data')
    const files = readdirSync(data, { recursive: true, encoding: 'utf8' }).map((name) => join(data, name))
    const kinds: [RegExp, string[]][] = [
      [new RegExp(`/(${topics})[^/]*/\\d+\\.log$`), ['--deep-iteration']],
      [/\/__consumer_offsets[^/]*\/\d+\.log$/, ['--offsets-decoder']],
      [/\/__transaction_state[^/]*\/\d+\.log$/, ['--transaction-log-decoder']],
      [/\/__share_group_state[^/]*\/\d+\.log$/, ['--share-group-state-decoder']],
      [/\/__cluster_metadata[^/]*\/\d+\.log$/, ['--cluster-metadata-decoder']],
      [new RegExp(`/(${topics})[^/]*/\\d+\\.(index|timeindex|txnindex|snapshot)$`), []],
    ]
    for (const [pattern, args] of kinds) {
      const some = files.filter((file) => pattern.test(file) && statSync(file).size > 0)
      assert.ok(some.length > 0, `no file matches ${pattern}`)
      const output = await tools.run('kafka-dump-log', [...args, '--files', some.join(',')])
      refuse(output, /isvalid: false|[Mm]ismatch|Exception|ould not|not sane|corrupt/)
    }
  }
}
