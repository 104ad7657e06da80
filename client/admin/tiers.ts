// What tiered partitions have in the bucket, and how their uploads fare. Only Milena tells that. Ask only about topics
// that are tiered, because Apache Kafka closes the connection at this call.

import {
  DESCRIBE_TIERS,
  DescribeTiersRequest,
  DescribeTiersResponse,
  UNKNOWN_FIGURE,
} from '../../protocol/messages/cluster/describe-tiers.ts'
import { checked } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { partitionKey, type TopicPartition } from '../partitions.ts'
import { fromBrokers } from './cluster.ts'
import type { ConfigEntry } from './configs.ts'
import type { TopicDescription } from './topics.ts'

export const TIERING_ENABLE = 'remote.storage.enable'

export const enablesTiering = (configs: readonly ConfigEntry[]): boolean =>
  configs.some(({ name, value }) => name === TIERING_ENABLE && value?.trim().toLowerCase() === 'true')

/** Of a partition or a topic. A figure is null if it is unknown, as when the caller may not describe the cluster. */
export interface Tier {
  /** Records may be both in the bucket and on disk, so the two sizes do not add up. */
  readonly bucketBytes: number | null
  /** The size of the closed segments that are not completely uploaded. */
  readonly pendingBytes: number | null
  /** How long the oldest record that is not in the bucket has waited at its leader. */
  readonly uploadLagMs: number | null
  /** Why the last round of uploads and retention has failed. */
  readonly error: string | null
}

const UNKNOWN_TIER: Tier = { bucketBytes: null, pendingBytes: null, uploadLagMs: null, error: null }

/** `topics` null asks for all that the caller may describe. */
export async function describeTiers(
  client: KafkaClient,
  brokerId: number,
  topics: readonly string[] | null,
): Promise<DescribeTiersResponse> {
  const body = DescribeTiersRequest.encodeBytes({ topics }, 0)
  const request = { brokerProof: null, callName: DESCRIBE_TIERS, callVersion: 0, body }
  const response = await client.toBroker(brokerId, 'MilenaCall', request)
  return DescribeTiersResponse.decode(checked(response, `the tiered storage of broker ${brokerId}`).body, 0)
}

/** Asks the leaders of the topics' partitions. */
export async function partitionTiers(
  client: KafkaClient,
  topics: readonly TopicDescription[],
): Promise<(partition: TopicPartition) => Tier> {
  const partitions = topics.flatMap((topic) => topic.partitions)
  const leaders = new Map(partitions.map((one) => [partitionKey(one), one.leader]))
  const names = topics.map(({ name }) => name)
  const brokerIds = [...new Set(leaders.values())].filter((id) => id !== null)
  const { results } = await fromBrokers(brokerIds, async (id) =>
    (await describeTiers(client, id, names)).partitions.filter((one) => leaders.get(partitionKey(one)) === id),
  )
  const known = (figure: number) => (figure === UNKNOWN_FIGURE ? null : Math.round(figure))
  const tiers = new Map<string, Tier>()
  for (const { remoteSize, pendingSize, waitedMs, problem: error, ...partition } of results) {
    const figures = { bucketBytes: known(remoteSize), pendingBytes: known(pendingSize), uploadLagMs: known(waitedMs) }
    tiers.set(partitionKey(partition), { ...figures, error })
  }
  return (partition) => tiers.get(partitionKey(partition)) ?? UNKNOWN_TIER
}

/** The sums of the sizes, the longest lag, and the first error. */
export function totalTier(tiers: readonly Tier[]): Tier {
  const total = (name: Exclude<keyof Tier, 'error'>, combine: (a: number, b: number) => number) => {
    const figures = tiers.flatMap((tier) => tier[name] ?? [])
    return figures.length < tiers.length ? null : figures.reduce((a, b) => combine(a, b), 0)
  }
  return {
    bucketBytes: total('bucketBytes', (a, b) => a + b),
    pendingBytes: total('pendingBytes', (a, b) => a + b),
    uploadLagMs: total('uploadLagMs', Math.max),
    error: tiers.find(({ error }) => error !== null)?.error ?? null,
  }
}
