// The controller's rules for mirrored topics (metadata/mirrored-topics.ts). For any caller but a broker, the link is an
// unknown config.

import { BROKER_PRINCIPAL } from '../../../protocol/acl.ts'
import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isKafka } from '../../metadata/features.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import {
  DISTANT_PRODUCER_IDS,
  DISTANT_RANGE_SIZE,
  isMirrorConfig,
  linkIn,
  MIRROR_LINK,
  type MirrorLink,
  mirrorOf,
  promotionOffsetsIn,
} from '../../metadata/mirrored-topics.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { type ControllerState, type Decision, NO_ERROR, recordMaker } from '../decision.ts'

/** The source may have had a mirror itself, so the range is chosen at random. All of them end below 2^49. */
const RANGE_COUNT = 2 ** 16
const OUTDATED = apiError(ErrorCode.INVALID_UPDATE_VERSION, 'The state of the mirrored topic has changed meanwhile.')

/** Removes the link from the configs of a new topic, and returns it. */
export function takeLink(
  { principal, image }: ControllerState,
  configs: Map<string, string | null>,
): MirrorLink | ApiError | null {
  const link = principal === BROKER_PRINCIPAL ? linkIn(configs) : null
  if (link === null) return null
  configs.delete(MIRROR_LINK)
  const unable = [...image.brokers.values()].find(isKafka)
  return unable ? apiError(ErrorCode.POLICY_VIOLATION, `Broker ${unable.id} cannot hold mirrored topics.`) : link
}

/** To be added to the records of a request that creates topics. */
export function distantProducerIds(state: ControllerState, records: readonly MetadataRecord[]): MetadataRecord[] {
  const { image } = state
  const hasLink = records.some((record) => record.type === 'ConfigRecord' && record.value.name === MIRROR_LINK)
  if (!hasLink || image.nextProducerId >= DISTANT_PRODUCER_IDS) return []
  const nextProducerId = DISTANT_PRODUCER_IDS + BigInt(state.random(RANGE_COUNT)) * DISTANT_RANGE_SIZE
  const { id: brokerId, epoch: brokerEpoch } = [...image.brokers.values()][0]!
  return [recordMaker(image)('ProducerIdsRecord', { brokerId, brokerEpoch, nextProducerId })]
}

export function mirrorGrowthError({ principal, image }: ControllerState, topic: string): ApiError | null {
  if (principal === BROKER_PRINCIPAL || mirrorOf(image.configs, topic) === null) return null
  return apiError(ErrorCode.POLICY_VIOLATION, `${topic} is mirrored, and grows with its source.`)
}

/** Changes the links of all topics of a request, or of none. Returns null for any other request. */
export function changeLinks(
  { image, principal }: ControllerState,
  { resources, validateOnly }: RequestOf<'IncrementalAlterConfigs'>,
): Decision<ResponseInputOf<'IncrementalAlterConfigs'>> | null {
  const hasOnlyLinks = resources.every(({ configs }) => configs.length > 0 && configs.every(isOfLink))
  if (principal !== BROKER_PRINCIPAL || !hasOnlyLinks || validateOnly) return null
  const isCurrent = resources.every(({ resourceName, configs }) =>
    isNextLink(image, resourceName, new Map(configs.map(({ name, value }) => [name, value]))),
  )
  const make = recordMaker(image)
  const records = (isCurrent ? resources : []).flatMap(({ resourceName, configs }) =>
    configs.map(({ name, value }) => make('ConfigRecord', { resourceType: RESOURCE.topic, resourceName, name, value })),
  )
  const result = isCurrent ? NO_ERROR : OUTDATED
  const responses = resources.map(({ resourceType, resourceName }) => ({ resourceType, resourceName, ...result }))
  return { records, response: { throttleTimeMs: 0, responses } }
}

const isOfLink = ({ name }: { readonly name: string }): boolean => isMirrorConfig(name)

function isNextLink(image: MetadataImage, topic: string, changes: ReadonlyMap<string, string | null>): boolean {
  const [current, next] = [linkIn(image.configs.of(RESOURCE.topic, topic)), linkIn(changes)]
  if (current === null || next?.createdAtMs !== current.createdAtMs || next.version !== current.version + 1)
    return false
  if (next.state !== 'promoted') return current.state !== 'promoted'
  return (
    current.state === 'stopped' && promotionOffsetsIn(changes).length === image.topics.byName(topic)?.partitions.length
  )
}
