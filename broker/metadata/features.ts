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

/** 4.0-IV0. A broker that does not support it is older than Kafka 4. */
export const KAFKA_4_METADATA_VERSION = 22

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

/** Listed in a broker's registration and never finalized: it tells Milena brokers from Kafka's in a mixed cluster. */
export const MILENA_FEATURE: Feature = { name: 'milena.version', min: 0, max: 6 }

/** Listed in the same way by a broker with remote.log.storage.system.enable. */
export const TIERING_FEATURE: Feature = { name: 'milena.tiering', min: 0, max: 3 }

/** Listed in the same way by every broker. Release 0.8 keeps mirrored topics from a broker without it. */
export const MIRROR_FEATURE: Feature = { name: 'milena.mirrors', min: 0, max: 2 }

/** Listed in the same way by the broker of a core that its node is giving up. The controller empties it. */
export const LEAVING_FEATURE: Feature = { name: 'milena.leaving', min: 0, max: 1 }

/** Listed in the same way by a broker that has a master key. */
export const MASTER_KEY_FEATURE: Feature = { name: 'milena.master.key', min: 0, max: 2 }

/** Listed in the same way by a broker that was started with milena.encryption.enable=true. */
export const ENCRYPTS_FEATURE: Feature = { name: 'milena.encrypts', min: 0, max: 1 }

/** Listed in the same way by a broker that reads groups from tokens. All nodes then apply the ACLs of groups. */
export const GROUP_ACLS_FEATURE: Feature = { name: 'milena.group.acls', min: 0, max: 1 }

/** Listed in the same way by a broker that serves the schema registry, by itself or within the REST API. */
export const REGISTRY_FEATURE: Feature = { name: 'milena.registry', min: 0, max: 1 }

/**
 * Is finalized while a topic is being downloaded from a restore point, and until a single topic's restore or a metadata
 * rollback is confirmed. Kafka would delete what waits for that, but does not start with an unknown feature.
 */
export const RESTORE_FEATURE: Feature = { name: 'milena.unfinished.restore', min: 0, max: 1 }

/**
 * What a peer can do: the level of a feature from which it can, and the first release that lists this level. A row
 * never changes, so raising a feature's `max` takes nothing from earlier releases. A private call needs no row, because
 * a peer that lacks it responds with UNKNOWN_CALL.
 */
const CAPABILITIES = {
  /** The broker's directories no longer open with release 0.8 (assembly/upgrade.ts). */
  upgradedDirectories: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  jobResults: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  signedProofs: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  validationContexts: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  userLinks: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  requestParts: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  groupLimits: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  lastingJobs: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  defaultMinIsr: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  priorities: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  longDelays: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
  queueRestores: { release: '0.9', feature: MILENA_FEATURE, level: 6 },
} as const

export type Capability = keyof typeof CAPABILITIES

interface Registration {
  readonly features: readonly { readonly name: string; readonly maxSupportedVersion: number }[]
}

const lists = (broker: Registration, { name }: Feature): boolean => broker.features.some((one) => one.name === name)

export function supports(broker: Registration, capability: Capability): boolean {
  const { feature, level } = CAPABILITIES[capability]
  return broker.features.some((one) => one.name === feature.name && one.maxSupportedVersion >= level)
}

/** The oldest release whose nodes may run beside this one. */
export const OLDEST_PEER = '0.8'
export const OLDEST_PEER_LEVEL = 5

/** Such a broker may stay registered, but never runs beside this one. False for Kafka. */
export function isTooOld(broker: Registration): boolean {
  return broker.features.some((one) => one.name === MILENA_FEATURE.name && one.maxSupportedVersion < OLDEST_PEER_LEVEL)
}

/** The broker lists the capability's feature at too low a level. False for one that does not list it, such as Kafka. */
export function predates(broker: Registration, capability: Capability): boolean {
  return lists(broker, CAPABILITIES[capability].feature) && !supports(broker, capability)
}

/** Whether any registered broker, fenced or not, predates the capability. */
export function awaitsUpgrade(brokers: { values(): Iterable<Registration> }, capability: Capability): boolean {
  return [...brokers.values()].some((broker) => predates(broker, capability))
}

/** As `awaitsUpgrade`, for a protection: a broker that is gone for good, but still registered, must not keep it off. */
export function runsWithout(
  brokers: { values(): Iterable<Registration & { fenced: boolean }> },
  capability: Capability,
) {
  return [...brokers.values()].some((broker) => !broker.fenced && predates(broker, capability))
}

/** Fenced brokers count too. */
export function isListedByAny(brokers: Iterable<Registration>, feature: Feature): boolean {
  return [...brokers].some((broker) => lists(broker, feature))
}

export function hasBucket(broker: Registration): boolean {
  return lists(broker, TIERING_FEATURE)
}

export function isLeaving(broker: Registration | undefined): boolean {
  return broker !== undefined && lists(broker, LEAVING_FEATURE)
}

export function isMilena(broker: Registration): boolean {
  return lists(broker, MILENA_FEATURE)
}

/** Kafka serves no private call, and to the caller looks like a broker that is down. False for an unknown broker. */
export function isKafka(broker: Registration | undefined): boolean {
  return broker !== undefined && !isMilena(broker)
}

/** Levels of metadata.version that changed what records hold: a downgrade past one could lose something. */
export const METADATA_CHANGES: readonly number[] = [8, 11, 13, 14, 15, 17, 23, 30, 32, 33]
