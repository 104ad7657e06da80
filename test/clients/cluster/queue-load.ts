// A NORMAL queue with delays and a FIFO queue under load over REST, on real nodes. The clients and the checks are those
// of the simulation (test/sim/queues).

import assert from 'node:assert/strict'
import { LONE_START } from '../../../broker/config/confirmation.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { until } from '../../harness/until.ts'
import { QueueWorkload, type Reply } from '../../sim/queues/workload.ts'
import { logIn } from '../dms/session.ts'
import { sleep } from '../harness.ts'

const DRAIN_LIMIT_MS = 300_000
/** Messages that each queue must confirm to have made progress. */
const PROGRESS = 10

/** Requests avoid the addresses in `down`, as with a load balancer: a lost acknowledgement stalls a FIFO queue. */
export async function restClients(
  addresses: readonly string[],
  down: ReadonlySet<string>,
  random: SeededRandom,
  version = 'v1.0',
) {
  const { projectId, token } = (await Promise.all(addresses.map(logIn)))[0]!
  const call = async (method: string, path: string, body?: unknown): Promise<Reply | null> => {
    const serving = addresses.filter((address) => !down.has(address))
    const url = `http://${random.pick(serving.length > 0 ? serving : addresses)}/${version}/${projectId}${path}`
    try {
      const text = body === undefined ? null : JSON.stringify(body)
      const response = await fetch(url, { method, headers: { 'X-Auth-Token': token }, body: text })
      const received = await response.text()
      // A node that has started alone refuses every call in plain text, and not in the format of its API.
      return received.startsWith(LONE_START) ? null : { status: response.status, body: JSON.parse(received) }
    } catch (error) {
      // This is how fetch reports a refused or lost connection.
      if (error instanceof TypeError) return null
      throw error
    }
  }
  return { call, pause: () => sleep(random.between(0, 60)), random }
}

export class QueueLoad {
  readonly #workloads: readonly QueueWorkload[]

  /** Resolves when both queues make progress. */
  static async start(addresses: readonly string[], down: ReadonlySet<string>, random: SeededRandom) {
    const setting = { ...(await restClients(addresses, down, random)), now: Date.now, dropChance: 0 }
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
