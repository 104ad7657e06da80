// Upgrades and downgrades finalised feature levels. The updates of a request take effect together or not at all. The
// error messages are Kafka's, because kafka-features prints them. Source: FeatureControlManager (4.4).

import type { RequestOf, ResponseInputOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { FEATURES, KRAFT_VERSION, METADATA_CHANGES, METADATA_VERSION } from '../metadata/features.ts'
import { type MetadataImage, RESOURCE } from '../metadata/image.ts'
import type { MetadataRecord } from '../metadata/records.ts'
import { type ControllerState, type Decision, recordMaker } from './decision.ts'
import { ELR_VERSION, MIN_ISR } from './log/bootstrap.ts'
import { clearElr } from './partitions/elr-clearing.ts'

type Response = ResponseInputOf<'UpdateFeatures'>

/** The upgrade types of a request; any other value is unknown. */
const UPGRADE = { upgrade: 1, safeDowngrade: 2, unsafeDowngrade: 3 } as const

export function updateFeatures(state: ControllerState, request: RequestOf<'UpdateFeatures'>): Decision<Response> {
  const make = recordMaker(state.image)
  const records: MetadataRecord[] = []
  // If a feature is named twice, the last update counts.
  const updates = new Map(request.featureUpdates.map((update) => [update.feature, update]))
  // An upgrade to a release names all features, but outside the log the level of this one is fixed.
  if (state.quorum.isExternal && updates.has(METADATA_VERSION)) updates.delete(KRAFT_VERSION)
  /** The level after all updates: `kafka-features upgrade --release-version` sends interdependent ones together. */
  const levelOf = (name: string): number => updates.get(name)?.maxVersionLevel ?? currentLevel(state, name)
  for (const { feature, maxVersionLevel, upgradeType } of updates.values()) {
    const error = updateError(state, feature, maxVersionLevel, upgradeType, levelOf)
    if (error !== null) return refuse(error)
    // The quorum writes kraft.version, as a control record.
    if (feature === KRAFT_VERSION) continue
    if (feature === ELR_VERSION && maxVersionLevel > 0) records.push(...oneMinIsr(state))
    if (feature === ELR_VERSION && maxVersionLevel === 0) {
      for (const record of clearElr(state.image)) records.push(record)
    }
    records.push(make('FeatureLevelRecord', { name: feature, featureLevel: maxVersionLevel }))
  }
  const statesVoters = levelOf(KRAFT_VERSION) > currentLevel(state, KRAFT_VERSION)
  // Kafka sends the message "NONE" with each result; its tools do not show it.
  const results = request.featureUpdates.map(({ feature }) => ({ feature, errorCode: 0, errorMessage: 'NONE' }))
  const response: Response = { throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null, results }
  return request.validateOnly ? { records: [], response } : { records, response, statesVoters }
}

function currentLevel({ image, quorum }: Pick<ControllerState, 'image' | 'quorum'>, name: string): number {
  return name === KRAFT_VERSION && quorum.voterChanges ? quorum.voters.kraftVersion : image.features.get(name)
}

/** Eligible leader replicas need one min.insync.replicas for all. Source: maybeGenerateElrSafetyRecords. */
function* oneMinIsr({ image, config }: ControllerState): Iterable<MetadataRecord> {
  const make = recordMaker(image)
  const set = (resourceName: string, value: string | null) =>
    make('ConfigRecord', { resourceType: RESOURCE.broker, resourceName, name: MIN_ISR, value })
  if (!image.configs.of(RESOURCE.broker, '').has(MIN_ISR)) yield set('', config.staticValues.get(MIN_ISR) ?? '1')
  for (const { id } of image.brokers.values()) {
    if (image.configs.of(RESOURCE.broker, String(id)).has(MIN_ISR)) yield set(String(id), null)
  }
}

function refuse(reason: string): Decision<Response> {
  const errorMessage = `The update failed for all features since the following feature had an error: ${reason}`
  const errorCode = ErrorCode.INVALID_UPDATE_VERSION
  return { records: [], response: { throttleTimeMs: 0, errorCode, errorMessage, results: [] } }
}

function updateError(
  { image, quorum }: ControllerState,
  name: string,
  level: number,
  how: number,
  levelOf: (name: string) => number,
): string | null {
  const invalid = (why: string) => `Invalid update version ${level} for feature ${name}. ${why}`
  if (how < UPGRADE.upgrade || how > UPGRADE.unsafeDowngrade) {
    return invalid('The controller does not support the given upgrade type.')
  }
  if (level < 0) return invalid('A feature version cannot be less than 0.')
  const current = currentLevel({ image, quorum }, name)
  const feature = FEATURES.find((one) => one.name === name)
  if (feature === undefined) {
    return invalid(
      level === 0 ? `Feature ${name} not found.` : `Local controller ${quorum.nodeId} does not support this feature.`,
    )
  }
  if (level < feature.min || level > feature.max) {
    return invalid(`Local controller ${quorum.nodeId} only supports versions ${feature.min}-${feature.max}`)
  }
  const unsupporting = brokerWithout(image, name, level)
  if (unsupporting !== null) return invalid(unsupporting)
  if (level < current && how === UPGRADE.upgrade) {
    const type = 'without setting the upgrade type to either safe or unsafe downgrade.'
    return invalid(`Can't downgrade the version of this feature ${type}`)
  }
  if (level > current && how !== UPGRADE.upgrade) return invalid("Can't downgrade to a newer version.")
  const { needs } = feature
  if (needs !== undefined && level >= needs.from && levelOf(needs.feature) < needs.level) {
    return invalid(`It depends on ${needs.feature} of level ${needs.level} at least.`)
  }
  if (name === KRAFT_VERSION && level > current && quorum.isExternal) {
    return invalid('The metadata is kept in etcd.')
  }
  if (name === KRAFT_VERSION && level < current) return invalid("Can't downgrade the version of this feature.")
  return name === METADATA_VERSION ? metadataError(current, level, how) : null
}

/** The error message if a registered broker does not support the level; otherwise null. */
function brokerWithout(image: MetadataImage, name: string, level: number): string | null {
  for (const { id, features } of image.brokers.values()) {
    const range = features.find((one) => one.name === name)
    if (level >= (range?.minSupportedVersion ?? 0) && level <= (range?.maxSupportedVersion ?? 0)) continue
    if (range === undefined) return `Broker ${id} does not support this feature.`
    return `Broker ${id} only supports versions ${range.minSupportedVersion}-${range.maxSupportedVersion}`
  }
  return null
}

function metadataError(current: number, level: number, how: number): string | null {
  if (!METADATA_CHANGES.some((change) => change > level && change <= current)) return null
  const refused = `Unsupported metadata.version downgrade from ${current} to ${level}.`
  if (how === UPGRADE.unsafeDowngrade) return `${refused} Unsafe metadata downgrade is not supported in this version.`
  return `${refused} Refusing to perform the requested downgrade because it might delete metadata information.`
}
