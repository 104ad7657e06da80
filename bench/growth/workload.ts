// A workload is a series of steps on a fresh broker, whose size is given by one number.

import { buildBatch } from '../../protocol/records/builder.ts'
import { Admin } from '../load/admin.ts'
import { BrokerProcess } from '../load/broker.ts'
import { type Cost, costOf, costOfRestart } from './cost.ts'

/** Concurrent requests share an fsync, which keeps the wall time short. */
const CONNECTION_COUNT = 16

export interface Workload {
  readonly name: string
  /** N. */
  readonly count: number
  readonly settings?: readonly string[]
  run(run: Run): Promise<void>
}

export class Run {
  readonly count: number
  readonly costs = new Map<string, Cost>()
  readonly admin: Admin
  readonly #admins: readonly Admin[]
  readonly #broker: BrokerProcess

  constructor(broker: BrokerProcess, count: number) {
    this.#broker = broker
    this.count = count
    this.#admins = Array.from({ length: CONNECTION_COUNT }, () => new Admin(broker.bootstrap))
    this.admin = this.#admins[0]!
  }

  async step(name: string, step: () => Promise<unknown>): Promise<void> {
    this.costs.set(name, await costOf(this.#broker, step))
  }

  /** A step that calls `send` for each index below `count`, from all connections. */
  each(name: string, send: (admin: Admin, index: number) => Promise<unknown>, count = this.count): Promise<void> {
    let next = 0
    const work = async (admin: Admin) => {
      while (next < count) await send(admin, next++)
    }
    return this.step(name, () => Promise.all(this.#admins.map(work)))
  }

  async restart(ready: () => Promise<unknown>): Promise<void> {
    this.close()
    this.costs.set('restart', await costOfRestart(this.#broker, ready))
  }

  close(): void {
    for (const admin of this.#admins) admin.close()
  }
}

/** The cost of each step, by name. */
export async function runWorkload(workload: Workload, count: number): Promise<ReadonlyMap<string, Cost>> {
  const broker = await BrokerProcess.started('milena', { settings: workload.settings ?? [] })
  const run = new Run(broker, count)
  try {
    await workload.run(run)
    return run.costs
  } finally {
    run.close()
    await broker.dispose()
  }
}

/** A step that fails costs little, so every result is checked. */
export function checked<Result extends { readonly errorCode: number }>(result: Result | undefined): Result {
  if (result?.errorCode !== 0) throw new Error(`a request of the workload failed with error ${result?.errorCode}`)
  return result
}

/** Appends one batch to partition 0; it has one record unless `options` gives others. */
export async function produce(
  admin: Admin,
  name: string,
  options: Partial<Parameters<typeof buildBatch>[0]> = {},
  transactionalId: string | null = null,
): Promise<void> {
  const record = { key: null, value: Buffer.from('value'), headers: [] }
  const records = buildBatch({ timestamp: Date.now(), records: [record], ...options })
  const topicData = [{ name, partitionData: [{ index: 0, records }] }]
  const { responses } = await admin.ask('Produce', 12, { transactionalId, acks: 1, timeoutMs: 60_000, topicData })
  checked(responses[0]?.partitionResponses[0])
}
