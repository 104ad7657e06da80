// What Kafka and Milena sustain on a cloud's default volume: npm run bench -- sustained [options]
//
//   --minutes N   the load on each layout, both brokers and their warm-up together; 10 by default
//   --nodes N     only the layout with 1 or with 3 nodes
//   --rounds N    3 by default; the brokers take turns at being first
//
// Needs root, xfsprogs, cgroup v1, gcc, Go, JDK 25 and Maven, and 20 GiB of memory for three nodes. A layout
// replaces its cases in bench/results/fsync-1ms-sustained.json once all of its rounds have succeeded. With fewer
// minutes or rounds it goes to a file whose name begins with partial-, which git ignores.

import { parseArgs } from 'node:util'
import { buildGoProgram } from '../compare/clients.ts'
import { log, misuse, readRoundsAndScale, schedule } from '../compare/rounds.ts'
import { inShort } from '../detail.ts'
import type { Run } from '../goals.ts'
import { kafkaVersion, kinds } from '../load/broker.ts'
import { machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import { readCases, storeCase } from '../stored-cases.ts'
import { markdown } from '../table.ts'
import { BATCH_SIZES_KIB, caseName, NODE_COUNTS, type NodeCount } from './figures.ts'
import { withLayout } from './layout.ts'
import { measureRound } from './round.ts'
import { sustainedTable } from './table.ts'
import { canUseVolumes } from './volume.ts'

const MINUTES = 10
const ROUNDS = 3
/** The share of the load that does not count, because the brokers are still compiling their hot paths. */
const WARM_UP_SHARE = 0.2

interface Options {
  readonly nodeCounts: readonly NodeCount[]
  readonly minutes: number
  readonly rounds: number
}

export async function sustained(args: readonly string[]): Promise<void> {
  const { nodeCounts, minutes, rounds } = readOptions(args)
  if (!canUseVolumes('sustained')) return
  const program = await buildGoProgram('throughput')
  const file = resultFile('sustained.json', { isPartial: minutes < MINUTES || rounds < ROUNDS })
  const warmUpSeconds = (minutes * 60 * WARM_UP_SHARE) / kinds.length
  const seconds = (minutes * 60 * (1 - WARM_UP_SHARE)) / (kinds.length * BATCH_SIZES_KIB.length * rounds)
  for (const nodes of nodeCounts) {
    const runs: Run[] = []
    await withLayout(nodes, async (deployments, volumes) => {
      for (const [kind, deployment] of deployments) {
        const warmUp = { program, batchKiB: BATCH_SIZES_KIB[0], seconds: warmUpSeconds }
        log(`${nodes} × ${kind}, warm-up: ${inShort({ figures: await measureRound(deployment, volumes, warmUp) })}`)
      }
      // The small batches come last, because they gain most from a longer warm-up.
      for (const [index, batchKiB] of BATCH_SIZES_KIB.toReversed().entries()) {
        const name = caseName(nodes, batchKiB)
        for (const { kind, round } of schedule(index, rounds)) {
          const figures = await measureRound(deployments.get(kind)!, volumes, { program, batchKiB, seconds })
          log(`${name}, ${kind}, round ${round}: ${inShort({ figures })}`)
          runs.push({ name, kind, round, figures })
        }
      }
    })
    for (const name of new Set(runs.map((run) => run.name))) {
      const ofCase = runs.filter((run) => run.name === name)
      storeCase(file, name, { machine: { ...machine(), kafka: kafkaVersion }, seconds, scale: 1, runs: ofCase })
    }
    log(`saved in ${file}`)
  }
  process.stdout.write(`\n${markdown(sustainedTable(readCases(file)))}`)
}

function readOptions(args: readonly string[]): Options {
  const options = { minutes: { type: 'string' }, nodes: { type: 'string' }, rounds: { type: 'string' } } as const
  const { values } = parseArgs({ args: [...args], options })
  const minutes = Number(values.minutes ?? MINUTES)
  if (!Number.isFinite(minutes) || minutes <= 0) throw misuse('--minutes needs a positive number')
  const nodeCounts = NODE_COUNTS.filter((count) => values.nodes === undefined || values.nodes === String(count))
  if (nodeCounts.length === 0) throw misuse('--nodes needs 1 or 3')
  return { nodeCounts, minutes, rounds: readRoundsAndScale(values, ROUNDS).rounds }
}
