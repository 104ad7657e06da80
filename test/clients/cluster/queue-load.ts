// A NORMAL queue with delays and a FIFO queue under load over REST, on real nodes. The clients and the checks are those
// of the simulation (test/sim/queues).

import assert from 'node:assert/strict'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { until } from '../../harness/until.ts'
import { QueueWorkload, type Reply } from '../../sim/queues/workload.ts'
import { logIn } from '../dms/session.ts'
import { sleep } from '../harness.ts'

const DRAIN_LIMIT_MS = 300_000
/** Messages that each queue must confirm to have made progress. */
const PROGRESS = 10

export class QueueLoad {
  readonly #workloads: readonly QueueWorkload[]

  /**
   * Resolves when both queues make progress. Requests avoid the addresses in `down`, as a load balancer would: a lost
   * acknowledgement stalls a FIFO queue for 15 s.
   */
  static async start(addresses: readonly string[], down: ReadonlySet<string>, random: SeededRandom) {
    const { projectId, token } = (await Promise.all(addresses.map(logIn)))[0]!
    const call = async (method: string, path: string, body?: unknown): Promise<Reply | null> => {
      const serving = addresses.filter((address) => !down.has(address))
      const url = `http://${random.pick(serving.length > 0 ? serving : addresses)}/v1.0/${projectId}${path}`
      try {
        const text = body === undefined ? null : JSON.stringify(body)
        const response = await fetch(url, { method, headers: { 'X-Auth-Token': token }, body: text })
        return { status: response.status, body: await response.json() }
      } catch (error) {
        // This is how fetch reports a refused or lost connection.
        if (error instanceof TypeError) return null
        throw error
      }
    }
    const setting = {
      call,
      pause: () => sleep(random.between(0, 60)),
      now: Date.now,
      random,
      dropChance: 0,
    }
    const workloads = [
      new QueueWorkload({ ...setting, mode: 'NORMAL', maxDelayMs: 2000 }),
      new QueueWorkload({ ...setting, mode: 'FIFO', maxDelayMs: 0 }),
    ]
    for (const workload of workloads) await workload.start()
    const load = new QueueLoad(workloads)
    await load.untilProgress()
    return load
  }

  private constructor(workloads: readonly QueueWorkload[]) {
    this.#workloads = workloads
  }

  async untilProgress(): Promise<void> {
    for (const { history } of this.#workloads) {
      const goal = history.counts.confirmed + PROGRESS
      await until('messages are confirmed', () => history.counts.confirmed >= goal || history.faults.length > 0)
      assert.deepEqual(history.faults, [])
    }
  }

  /** Ends the load, on a healthy cluster, and checks all that the clients were told. */
  async verify(): Promise<void> {
    let isDrained = false
    void Promise.all(this.#workloads.map((workload) => workload.drain())).then(() => {
      isDrained = true
    })
    await until('the queues are drained', () => isDrained, { limitMs: DRAIN_LIMIT_MS })
    for (const { history } of this.#workloads) {
      process.stdout.write(`# ${JSON.stringify(history.counts)}\n`)
      assert.deepEqual(history.faults, [])
      assert.ok(history.counts.deadLetters > 0)
    }
  }
}
