// Workers in three processes share a limit of ten jobs per second, and a backlog of all priorities, while the voters
// restart and die. The starts are counted where a provider would count them: in the jobs' functions.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { type ConnectionOptions, Queue } from 'milena/jobs'
import { Child } from '../../harness/child.ts'
import { until } from '../../harness/until.ts'
import { verifyLimits } from '../../sim/queues/limits.ts'
import { IDS, jobsSite } from './jobs-site.ts'
import { type Site, WAIT } from './site.ts'

const LIMITS = { rate: '10/s' }
/** Of each priority. No run gets through so many. */
const BACKLOG = 10_000
/** Nine responses in ten are urgent, but they differ in size, and a leader of urgent jobs may be down. */
const MIN_URGENT_SHARE = 0.75
const PROGRAM = join(import.meta.dirname, 'limited-worker-process.ts')

type Disturbance = (goesOn: () => Promise<unknown>, processes: Child[]) => Promise<void>

export function workersUnderLimit(site: Site) {
  const { inSync, serve } = jobsSite(site)
  let variables = {}
  let connection: ConnectionOptions

  /** Resolves to the jobs that have started during `disturb`, in that order. */
  async function work(queueName: string, jobMs: number, disturb: Disturbance) {
    const processes = IDS.map(
      () =>
        new Child(process.execPath, ['--conditions=milena-source', PROGRAM, queueName, `${jobMs}`], { env: variables }),
    )
    const printed = () => processes.flatMap(({ lines }) => lines.filter((line) => line.startsWith('started ')))
    const goesOn = (count = printed().length + 40) => until('more jobs start', () => printed().length >= count, WAIT)
    try {
      await goesOn()
      await disturb(goesOn, processes)
      await goesOn()
    } finally {
      await Promise.all(processes.map((one) => one.stop('SIGTERM')))
    }
    const starts = printed().map((line) => {
      const [, micros, priority, attempt] = line.split(' ')
      return { atMs: Number(micros) / 1000, priority: priority!, attempt: Number(attempt) }
    })
    return starts.sort((a, b) => a.atMs - b.atMs)
  }

  /** Resolves to the attempts of the jobs. */
  async function underLoad(disturb: Disturbance) {
    const starts = await work('mail', 50, disturb)
    const times = starts.map(({ atMs }) => atMs)
    verifyLimits(
      times.map((atMs) => ({ key: '', askedAtMs: atMs, receivedAtMs: atMs, endMs: atMs })),
      LIMITS,
    )
    const { high = [], normal = [], low = [] } = Object.groupBy(starts, ({ priority }) => priority)
    const gaps = times.slice(10).map((atMs, at) => Math.round(atMs - times[at]!))
    const shown = `${high.length} high, ${normal.length} normal and ${low.length} low`
    const sorted = gaps.toSorted((a, b) => a - b)
    const spans = `${sorted[0]} ms at least, ${sorted[gaps.length >> 1]} in the median, ${sorted.at(-1)} at most`
    process.stdout.write(`# ${shown}; eleven starts took ${spans}; ${usageOf(times, 100)}\n`)
    assert.ok(high.length >= MIN_URGENT_SHARE * starts.length && normal.length > low.length, shown)
    return starts.map(({ attempt }) => attempt)
  }

  return {
    async 'three voters serve a queue with a limit and priorities'() {
      const served = await serve()
      connection = served.connection
      variables = served.env
      await using queue = new Queue('mail', { connection })
      await queue.create({ priorities: true })
      await queue.setLimits(LIMITS)
      for (const priority of ['low', 'normal', 'high'] as const) {
        await Promise.all(Array.from({ length: BACKLOG }, (_, at) => queue.send(at, { priority, key: `${at}` })))
      }
    },

    async 'without faults, the workers keep a rate and a concurrency'() {
      await underLoad(undisturbed(2))
      await using queue = new Queue('reports', { connection })
      await queue.create({ priorities: true })
      await queue.setLimits({ concurrency: 4 })
      await Promise.all(Array.from({ length: 1000 }, (_, at) => queue.send(at, { priority: 'low', key: `${at}` })))
      const times = (await work('reports', 100, undisturbed(12))).map(({ atMs }) => atMs)
      // A timer may fire a little early.
      verifyLimits(
        times.map((atMs) => ({ key: '', askedAtMs: atMs, receivedAtMs: atMs, endMs: atMs + 90 })),
        { concurrency: 4 },
      )
      process.stdout.write(`# four jobs of 100 ms at once; ${usageOf(times, 25)}\n`)
    },

    async 'the limit and the order hold through a rolling restart, and waiting costs no attempt'() {
      const attempts = await underLoad(async (goesOn) => {
        for (const id of IDS) {
          await inSync()
          await site.stop('SIGTERM', id)
          await goesOn()
          await site.start(id)
        }
      })
      assert.deepEqual(new Set(attempts), new Set([1]))
    },

    async 'they hold through kill -9 of each node, of all nodes, and of a worker'() {
      await underLoad(async (goesOn, processes) => {
        for (const id of IDS) {
          await inSync()
          await site.stop('SIGKILL', id)
          await goesOn()
          await site.start(id)
        }
        await site.stop('SIGKILL', ...IDS)
        await site.start(...IDS)
        await goesOn()
        processes[0]!.kill('SIGKILL')
      })
    },
  }
}

const undisturbed =
  (roundCount: number): Disturbance =>
  async (goesOn) => {
    for (let round = 0; round < roundCount; round++) await goesOn()
  }

/** Under the limit, a job could start every `intervalMs`. The processes begin during the first 40 starts. */
function usageOf(times: readonly number[], intervalMs: number): string {
  const count = Math.floor((times.length - 41) / 20) * 20
  return `${Math.round((100 * count * intervalMs) / (times[40 + count]! - times[40]!))} % of the limit was used`
}
