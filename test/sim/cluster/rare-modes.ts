// Modes that production has only under a heavy load, and that the small workloads of a simulation would never reach.
// The seed forces them, in the cluster, recovery and combined campaigns. They have a generator of their own.

import { strict as assert } from 'node:assert'
import type { Host } from '../../../host/host.ts'
import { INITIAL_SIZES } from '../../../host/memory/initial-sizes.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { ThroughputLimit } from '../../../storage/durability/commit/throughput-limit.ts'
import { LogSync } from '../../../storage/durability/log-sync.ts'
import { type FaultyCluster, withCluster } from '../faulty-cluster.ts'

type Counts = Record<string, number>

interface Mode {
  /** The share of the seeds that have it. */
  readonly chance: number
  readonly properties?: Readonly<Record<string, string>>
  /** Adds to `counts` what happens, and returns the function that ends the mode. */
  begin(cluster: FaultyCluster, random: SeededRandom, counts: Counts): () => void
}

const MODES: Readonly<Record<string, Mode>> = {
  failedOpens: { chance: 0.2, begin: failOpens },
  saturatedDisk: {
    chance: 0.2,
    properties: { 'milena.journal.size': '65536', 'milena.journal.after.syncs': '0' },
    begin: saturateDisks,
  },
  tinySizes: {
    chance: 0.25,
    properties: {
      'log.index.interval.bytes': '1',
      'log.cleaner.io.buffer.size': '1',
    },
    begin: shrinkSizes,
  },
}

/** The names for `--only`. A run that names some of the modes has exactly those. */
export const MODE_ROWS = { noRareModes: null, ...MODES }

/** Sets the generator of the modes apart from the seed's others. */
const SEED_OFFSET = 2 ** 41

function modesOf(seed: number, only: readonly string[]) {
  const random = new SeededRandom(seed + SEED_OFFSET)
  const isNamed = only.some((name) => name in MODE_ROWS)
  return Object.entries(MODES)
    .map(([name, mode]) => ({ name, mode, isDrawn: random.chance(mode.chance), random: random.fork() }))
    .filter(({ name, isDrawn }) => (isNamed ? only.includes(name) : isDrawn))
}

/** The broker properties that the seed's modes need. */
export function modeProperties(seed: number, only: readonly string[]): Record<string, string> {
  return Object.assign({}, ...modesOf(seed, only).map(({ mode }) => mode.properties))
}

/** Like `withCluster`, and adds the counts of the modes to those of the run. Runs must not overlap. */
export async function withRareModes(
  cluster: FaultyCluster,
  only: readonly string[],
  onLog: ((line: string) => void) | undefined,
  scenario: () => Promise<Counts>,
): Promise<Counts> {
  const counts: Counts = {}
  const ends = modesOf(cluster.simulation.seed, only).map(({ name, mode, random }) => {
    cluster.note(`rare mode ${name}`)
    counts[name] = 1
    return mode.begin(cluster, random, counts)
  })
  try {
    return { ...(await withCluster(cluster, onLog, scenario)), ...counts }
  } finally {
    for (const end of ends) end()
  }
}

const MAX_SHORTAGE_MS = 3000
/** A loop without a pause stops the virtual time, so the shortage would never end. */
const MAX_REFUSED_OPENS = 20_000
/** A start that fails takes no virtual time either, and the campaigns repeat it at once. */
const MAX_STRUCK_PROCESSES = 2
const NO_DESCRIPTORS = /too many open files|its log cannot be loaded yet.*KAFKA_STORAGE_ERROR/

/** After each fault, the brokers of one node or of all are short of file descriptors for a while. */
function failOpens(cluster: FaultyCluster, random: SeededRandom, counts: Counts): () => void {
  const { simulation } = cluster
  counts['refusedOpens'] = 0
  const beginShortage = () => {
    const ids = random.chance(0.5) ? cluster.nodeIds : [random.pick(cluster.nodeIds)]
    const [chance, durationMs] = [random.pick([0.01, 0.1, 0.5, 1]), random.between(1, MAX_SHORTAGE_MS)]
    const endMs = simulation.nowMs + durationMs
    cluster.note(`for ${durationMs} ms, nodes ${ids} fail to open files with chance ${chance}`)
    for (const id of ids) {
      cluster.expectErrors(id, NO_DESCRIPTORS)
      cluster.faultyDiskIds.add(id)
      const node = cluster.node(id)
      const struck = new Set<Host>()
      node.disk.lacksDescriptor = () => {
        if (simulation.nowMs >= endMs || cluster.stateOf(id) === 'down' || !random.chance(chance)) return false
        if (struck.add(node.host).size > MAX_STRUCK_PROCESSES) return false
        assert.ok(++counts['refusedOpens']! < MAX_REFUSED_OPENS, `node ${id} retries without a pause`)
        return true
      }
    }
  }
  cluster.faultListeners.add(beginShortage)
  return () => cluster.faultListeners.delete(beginShortage)
}

/** The disks count as at their limit in three of four periods, so fsyncs of whole blocks mix with whole entries. */
function saturateDisks(cluster: FaultyCluster, random: SeededRandom, counts: Counts): () => void {
  const original = Object.getOwnPropertyDescriptors(ThroughputLimit.prototype)
  const { syncBlocks } = LogSync.prototype
  const [periodMs, limit] = [random.pick([5, 100, 1000]), random.pick([20_000, 125_000, 1_000_000])]
  const get = () => (Math.floor(cluster.simulation.nowMs / periodMs) % 4 > 0 ? limit : 0)
  Object.defineProperty(ThroughputLimit.prototype, 'bytesPerMs', { get })
  // A log needs three blocks to be split, which small records fill only if the blocks are tiny.
  cluster.diskOptions = { ...cluster.diskOptions, blockSize: cluster.diskOptions.blockSize ?? 16 }
  counts['splitFsyncs'] = 0
  LogSync.prototype.syncBlocks = function (...given) {
    counts['splitFsyncs']!++
    return syncBlocks.apply(this, given)
  }
  return () => {
    Object.defineProperties(ThroughputLimit.prototype, original)
    Object.assign(LogSync.prototype, { syncBlocks })
  }
}

function shrinkSizes(_: FaultyCluster, random: SeededRandom): () => void {
  const original = { ...INITIAL_SIZES }
  for (const name of Object.keys(original)) INITIAL_SIZES[name] = random.pick([1, 2])
  return () => Object.assign(INITIAL_SIZES, original)
}
