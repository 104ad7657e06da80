// Workers of milena/jobs, each in a process of its own, while the three voters restart, die and freeze.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Queue } from 'milena/jobs'
import { Child } from '../../harness/child.ts'
import { until } from '../../harness/until.ts'
import { IDS, jobsSite } from './jobs-site.ts'
import { type Site, WAIT } from './site.ts'

const NAMES = ['jobs', 'jobs.fifo']
const KEY_COUNT = 8
const PROGRAM = join(import.meta.dirname, 'worker-process.ts')

/** `victimIds` are killed and frozen in turn, and all nodes restart `restartCount` times. */
export function workers(site: Site, victimIds = [1], restartCount = 1) {
  const { inSync, serve } = jobsSite(site)
  let queues: Queue[] = []
  let variables = {}
  let round = 0

  /** Sends and works during `disturb`. Resolves to the jobs that have run more than once. */
  async function underLoad(lockSeconds: number, disturb: (goesOn: () => Promise<unknown>) => Promise<void>) {
    round++
    const processes = IDS.map(
      () =>
        new Child(process.execPath, ['--conditions=milena-source', PROGRAM, `${lockSeconds}`, ...NAMES], {
          env: variables,
        }),
    )
    const printed = (word: string, of = processes) =>
      of.flatMap(({ lines }) =>
        lines.filter((line) => line.startsWith(`${word} ${round} `)).map((line) => line.slice(word.length + 1)),
      )
    const sent: string[] = []
    let isSending = true
    const send = async (queue: Queue, key: string) => {
      for (let count = 0; isSending; count++) {
        const body = `${round} ${queue.name} ${key} ${count}`
        await queue.send(body, { key })
        sent.push(body)
        await sleep(100)
      }
    }
    const senders = Promise.all(
      queues.flatMap((queue) => Array.from({ length: KEY_COUNT }, (_, key) => send(queue, `${key}`))),
    )
    const isDone = (bodies: readonly string[]) => new Set(printed('done')).isSupersetOf(new Set(bodies))
    /** Resolves once every worker of every queue has finished another job. */
    const goesOn = () => {
      const counts = () =>
        processes.flatMap((one) =>
          NAMES.map((name) => printed('done', [one]).filter((body) => body.includes(` ${name} `)).length),
        )
      const before = counts()
      return until('every worker goes on', () => counts().every((count, at) => count > before[at]!), WAIT)
    }
    try {
      await Promise.race([senders, goesOn().then(() => disturb(goesOn))])
      isSending = false
      await senders
      await until('every job is done', () => isDone(sent), { limitMs: WAIT.limitMs + 1000 * lockSeconds })
      assert.deepEqual(await Promise.all(processes.map((one) => one.stop('SIGTERM'))), [0, 0, 0])
    } catch (error) {
      const errors = processes.flatMap(({ lines }) => lines.filter((line) => !/^(ran|done) /.test(line)).slice(-10))
      throw new Error(`${error.message}\n${errors.join('\n')}`, { cause: error })
    } finally {
      isSending = false
      for (const one of processes) one.kill('SIGKILL')
    }
    const runs = printed('ran').map((line) => line.split(' as '))
    assert.equal(new Set(runs.map(([, id]) => id)).size, sent.length, 'each send has stored one job')
    const repeated = [...Map.groupBy(runs, ([body]) => body)].filter(([, all]) => all.length > 1).map(([body]) => body)
    process.stdout.write(`# ${sent.length} jobs, of which ${repeated.length} ran again\n`)
    return repeated
  }

  return {
    async 'three voters serve queues'() {
      const { connection, env } = await serve()
      variables = env
      queues = NAMES.map((name) => new Queue(name, { connection }))
      for (const queue of queues) await queue.create({ maxAttempts: 10 })
    },

    async 'in a rolling restart, every job runs once'() {
      const repeated = await underLoad(30, async (goesOn) => {
        for (const id of Array(restartCount).fill(IDS).flat()) {
          await inSync()
          await site.stop('SIGTERM', id)
          await site.start(id)
        }
        await goesOn()
      })
      assert.deepEqual(repeated, [])
    },

    async 'no job is lost to kill -9 or to a frozen node, and no worker waits for that node'() {
      await underLoad(8, async (goesOn) => {
        for (const id of victimIds) {
          await inSync()
          await site.stop('SIGKILL', id)
          await goesOn()
          await site.start(id)
          await inSync()
          const frozenId = (id % 3) + 1
          const pids = [site.nodes.get(frozenId)!.pid!, site.memberPid(frozenId)!]
          for (const pid of pids) process.kill(pid, 'SIGSTOP')
          try {
            // The first call may count jobs that were done before the freeze.
            await goesOn()
            await goesOn()
          } finally {
            for (const pid of pids) process.kill(pid, 'SIGCONT')
          }
        }
      })
    },
  }
}
