// The soak test; README.md describes it.
//
//   node --conditions=milena-source test/soak/run.ts [--minutes 60] [--partitions 10]

import assert from 'node:assert/strict'
import { parseArgs } from 'node:util'
import { assertNone } from '../clients/cluster/history.ts'
import { sleep } from '../clients/harness.ts'
import { runAndExit } from '../clients/mirror/case.ts'
import { enterNamespace } from '../clients/tiering/seaweed.ts'
import { SoakCluster } from './cluster.ts'
import { growthOf } from './level.ts'
import { FIGURES, type FigureName, measure, type Sample } from './measure.ts'
import { Rounds } from './workload.ts'
import { backups } from './workloads/backups.ts'
import { compaction } from './workloads/compaction.ts'
import { lastingMirror, passingMirrors } from './workloads/mirrors.ts'
import { monitoring } from './workloads/monitoring.ts'
import { manyPartitions } from './workloads/partitions.ts'
import { problems } from './workloads/problems.ts'
import { lastingQueue, passingQueues } from './workloads/queues.ts'
import { topics } from './workloads/topics.ts'
import { transactions } from './workloads/transactions.ts'
import { users } from './workloads/users.ts'

const WORKLOADS = [
  transactions,
  compaction,
  topics,
  users,
  lastingQueue,
  passingQueues,
  lastingMirror,
  passingMirrors,
  backups,
  monitoring,
  problems,
]
const MINUTE_MS = 60_000
/** A record outlives its retention in the restore points, and those outlive theirs until the next collection. */
const MIN_WARM_UP_MINUTES = 4
const NAMES = Object.keys(FIGURES) as FigureName[]

const { values } = parseArgs({
  options: { minutes: { type: 'string', default: '60' }, partitions: { type: 'string', default: '10' } },
})
const minutes = Number(values.minutes)
assert.ok(minutes >= 2 * MIN_WARM_UP_MINUTES, `--minutes must be at least ${2 * MIN_WARM_UP_MINUTES}`)
const partitionCount = Number(values.partitions)
assert.ok(Number.isInteger(partitionCount) && partitionCount > 0, '--partitions must be a positive integer')
const warmUpMinutes = Math.max(MIN_WARM_UP_MINUTES, minutes / 4)

function textOf(name: FigureName, value: number): string {
  return (value / FIGURES[name].unit).toFixed(/^(heap|code|external)/.test(name) ? 1 : 0)
}

/** A row is printed as soon as it is known, so each column has the width of its usual values. */
function rowOf(first: string, sample: Sample, cellOf: (name: FigureName) => string): string {
  const cells = NAMES.map((name) => cellOf(name).padStart(Math.max(name.length, 5 * sample[name].length - 1)))
  return [first.padStart(6), ...cells].join('  ')
}

await enterNamespace()
await runAndExit('soak', async ({ root, report, random, note }) => {
  const cluster = await SoakCluster.start(root)
  const workloads = [...WORKLOADS, await manyPartitions(cluster, partitionCount)]
  const startMs = performance.now()
  const minuteOf = (timeMs: number) => (timeMs - startMs) / MINUTE_MS
  const samples: Sample[] = []

  async function watch(pauses: typeof random): Promise<void> {
    // V8 keeps the pages of its largest heap, which it reaches within minutes unless samples collect its garbage first.
    await sleep((warmUpMinutes / 2) * MINUTE_MS)
    // The pauses vary, so that the samples do not keep step with a periodic task.
    for (let printed = -1; minuteOf(performance.now()) < minutes;) {
      await sleep(pauses.between(10_000, 18_000))
      const sample = await measure(cluster)
      const minute = Math.floor(minuteOf(performance.now()))
      if (minute >= warmUpMinutes) samples.push(sample)
      if (minute === printed) continue
      if (printed < 0) note(rowOf('minute', sample, (name) => name))
      note(rowOf(`${minute}`, sample, (name) => sample[name].map((value) => textOf(name, value)).join(' ')))
      printed = minute
    }
  }

  const all = workloads.map((workload) => new Rounds(workload))
  const endMs = startMs + minutes * MINUTE_MS
  await Promise.all([watch(random.fork()), ...all.map((rounds) => rounds.run(cluster, random.fork(), endMs))])

  for (const { workload, successTimes, failures } of all) {
    const lateCount = successTimes.filter((timeMs) => minuteOf(timeMs) > 0.85 * minutes).length
    await report.check(`${workload.name}: nothing is lost in ${successTimes.length} rounds, up to the end`, () => {
      assert.ok(failures.length === 0, `${failures.length} rounds have failed:\n${failures.slice(0, 3).join('\n')}`)
      assert.ok(lateCount > 0, 'no round has ended in the last part of the run')
    })
  }
  for (const name of NAMES) {
    const { unit, allowance } = FIGURES[name]
    if (allowance === null) continue
    const growths = samples[0]![name].map((_, index) => growthOf(samples.map((sample) => sample[name][index]!)))
    const shown = growths.map((growth) => textOf(name, growth)).join(' ')
    await report.check(`${name} stay level: they grow by ${shown}, and may by ${allowance}`, () => {
      assert.ok(
        growths.every((growth) => growth <= allowance * unit),
        'that is too much',
      )
    })
  }
  await report.check('no server ends by itself', async () => assertNone('servers have ended', await cluster.stop()))
})
