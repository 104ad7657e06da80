// The cluster of one run of the combined campaign, before it has any topic.

import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { Backend } from '../../harness/cluster.ts'
import type { BackupStage } from '../backup/workload.ts'
import { ACKS, BACKENDS, backendsFor, type Choices, draw, narrowed, WITHIN_ROWS, without } from '../cluster/campaign.ts'
import { ETCD_PROPERTIES } from '../cluster/etcd-faults.ts'
import { BurstPace } from '../cluster/pace.ts'
import { modeProperties } from '../cluster/rare-modes.ts'
import { CampaignCluster, SET_UPS, usesInit } from '../init/campaign-cluster.ts'
import { MASTER_KEY } from '../init/settings.ts'
import { isWithinModel, SIDES } from '../model.ts'
import { rotatingPlacement } from '../placement.ts'
import { BucketAudit } from '../tiered/bucket-audit.ts'
import { EXPLAINED, NO_KEYS } from '../tiered/setting.ts'
import { startStream } from '../tiered/stream.ts'
import type { TieredStage, TieredWorkload } from '../tiered/topics.ts'
import { startUnclean } from '../tiered/unclean.ts'
import { disasterProperties, drawFeatures, type Features, needsMasterKey, propertiesOf, RETENTION } from './features.ts'

const SIZES: Choices<number[]> = { threeNodes: [9, [1, 2, 3]], fourNodes: [1, [1, 2, 3, 4]] }
const REPLICAS: Choices<number> = { threeReplicas: [2, 3], twoReplicas: [2, 2], oneReplica: [1, 1] }
/** What the bucket of a `disaster` holds. */
const MODES: Choices<boolean> = { wholeBackups: [3, true], tiersOnly: [1, false] }
/** An unclean election may truncate the log of this topic below its high watermark. */
const UNCLEAN = /unclean/
/** About fifteen times those of an average run. */
const MAX_EVENTS = 600_000

/** With tiering, each takes the place of the run's basic workload. */
const STREAMS: Choices<((stage: TieredStage) => Promise<TieredWorkload>) | null> = {
  noStream: [5, null],
  keptStream: [1, (stage) => startStream(stage, 'stream', 'none')],
  trimmedStream: [2, (stage) => startStream(stage, 'stream', 'request')],
  agedStream: [1, (stage) => startStream(stage, 'stream', 'age')],
  sizedStream: [1, (stage) => startStream(stage, 'stream', 'size')],
  uncleanStream: [5, startUnclean],
}

/** A disaster is about the loss of all nodes. The others have a partition with fewer than three replicas. */
const BEYOND_ROWS = ['disaster', 'twoReplicas', 'oneReplica', 'uncleanStream', 'uncleanElection', 'oldFormats']

export const STAGE_ROWS = {
  disaster: null,
  ...SIDES,
  ...BACKENDS,
  ...MODES,
  ...SET_UPS,
  ...ACKS,
  ...SIZES,
  ...REPLICAS,
  ...STREAMS,
}

export interface CombinedStage extends BackupStage {
  readonly cluster: CampaignCluster
  readonly isWithinModel: boolean
  readonly isDisaster: boolean
  readonly has: Features
  readonly backend: Backend
  readonly backendName: string
  readonly random: SeededRandom
  readonly pace: BurstPace
  /** The nodes read them at each start. */
  readonly properties: Record<string, string>
  /** Without those of etcd. */
  readonly rehearsalProperties: Record<string, string>
  readonly nodeIds: readonly number[]
  readonly replicationFactor: number
  readonly startStream: (typeof STREAMS)[string][1]
  /** Draws one of the rows that the run is narrowed to. */
  choose<T>(choices: Choices<T>): T
}

export function createStage(seed: number, random: SeededRandom, only: readonly string[]): CombinedStage {
  const isWithin = isWithinModel(seed, only, { within: WITHIN_ROWS, beyond: BEYOND_ROWS })
  const isDisaster = only.includes('disaster')
  const has = drawFeatures(random, only, isWithin)
  const choose = <T>(choices: Choices<T>): T =>
    draw(narrowed(choices, only) ?? without(choices, isWithin ? BEYOND_ROWS : []), random)[1]
  // The balancer needs a spare node.
  const [nodeIds, replicationFactor] = [has.balancing ? SIZES['fourNodes']![1] : choose(SIZES), choose(REPLICAS)]
  // Without `init`, nodes get the key as text, like the brokers of instances. That does not seal a queue's schedules.
  const isInit = usesInit(seed, only) || (has.queues && has.encryption)
  const wantsKey = needsMasterKey(has) || random.chance(0.3) || isInit
  const isBackup = has.backups && (!isDisaster || choose(MODES) || has.queues)
  const key = wantsKey || isBackup ? MASTER_KEY : null
  const common = {
    ...propertiesOf(has, key, random),
    ...modeProperties(seed, only),
    ...(isDisaster && disasterProperties(random, isBackup)),
    // These runs copy long logs from their start, which would take minutes with one batch per fetch.
    ...((has.balancing || only.includes('lastingFaults')) && { 'replica.fetch.max.bytes': '1048576' }),
    'default.replication.factor': String(replicationFactor),
  }
  const [backendName, backend] = draw(backendsFor(only), random)
  const properties = { ...common, ...(backend.etcdMembers ? ETCD_PROPERTIES : {}) }
  const cluster = new CampaignCluster(properties, seed, { ...backend, isInit })
  const { simulation } = cluster
  simulation.maxEventCount = MAX_EVENTS
  cluster.diskOptions = { blockSize: random.pick([4, 8, 64]) }
  simulation.network.latencyMs = [0.05, random.pick([0.3, 0.3, 2, 2, 8, 15])]
  simulation.bucket.maxLatenessMs = random.pick([1000, 5000, 10_000])
  simulation.bucket.pageSize = random.pick([5, 1000, 1000])
  const stream = has.tiering ? choose(STREAMS) : null
  const patterns = [EXPLAINED, NO_KEYS, ...(stream === startUnclean ? [UNCLEAN] : [])]
  for (const id of nodeIds) for (const pattern of patterns) cluster.expectErrors(id, pattern)
  return {
    cluster,
    isWithinModel: isWithin,
    isDisaster,
    has,
    backend,
    backendName,
    random,
    properties,
    rehearsalProperties: { ...common, ...(isDisaster && RETENTION.restored) },
    nodeIds,
    replicationFactor,
    choose,
    startStream: stream,
    pace: new BurstPace(simulation),
    placement: rotatingPlacement(nodeIds, random.below(4), replicationFactor),
    audit: new BucketAudit(cluster, key),
    isBackup,
    // Tiered and mirrored topics may also be encrypted by their own configs.
    isEncrypted: has.encryption || (key !== null && random.chance(0.5)),
  }
}
