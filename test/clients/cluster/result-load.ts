// Jobs with results under load over REST, on real nodes. The clients and the checks are those of the simulation.

import { randomInt } from 'node:crypto'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { until } from '../../harness/until.ts'
import { JobsWithResults } from '../../sim/queues/results.ts'
import { restClients } from './queue-load.ts'

/** The results that waits must return for the load to have made progress. */
const PROGRESS = 20

export class ResultLoad {
  /** The addresses that requests avoid. */
  readonly down: Set<string>
  readonly #jobs: JobsWithResults
  /** Rejects at the first breach. */
  readonly #running: Promise<void>

  static async start(addresses: readonly string[]): Promise<ResultLoad> {
    const [seed, down] = [randomInt(2 ** 31), new Set<string>()]
    process.stdout.write(`the jobs have the seed ${seed}\n`)
    const jobs = new JobsWithResults(await restClients(addresses, down, new SeededRandom(seed), 'v2'))
    await jobs.start()
    return new ResultLoad(jobs, down)
  }

  private constructor(jobs: JobsWithResults, down: Set<string>) {
    this.down = down
    this.#jobs = jobs
    this.#running = jobs.run()
    // The next check reports it.
    this.#running.catch(() => {})
  }

  async untilProgress(): Promise<void> {
    const { counts } = this.#jobs
    const goal = counts.results + PROGRESS
    await Promise.race([this.#running, until('waits return results', () => counts.results >= goal)])
  }

  /** Reads every result again, and waits for new ones. */
  async check(): Promise<void> {
    process.stdout.write(`waits have returned ${this.#jobs.counts.results} results\n`)
    await this.#inTime('all results are read again', this.#jobs.readAgain())
    await this.untilProgress()
  }

  /** Ends the load. */
  drain(): Promise<void> {
    return this.#inTime('all jobs end', this.#jobs.drain())
  }

  async #inTime(what: string, work: Promise<void>): Promise<void> {
    let isOver = false
    const ended = Promise.race([work, this.#running.then(() => work)]).finally(() => (isOver = true))
    await Promise.all([ended, until(what, () => isOver)])
  }
}
