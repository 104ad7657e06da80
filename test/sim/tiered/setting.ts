// What the runs with a bucket share: its properties and faults, the errors that those explain, and the last check.

import { loadTiering } from '../../../broker/assembly/tiering.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { Backend } from '../../harness/cluster.ts'
import { type Choices, faultsOf } from '../cluster/campaign.ts'
import type { Fault } from '../cluster/faults.ts'
import { bucketOutage, flakyBucket, slowBucket } from './bucket-faults.ts'
import type { TieredStage } from './topics.ts'

await loadTiering()

/** A `disaster` and the unclean stream get no damaged files and no wrong clocks. */
const LEFT_OUT = /rot$|lostSegment|damaged|deletedFolders|restoredBackup|clockJump/i

const BUCKET_FAULTS: Choices<Fault> = {
  flakyBucket: [8, flakyBucket],
  slowBucket: [4, slowBucket],
  bucketOutage: [3, bucketOutage],
}

export function faultsWithBucket(backend: Backend): Choices<Fault> {
  return { ...rowsOf(faultsOf(backend), (name) => !LEFT_OUT.test(name)), ...BUCKET_FAULTS }
}

/** An unavailable bucket, catalog or coordinator explains the errors of tiering, but no damage and no bug. */
export const EXPLAINED = /tiered storage: \w+ has failed(?!.*(damaged|assertion|Cannot read|is not a function))/
export const NO_KEYS = /encryption: a topic cannot be served.*the catalog is unavailable/
/** Two searches for orphans, after the last late request. */
const ORPHAN_LIMIT_MS = 180_000

export function tieringProperties(random: SeededRandom): Record<string, string> {
  return {
    'remote.log.storage.system.enable': 'true',
    'milena.remote.url': 'https://store/bucket',
    'remote.log.manager.task.interval.ms': random.pick(['200', '500', '500']),
    'remote.log.manager.task.retry.backoff.ms': '100',
    'remote.log.manager.task.retry.backoff.max.ms': '1000',
    'unclean.leader.election.interval.ms': '500',
    'log.segment.delete.delay.ms': random.pick(['0', '1000']),
  }
}

export async function awaitNoOrphans({ cluster, audit }: TieredStage): Promise<void> {
  const { simulation } = cluster
  for (const endMs = simulation.nowMs + ORPHAN_LIMIT_MS; audit.orphans.length > 0; await simulation.run(1000)) {
    cluster.check()
    if (simulation.nowMs > endMs) throw new Error(`the bucket keeps the orphans ${audit.orphans}`)
  }
}

function rowsOf<T>(choices: Choices<T>, isKept: (name: string) => boolean): Choices<T> {
  return Object.fromEntries(Object.entries(choices).filter(([name]) => isKept(name)))
}
