// The cluster of one run of the combined campaign, before it has any topic.

import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { BackupStage } from '../backup/workload.ts'
import { ETCD_PROPERTIES } from '../cluster/etcd-faults.ts'
import { BurstPace } from '../cluster/pace.ts'
import { FaultyCluster } from '../faulty-cluster.ts'
import { rotatingPlacement } from '../placement.ts'
import { BucketAudit } from '../tiered/bucket-audit.ts'
import { EXPLAINED, NO_KEYS } from '../tiered/campaign.ts'
import { type Features, masterKeyOf, propertiesOf } from './features.ts'

export const NODE_IDS = [1, 2, 3]

export interface CombinedStage extends BackupStage {
  readonly cluster: CombinedCluster
  readonly has: Features
  readonly random: SeededRandom
  readonly pace: BurstPace
  readonly properties: Record<string, string>
}

/** Features and faults each explain errors of their own, so a new pattern adds to the earlier ones. */
class CombinedCluster extends FaultyCluster {
  #patterns: { readonly id: number; readonly pattern: RegExp }[] = []

  override expectErrors(id: number, pattern: RegExp): void {
    this.#patterns.push({ id, pattern })
    this.#apply(id)
  }

  stopExpecting(pattern: RegExp): void {
    this.#patterns = this.#patterns.filter((one) => one.pattern !== pattern)
    for (const id of NODE_IDS) this.#apply(id)
  }

  #apply(id: number): void {
    const sources = this.#patterns.filter((one) => one.id === id).map(({ pattern }) => pattern.source)
    super.expectErrors(id, new RegExp(sources.join('|')))
  }
}

export function createStage(seed: number, has: Features, random: SeededRandom): CombinedStage {
  const properties = propertiesOf(has, random)
  const etcdMembers = has.etcd ? random.pick([1, 3]) : 0
  const cluster = new CombinedCluster({ ...properties, ...(has.etcd && ETCD_PROPERTIES) }, seed, { etcdMembers })
  const { simulation } = cluster
  cluster.diskOptions = { directBlockSize: random.pick([4, 8, 64]) }
  simulation.network.latencyMs = [0.05, random.pick([0.3, 2, 8])]
  simulation.bucket.maxLatenessMs = random.pick([1000, 5000])
  for (const id of NODE_IDS) for (const pattern of [EXPLAINED, NO_KEYS]) cluster.expectErrors(id, pattern)
  return {
    cluster,
    has,
    random,
    properties,
    pace: new BurstPace(simulation),
    placement: rotatingPlacement(NODE_IDS, random.below(3), random.pick([3, 3, 2])),
    audit: new BucketAudit(cluster, masterKeyOf(has)),
    isBackup: has.backups,
    isEncrypted: has.encryption,
  }
}
