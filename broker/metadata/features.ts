// Features that clusters agree on, with the levels that this broker supports. A level is listed only if it is
// implemented, and none is above those of Kafka 4.4.0.

export interface Feature {
  readonly name: string
  readonly min: number
  readonly max: number
  /** From level `from` on, this feature requires another one to be at least at `level`. */
  readonly needs?: { readonly from: number; readonly feature: string; readonly level: number }
}

export const METADATA_VERSION = 'metadata.version'
/** The quorum's version, which is stored in control records of the metadata log. */
export const KRAFT_VERSION = 'kraft.version'

/** 4.4-IV2. */
export const PRODUCTION_METADATA_VERSION = 33

/** From 3.5-IV2 on there are records of SCRAM credentials. */
export const SCRAM_METADATA_VERSION = 11

/** From 3.6-IV2 on there are records of delegation tokens. */
export const TOKENS_METADATA_VERSION = 14

/** From 3.7-IV2 on partition records have room for log directories. */
export const DIRECTORIES_METADATA_VERSION = 17

/** From 4.0-IV1 on partition records have room for eligible leader replicas. */
const ELR_METADATA_VERSION = 23

/** From 4.3-IV0 on records of brokers have room for cordoned log directories. */
export const CORDONED_METADATA_VERSION = 30

export const FEATURES: readonly Feature[] = [
  {
    name: 'eligible.leader.replicas.version',
    min: 0,
    max: 1,
    needs: { from: 1, feature: METADATA_VERSION, level: ELR_METADATA_VERSION },
  },
  { name: 'group.version', min: 0, max: 1 },
  { name: KRAFT_VERSION, min: 0, max: 1 },
  { name: METADATA_VERSION, min: 7, max: PRODUCTION_METADATA_VERSION },
  { name: 'share.version', min: 0, max: 2 },
  { name: 'streams.version', min: 0, max: 1 },
  { name: 'transaction.version', min: 0, max: 2 },
]

/**
 * Listed in a broker's registration and never finalized: it tells Milena brokers from Kafka's in a mixed cluster. The
 * highest level is 1 in the release 898b9a1e.
 */
export const MILENA_FEATURE: Feature = { name: 'milena.version', min: 0, max: 2 }

/** Listed in the same way by a broker with remote.log.storage.system.enable. From level 2 on, it takes cuts. */
export const TIERING_FEATURE: Feature = { name: 'milena.tiering', min: 0, max: 2 }

/** Listed in the same way by every broker that knows mirrored topics. Its level is the format of their links. */
export const MIRROR_FEATURE: Feature = { name: 'milena.mirrors', min: 0, max: 1 }

/** Listed in the same way by the broker of a core that its node is giving up. The controller empties it. */
export const LEAVING_FEATURE: Feature = { name: 'milena.leaving', min: 0, max: 1 }

/** Listed in the same way by a broker that has a master key. From level 2 on, it has its data keys noted. */
export const MASTER_KEY_FEATURE: Feature = { name: 'milena.master.key', min: 0, max: 2 }

/** Listed in the same way by a broker that was started with milena.encryption.enable=true. */
export const ENCRYPTS_FEATURE: Feature = { name: 'milena.encrypts', min: 0, max: 1 }

/** Fenced brokers count too. */
export function isListedByAny(
  brokers: Iterable<{ readonly features: readonly { readonly name: string }[] }>,
  { name }: Feature,
): boolean {
  return [...brokers].some(({ features }) => features.some((one) => one.name === name))
}

export function isLeaving(broker: { readonly features: readonly { readonly name: string }[] } | undefined): boolean {
  return broker?.features.some(({ name }) => name === LEAVING_FEATURE.name) ?? false
}

export function hasTiering(broker: { readonly features: readonly { readonly name: string }[] }): boolean {
  return broker.features.some(({ name }) => name === TIERING_FEATURE.name)
}

export function takesCuts(broker: {
  readonly features: readonly { readonly name: string; readonly maxSupportedVersion: number }[]
}): boolean {
  return broker.features.some((one) => one.name === TIERING_FEATURE.name && one.maxSupportedVersion >= 2)
}

export function hasMirrors(broker: { readonly features: readonly { readonly name: string }[] }): boolean {
  return broker.features.some(({ name }) => name === MIRROR_FEATURE.name)
}

export function isMilena(broker: { readonly features: readonly { readonly name: string }[] }): boolean {
  return broker.features.some(({ name }) => name === MILENA_FEATURE.name)
}

/** Kafka serves no private call, and to the caller looks like a broker that is down. False for an unknown broker. */
export function isKafka(broker: Parameters<typeof isMilena>[0] | undefined): boolean {
  return broker !== undefined && !isMilena(broker)
}

export function isEarlierMilena(broker: {
  readonly features: readonly { readonly name: string; readonly maxSupportedVersion: number }[]
}): boolean {
  return broker.features.some((one) => one.name === MILENA_FEATURE.name && one.maxSupportedVersion < MILENA_FEATURE.max)
}

/** Release e62d87cf makes data keys without telling the controller (controller/data-key-note.ts). */
export function makesUnnotedKeys(broker: {
  readonly features: readonly { readonly name: string; readonly maxSupportedVersion: number }[]
}): boolean {
  return broker.features.some((one) => one.name === MASTER_KEY_FEATURE.name && one.maxSupportedVersion < 2)
}

/** Levels of metadata.version that changed what records hold: a downgrade past one could lose something. */
export const METADATA_CHANGES: readonly number[] = [8, 11, 13, 14, 15, 17, 23, 30, 32, 33]
