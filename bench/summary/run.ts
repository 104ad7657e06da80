// The README's table, in one run on the volumes of ../sustained: npm run bench -- summary [options]
//
//   --rounds N   3 by default; the brokers take turns at being first
//   --scale X    multiplies the time of every load; below 1 it only tests the benchmark
//
// It needs what ../sustained and ../jobs need. bench/results/fsync-1ms-summary.json is replaced only once every case
// has succeeded, so that the table never mixes two runs. A shorter run goes to a file whose name begins with partial-.

import { parseArgs } from 'node:util'
import { gap } from '../cluster/cases.ts'
import { ThreeNodes } from '../cluster/three-nodes.ts'
import { buildGoProgram } from '../compare/clients.ts'
import type { Deployment } from '../compare/deployment.ts'
import { log, readRoundsAndScale, schedule } from '../compare/rounds.ts'
import { inShort, runOnce } from '../detail.ts'
import type { Run } from '../goals.ts'
import { withJobServers } from '../jobs/servers.ts'
import { type Kind, kafkaVersion, kinds } from '../load/broker.ts'
import { machine } from '../machine.ts'
import { resultFile } from '../result-file.ts'
import type { Figures } from '../statistics.ts'
import { storeCase } from '../stored-cases.ts'
import { withLayout, withVolumes } from '../sustained/layout.ts'
import { measureRound } from '../sustained/round.ts'
import { canUseVolumes } from '../sustained/volume.ts'
import { SUMMARY_CASES, type SummaryCase } from './cases.ts'

const ROUNDS = 3
const SECONDS = 20
const WARM_UP_SECONDS = 45
const LATENCY_CASE = 'lat/5000/1024/acksall/p12'
const JOB_COUNT = 60_000
const BOTH_FSYNC = { kafka: { 'flush.messages': '1' }, milena: {} }
const NO_FSYNC = { kafka: {}, milena: { 'milena.flush.on.acks.all': 'false' } }

/** Runs all rounds of a case. */
type Alternate = (name: SummaryCase, measure: (kind: Kind) => Promise<Figures>) => Promise<void>

export async function summary(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options: { rounds: { type: 'string' }, scale: { type: 'string' } } })
  const { rounds, scale } = readRoundsAndScale(values, ROUNDS)
  if (!canUseVolumes('summary')) return
  const runs: Run[] = []
  const alternate: Alternate = async (name, measure) => {
    for (const { kind, round } of schedule(Object.keys(SUMMARY_CASES).indexOf(name), rounds)) {
      const figures = await measure(kind)
      log(`${name}, ${kind}, round ${round}: ${inShort({ figures })}`)
      runs.push({ name, kind, round, figures })
    }
  }
  await measureJobs(alternate, scale)
  await measureOneNode(alternate, scale)
  await measureFailover(alternate)
  const file = resultFile('summary.json', { isPartial: rounds < ROUNDS || scale < 1 })
  const method = { machine: { ...machine(), kafka: kafkaVersion }, seconds: SECONDS, scale }
  for (const name of Object.keys(SUMMARY_CASES)) {
    storeCase(file, name, { ...method, runs: runs.filter((run) => run.name === name) })
  }
  log(`saved in ${file}`)
}

function measureJobs(alternate: Alternate, scale: number): Promise<void> {
  const round = { caseName: 'plain', jobCount: Math.ceil(JOB_COUNT * scale), bodySize: 100 }
  return withVolumes(1, ([volume]) =>
    withJobServers(
      (measure) =>
        alternate('jobs', async (kind) => ({
          [SUMMARY_CASES.jobs.figure]: await measure(kind === 'milena' ? 'library' : 'appendfsync always', round),
        })),
      volume!.directory,
    ),
  )
}

async function measureOneNode(alternate: Alternate, scale: number): Promise<void> {
  const program = await buildGoProgram('throughput')
  await withLayout(1, async (deployments, volumes) => {
    const sustain = (kind: Kind, batchKiB: number, seconds: number, settings = {}) =>
      measureRound(deployments.get(kind)!, volumes, { program, batchKiB, seconds: seconds * scale, settings })
    for (const kind of kinds) await sustain(kind, 16, WARM_UP_SECONDS)
    await alternate('largeBatches', (kind) => sustain(kind, 256, SECONDS))
    await alternate('smallBatches', (kind) => sustain(kind, 16, SECONDS))
    await alternate('bothFsync', (kind) => sustain(kind, 16, SECONDS, BOTH_FSYNC[kind]))
    await alternate('withoutFsync', (kind) => sustain(kind, 16, SECONDS, NO_FSYNC[kind]))
    // Small requests take other paths than full batches, which the brokers have not compiled yet.
    for (const deployment of deployments.values()) await measureDetail(LATENCY_CASE, scale, deployment)
    await alternate('latency', (kind) => measureDetail(LATENCY_CASE, scale, deployments.get(kind)!))
    await alternate('start', (kind) => measureDetail('startup/cold', scale, deployments.get(kind)!))
  })
}

async function measureDetail(name: string, scale: number, { kind, addresses, pids }: Deployment): Promise<Figures> {
  const outcome = await runOnce(name, scale, { kind, bootstrap: addresses[0]!, pid: pids[0]! })
  if ('figures' in outcome && outcome.figures !== undefined) return outcome.figures
  throw new Error(`${name} has failed on ${kind}: ${inShort(outcome)}`)
}

function measureFailover(alternate: Alternate): Promise<void> {
  return withVolumes(3, async (volumes) => {
    const options = { volumes: volumes.map(({ directory }) => directory) }
    const clusters = new Map<Kind, ThreeNodes>()
    const kill = (victim: 'broker' | 'controller') => async (kind: Kind) => {
      // A node that is still starting would take CPU time from the other cluster's round.
      for (const cluster of clusters.values()) await cluster.start()
      return gap('SIGKILL', victim)(clusters.get(kind)!)
    }
    try {
      for (const kind of kinds) clusters.set(kind, await ThreeNodes.create(kind, options))
      await alternate('killedBroker', kill('broker'))
      await alternate('killedController', kill('controller'))
    } finally {
      for (const cluster of clusters.values()) await cluster.dispose()
    }
  })
}
