// The Flink job of Relay.java through all its processes, with its input and its outputs.

import assert from 'node:assert/strict'
import { appendFileSync, globSync, mkdirSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { createTopic } from '../../../client/admin/topics.ts'
import { Producer } from '../../../client/records/producer.ts'
import { Child } from '../../harness/child.ts'
import { eventually } from '../../harness/until.ts'
import { run, sameLines } from '../harness.ts'
import { jarsOfPom, toolJvm } from '../java/kafka.ts'
import type { Side } from './clusters.ts'
import { recordsOf } from './contents.ts'

const PARTITIONS = 2
const HALTED_STATUS = 9
/** Flink's metrics warn of a name collision at every checkpoint. */
const LOG_LEVELS = [
  '-Dorg.slf4j.simpleLogger.defaultLogLevel=warn',
  '-Dorg.slf4j.simpleLogger.log.org.apache.flink.metrics=error',
]

/** Resolves to the class path. Flink cannot load the classes of a program that Java runs from its source. */
export async function compileRelay(root: string): Promise<string> {
  const jars = `${await jarsOfPom(join(import.meta.dirname, '..', 'java', 'flink.xml'), 'flink')}/*`
  const classes = join(root, 'classes')
  await run('javac', ['-proc:none', '-cp', jars, '-d', classes, join(import.meta.dirname, 'Relay.java')])
  return `${classes}:${jars}`
}

export async function valuesOf(side: Side, topic: string, isolation?: string): Promise<string[]> {
  return (await recordsOf(side, topic, isolation)).map(({ payload }) => payload!)
}

export class FlinkJob {
  readonly outputs: readonly string[]
  /** Every value that the input topic has acknowledged. */
  readonly #inputs: string[] = []
  readonly #topic: string
  readonly #classPath: string
  readonly #dir: string
  #side: Side
  #process!: Child

  /** The job's state is in `root`/TOPIC, and its log in `root`/TOPIC.log. */
  constructor(root: string, classPath: string, topic: string, side: Side) {
    this.outputs = [`${topic}-incrementing`, `${topic}-pooling`]
    this.#topic = topic
    this.#classPath = classPath
    this.#dir = join(root, topic)
    this.#side = side
  }

  /** What the latest process has printed. */
  get log(): string {
    return this.#process.output
  }

  async start(): Promise<void> {
    mkdirSync(this.#dir)
    for (const name of [this.#topic, ...this.outputs])
      await createTopic(this.#side.client, { name, partitions: PARTITIONS })
    this.#spawn()
  }

  /** `path` names a checkpoint or a savepoint. */
  restore(side: Side, path: string): void {
    this.#side = side
    this.#spawn(path)
  }

  #spawn(...restored: string[]): void {
    const jvm = [...toolJvm, '-Xmx1G', ...LOG_LEVELS, `-Djava.io.tmpdir=${this.#dir}`, '-cp', this.#classPath]
    const program = ['Relay', this.#side.bootstrap, this.#topic, this.#dir, ...restored]
    this.#process = new Child('java', [...jvm, ...program])
    this.#process.onLine = (line) => appendFileSync(`${this.#dir}.log`, `${new Date().toISOString()} ${line}\n`)
  }

  /** Writes `count` new values, after the `command` for Relay.java if there is one. */
  async write(count: number, command?: 'halt' | 'stop'): Promise<void> {
    const numbers = Array.from({ length: count }, (_, index) => String(this.#inputs.length + index))
    const values = command === undefined ? numbers : [command, ...numbers]
    const producer = await Producer.open(this.#side.client, this.#topic)
    for (const [index, value] of values.entries())
      await producer.send({ value: Buffer.from(value), partition: index % PARTITIONS })
    await producer.flush()
    this.#inputs.push(...values)
  }

  async untilAllIsCommitted(): Promise<void> {
    for (const output of this.outputs) {
      const isComplete = async () => new Set(await valuesOf(this.#side, output)).size >= this.#inputs.length
      await eventually(`${output} has every input`, async () => !this.#process.running || (await isComplete()))
      assert.ok(this.#process.running, `the job has ended:\n${this.log}`)
    }
  }

  /** Resolves to the path of the latest checkpoint. The job has `backlog` more records to work on meanwhile. */
  async halt(backlog: number): Promise<string> {
    await this.write(backlog, 'halt')
    assert.equal(await this.#process.exited(), HALTED_STATUS, this.log)
    const idOf = (path: string) => Number(/\d+$/.exec(path)![0])
    const complete = globSync(join(this.#dir, '*', 'chk-*', '_metadata')).map(dirname)
    return complete.sort((a, b) => idOf(a) - idOf(b)).at(-1)!
  }

  /** Resolves to the path of the savepoint. The job has `backlog` more records to work on meanwhile. */
  async stop(backlog: number): Promise<string> {
    await this.write(backlog, 'stop')
    const [, path] = await this.#process.printed(/^savepoint (.+)/)
    assert.equal(await this.#process.exited(), 0, this.log)
    return path!
  }

  /** Stops the job first, so that no duplicate can follow. */
  async assertOneOutputPerInput(): Promise<void> {
    await this.untilAllIsCommitted()
    await this.stop(0)
    for (const output of this.outputs) sameLines(await valuesOf(this.#side, output), this.#inputs)
  }
}
