// The link between a topic and its source in another cluster (broker/mirror/). It is stored in the topic's configs, so
// a leader knows it before it serves. Only brokers change those configs, and DescribeConfigs does not list them.
//
//   state       the mirror appends   producers are
//   mirroring   yes                  refused
//   draining    yes                  told to retry
//   stopped     no                   told to retry
//   promoted    no                   served. No other state follows this one.

import { tryJson } from '../../protocol/json.ts'
import { type ConfigsImage, type MetadataImage, RESOURCE } from './image.ts'

export const MIRROR_LINK = 'milena.mirror'
const OFFSETS_PREFIX = `${MIRROR_LINK}.cuts.`
/** A config holds 32 KiB, and an offset takes up to 17 bytes. */
const OFFSETS_PER_CONFIG = 1000
export const LINK_FORMAT = 1

/** A cluster with mirrors allocates producer ids from here on, because producers may bring theirs from the source. */
export const DISTANT_PRODUCER_IDS = 2n ** 40n
/** The first producer id of a cluster with mirrors is a random multiple of this. */
export const DISTANT_RANGE_SIZE = 2n ** 32n
/** This is added to the producer id of each copied batch. No cluster allocates such ids. */
export const COPIED_PRODUCER_IDS = 2n ** 50n

export interface MirrorLink {
  readonly format: number
  readonly mirror: string
  readonly sourceClusterId: string
  /** Kafka has topic ids since 2.8. */
  readonly sourceTopicId: string | null
  /** Tells the topic from an earlier copy of the same name. */
  readonly createdAtMs: number
  /** The leader epoch of new partitions. All lower epochs are the source's. */
  readonly firstEpoch: number
  readonly state: 'mirroring' | 'draining' | 'stopped' | 'promoted'
  /** The topic was promoted without its source, and may hold transactions that the source will never end. */
  readonly isForced: boolean
  /** Each change adds one, and the controller refuses a change that is based on an earlier version. */
  readonly version: number
}

type Configs = ReadonlyMap<string, string | null>

export const isMirrorConfig = (name: string): boolean => name === MIRROR_LINK || name.startsWith(OFFSETS_PREFIX)

/** Stands for a link that this release cannot read. No mirror has its name, so nobody writes to its topic. */
const UNREADABLE: MirrorLink = {
  format: 0,
  mirror: '',
  sourceClusterId: '',
  sourceTopicId: null,
  createdAtMs: 0,
  firstEpoch: 0,
  state: 'mirroring',
  isForced: false,
  version: 0,
}

/** `values` are the configs of one topic. The state `promoted` has to keep its meaning in all later formats. */
export function linkIn(values: Configs): MirrorLink | null {
  const text = values.get(MIRROR_LINK)
  if (!text) return null
  const link = tryJson(text) ?? null
  if (link?.format === LINK_FORMAT) return { ...UNREADABLE, ...link }
  return link?.state === 'promoted' ? { ...UNREADABLE, state: 'promoted' } : UNREADABLE
}

/** The end offset of each partition at the promotion. The list is empty before that. */
export function promotionOffsetsIn(values: Configs): number[] {
  const promotionOffsets: number[] = []
  for (let part = 0; values.has(OFFSETS_PREFIX + part); part++) {
    const offsets: unknown = tryJson(values.get(OFFSETS_PREFIX + part)!)
    if (!Array.isArray(offsets) || !offsets.every(Number.isSafeInteger)) break
    promotionOffsets.push(...offsets)
  }
  return promotionOffsets
}

export function linkConfigs(link: MirrorLink, promotionOffsets: readonly number[] = []): Record<string, string> {
  const configs: Record<string, string> = { [MIRROR_LINK]: JSON.stringify(link) }
  for (let from = 0; from < promotionOffsets.length; from += OFFSETS_PER_CONFIG) {
    configs[OFFSETS_PREFIX + from / OFFSETS_PER_CONFIG] = JSON.stringify(
      promotionOffsets.slice(from, from + OFFSETS_PER_CONFIG),
    )
  }
  return configs
}

const indexed = new WeakMap<ConfigsImage, ReadonlyMap<string, MirrorLink>>()

/** By topic name, with the promoted topics. The configs are searched once after each change. */
export function mirrorLinks(configs: ConfigsImage): ReadonlyMap<string, MirrorLink> {
  const known = indexed.get(configs)
  if (known !== undefined) return known
  const found = new Map<string, MirrorLink>()
  for (const [{ type, name }, values] of configs) {
    const link = type === RESOURCE.topic ? linkIn(values) : null
    if (link !== null) found.set(name, link)
  }
  indexed.set(configs, found)
  return found
}

/** False without mirrored topics, and for the producer ids that this cluster has allocated since it has had any. */
export function mayBeOfSource({ configs, nextProducerId }: MetadataImage, producerId: bigint): boolean {
  const isOwn = producerId / DISTANT_RANGE_SIZE === nextProducerId / DISTANT_RANGE_SIZE
  return producerId >= 0n && !isOwn && mirrorLinks(configs).size > 0
}

/** The name of the mirror that fills a topic, or null if the topic takes writes. */
export function mirrorOf(configs: ConfigsImage, topic: string): string | null {
  const link = linkIn(configs.of(RESOURCE.topic, topic))
  return link === null || link.state === 'promoted' ? null : link.mirror
}
