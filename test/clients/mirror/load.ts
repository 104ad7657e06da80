// Load clients as processes, with what they have been told. ../cluster/history.ts has their contract.

import assert from 'node:assert/strict'
import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Child } from '../../harness/child.ts'
import { until } from '../../harness/until.ts'
import { History, PARTITIONS } from '../cluster/history.ts'
import { jars, toolJvm } from '../java/kafka.ts'

export const ORDERS = 'orders'
export const TRANSACTIONS = `${ORDERS}-transactions`

export async function javaProgram(file: string): Promise<string[]> {
  return ['java', ...toolJvm, '-cp', `${await jars('streams')}/*`, join(import.meta.dirname, file)]
}

export class LoadClient {
  readonly history = new History()
  /** The lines that are no events. They also go to `root`/TOPIC.log. */
  readonly remarks: string[] = []
  readonly topic: string
  readonly child: Child

  constructor(root: string, topic: string, [command, ...args]: readonly string[]) {
    this.topic = topic
    this.child = new Child(command!, args)
    this.child.onLine = (line) => {
      if (this.history.record(line)) return
      this.remarks.push(line)
      appendFileSync(join(root, `${topic}.log`), `${new Date().toISOString()} ${line}\n`)
    }
  }

  /** Each of these grows for as long as the client works. */
  protected get counts(): number[] {
    return [...this.history.acknowledged.map(({ size }) => size), ...this.history.committedOffsets]
  }

  /** By two, because one event may be the result of a request that ended earlier. */
  untilProgress(): Promise<void> {
    const before = this.counts
    return this.until('makes progress', () => this.counts.every((count, index) => count >= before[index]! + 2))
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    await until(`the client of ${this.topic} ${what}`, () => holds() || !this.child.running, { limitMs: 180_000 })
    assert.ok(this.child.running, `the client of ${this.topic} has ended:\n${this.remarks.slice(-10).join('\n')}`)
  }

  async kill(): Promise<void> {
    this.child.kill('SIGKILL')
    await this.child.exited()
  }
}

const CLIENT_COUNTS = { producers: 2, consumers: 1 }
type Role = keyof typeof CLIENT_COUNTS

/** Movers.java: an idempotent producer, a transactional one, and a member of the group `orders`. */
export class Movers extends LoadClient {
  readonly #root: string

  /** `program` comes from `javaProgram`. The clients wait for `start`. */
  constructor(root: string, program: readonly string[]) {
    for (const role of Object.keys(CLIENT_COUNTS)) writeFileSync(join(root, role), '')
    super(root, ORDERS, [...program, root, ORDERS, String(PARTITIONS)])
    this.#root = root
  }

  protected override get counts(): number[] {
    return [...super.counts, this.history.committedTransactions.length, this.history.abortedTransactions.length]
  }

  start(role: Role, bootstrap: string): void {
    writeFileSync(join(this.#root, role), bootstrap)
  }

  stop(role: Role): Promise<void> {
    const closedCount = () => this.remarks.filter((line) => line === 'closed').length
    const expected = closedCount() + CLIENT_COUNTS[role]
    writeFileSync(join(this.#root, role), '')
    return this.until(`closes its ${role}`, () => closedCount() === expected)
  }
}
