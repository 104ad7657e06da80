// Creates and deletes topics, and adds partitions. Each topic of a request succeeds or fails on its own. The error
// messages are Kafka's, because its tools print them. Source: ReplicationControlManager, ControllerApis.

import { type ApiError, apiError } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { nodeOf, secondOnNode } from '../../../protocol/broker-ids.ts'
import { annotationsText, CONTROLLER_ANNOTATIONS } from '../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isInternalTopic, isKafkaInternalTopic, METADATA_TOPIC } from '../../../protocol/internal-topics.ts'
import { ZERO_UUID } from '../../../protocol/wire.ts'
import { JOURNAL_NAME } from '../../../storage/durability/journal/journal-layout.ts'
import { describeTopicValues } from '../../config/describe.ts'
import { topicAnnotations } from '../../metadata/controller-annotations.ts'
import { DELAY_ENABLE, enablesDelay, inletName } from '../../metadata/derived-topics.ts'
import { collisionKey, type MetadataImage, RESOURCE, type TopicImage } from '../../metadata/image.ts'
import { linkConfigs, linkIn } from '../../metadata/mirrored-topics.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { nullConfigs, topicConfigError } from '../config-validation.ts'
import { type ControllerState, type Decision, isActive, NO_ERROR, QUOTA_EXCEEDED, recordMaker } from '../decision.ts'
import { MIN_ISR } from '../log/bootstrap.ts'
import { configEntries, metadataAllowance } from '../metadata-limit.ts'
import { newPartition, partitionOwner, placeReplicas, whyNoReplicas } from '../partitions/placement.ts'
import { DEFAULT_FACTOR, defaultFactor, ownDefaultMinIsr, SAFE } from './default-replication.ts'
import { derivedOnCreate, derivedTopicError, inletIdOf } from './derived-topics.ts'
import { distantProducerIds, mirrorGrowthError, takeLink } from './mirrored-topics.ts'
import { partitionAllowance } from './partition-limit.ts'
import { MAX_TOPIC_NAME_LENGTH, topicNameError } from './topic-names.ts'
import { schemaConfigError } from './validated-topics.ts'

type CreatableTopic = RequestOf<'CreateTopics'>['topics'][number]
type CreateResult = ResponseInputOf<'CreateTopics'>['topics'][number]
type CreatePartitionsTopic = RequestOf<'CreatePartitions'>['topics'][number]

/** The limit on new partitions per request, whose records must fit into one batch. */
const MAX_PARTITIONS_PER_REQUEST = 10_000
const DEFAULT = -1
/**
 * Reserved names. Partition 0 of such a topic would share its directory with the metadata log or the journal, and
 * deleting the topic would delete that.
 */
const RESERVED_NAMES: ReadonlySet<string> = new Set([METADATA_TOPIC, JOURNAL_NAME])

export function createTopics(
  state: ControllerState,
  request: RequestOf<'CreateTopics'>,
  { isRestored = false } = {},
): Decision<ResponseInputOf<'CreateTopics'>> {
  const records: MetadataRecord[] = []
  const results: CreateResult[] = []
  const duplicates = duplicatesOf(request.topics.map((topic) => topic.name))
  for (const name of duplicates) {
    results.push(refusal(name, apiError(ErrorCode.INVALID_REQUEST, 'Duplicate topic name.')))
  }
  const wanted = request.topics.filter(({ name }) => !duplicates.has(name) && !RESERVED_NAMES.has(name))
  const total = wanted.reduce((sum, topic) => sum + partitionCountOf(state, topic), 0)
  // The limit applies to the request as a whole, before any topic is validated (KAFKA-17870).
  if (total > MAX_PARTITIONS_PER_REQUEST) {
    const topics = request.topics.map(({ name }) => refusal(name, tooMany()))
    return { records, response: { throttleTimeMs: state.mutations.throttleTimeMs, topics } }
  }
  let left = MAX_PARTITIONS_PER_REQUEST
  const take = partitionAllowance(state)
  const takeSize = metadataAllowance(state)
  const inlets = new Set(wanted.filter(isDelayed).map(({ name }) => collisionKey(inletName(name))))
  for (const topic of request.topics) {
    if (duplicates.has(topic.name)) continue
    const nameError = inlets.has(collisionKey(topic.name)) ? NAME_OF_INLET : checkNewName(state.image, topic.name)
    const outcome = nameError ?? createTopic(state, topic, left, isRestored)
    if ('errorCode' in outcome) {
      results.push(refusal(topic.name, outcome))
      continue
    }
    const configs = isInternalTopic(topic.name) ? [] : topic.configs.map(({ name, value }) => [name, value] as const)
    const overLimit = take(topic.name, outcome.records) ?? takeSize(configEntries(topic.name, configs))
    if (overLimit !== null) {
      results.push(refusal(topic.name, overLimit))
      continue
    }
    left -= outcome.partitionCount
    if (!request.validateOnly) records.push(...outcome.records)
    results.push(outcome.result)
  }
  records.push(...distantProducerIds(state, records))
  return { records, response: { throttleTimeMs: state.mutations.throttleTimeMs, topics: results } }
}

const NAME_OF_INLET = apiError(ErrorCode.INVALID_REQUEST, 'Another topic of the request needs this name for its inlet.')

function isDelayed({ configs }: CreatableTopic): boolean {
  return configs.some(({ name, value }) => name === DELAY_ENABLE && enablesDelay(value))
}

function partitionCountOf({ config }: ControllerState, { assignments, numPartitions }: CreatableTopic): number {
  if (assignments.length > 0) return assignments.length
  return numPartitions === DEFAULT ? config.get('num.partitions') : Math.max(0, numPartitions)
}

/**
 * Names too long for a topic are skipped. V8 hashes strings of more than 16 Ki characters by their length alone, so
 * 2,900 such names in one request would take half a minute of pairwise comparisons.
 */
function duplicatesOf(names: readonly string[]): ReadonlySet<string> {
  const seen = new Set<string>()
  return new Set(names.filter((name) => name.length <= MAX_TOPIC_NAME_LENGTH && seen.size === seen.add(name).size))
}

export function refusal(name: string, { errorCode, errorMessage }: ApiError): CreateResult {
  return { name, topicId: ZERO_UUID, errorCode, errorMessage, numPartitions: -1, replicationFactor: -1, configs: [] }
}

function checkNewName(image: MetadataImage, name: string): ApiError | null {
  if (RESERVED_NAMES.has(name))
    return apiError(ErrorCode.INVALID_REQUEST, `Creation of internal topic ${name} is prohibited.`)
  const invalid = topicNameError(name)
  if (invalid !== null) return apiError(ErrorCode.INVALID_TOPIC_EXCEPTION, invalid)
  if (image.topics.byName(name) !== undefined) {
    return apiError(ErrorCode.TOPIC_ALREADY_EXISTS, `Topic '${name}' already exists.`)
  }
  const other = image.topics.collidingName(name)
  if (other === undefined) return null
  return apiError(ErrorCode.INVALID_TOPIC_EXCEPTION, `Topic '${name}' collides with existing topic: ${other}`)
}

interface NewTopic {
  readonly records: readonly MetadataRecord[]
  readonly partitionCount: number
  readonly result: CreateResult
}

function createTopic(
  state: ControllerState,
  topic: CreatableTopic,
  partitionsLeft: number,
  isRestored: boolean,
): NewTopic | ApiError {
  const nulls = topic.configs.filter(({ value }) => value === null).map(({ name }) => name)
  if (nulls.length > 0) return nullConfigs(nulls)
  const configs = new Map(topic.configs.map((config) => [config.name, config.value]))
  const link = takeLink(state, configs)
  if (link !== null && 'errorCode' in link) return link
  // A restored topic gets its records back even where its schemas cannot be validated.
  const configFault =
    topicConfigError(state, topic.name, configs) ?? (isRestored ? null : schemaConfigError(state, topic.name, configs))
  if (configFault !== null) return configFault
  const replicas =
    topic.assignments.length > 0 ? givenReplicas(state, topic) : placedReplicas(state, topic, partitionsLeft)
  if ('errorCode' in replicas) return replicas
  const partitionCount = replicas.length * (isDelayed(topic) ? 2 : 1)
  if (partitionCount > partitionsLeft) return tooMany()
  if (!state.mutations.admit(replicas.length)) return QUOTA_EXCEEDED
  const make = recordMaker(state.image)
  const topicId = state.newUuid()
  const records = [make('TopicRecord', { name: topic.name, topicId })]
  const { minIsr, annotations } = defaultsOf(state, topic, replicas[0]!.length)
  if (minIsr !== null) configs.set(MIN_ISR, String(minIsr))
  const notes = annotations === null ? [] : [[CONTROLLER_ANNOTATIONS, annotations] as const]
  for (const [name, value] of [...configs, ...notes, ...Object.entries(link === null ? {} : linkConfigs(link))]) {
    records.push(make('ConfigRecord', { resourceType: RESOURCE.topic, resourceName: topic.name, name, value }))
  }
  const owner = partitionOwner(state, topic.name, topicId, configs)
  for (const [index, nodes] of replicas.entries()) {
    records.push(newPartition(state, owner, index, nodes, link?.firstEpoch))
  }
  const derived = derivedOnCreate(state, { name: topic.name, id: topicId, configs, replicas })
  if ('errorCode' in derived) return derived
  records.push(...derived)
  const own = new Map([...configs, ...notes].filter((entry): entry is [string, string] => entry[1] !== null))
  const result = {
    ...NO_ERROR,
    name: topic.name,
    topicId,
    numPartitions: replicas.length,
    replicationFactor: replicas[0]!.length,
    // Requested values are returned as the client spelt them.
    configs: describeTopicValues(state.config, own).map((one) => ({ ...one, value: own.get(one.name) ?? one.value })),
  }
  return { records, partitionCount, result }
}

/** The annotations let the controller change these defaults when the cluster or the topic grows. */
function defaultsOf(state: ControllerState, topic: CreatableTopic, factor: number) {
  const { config } = state
  const minIsr = topic.configs.some(({ name }) => name === MIN_ISR) ? null : ownDefaultMinIsr(state, factor)
  const isDefault = topic.replicationFactor === DEFAULT && topic.assignments.length === 0
  // A single node's topics stay free of configs that Kafka does not know.
  const mayGrow = factor < SAFE.replicas && (factor > 1 || config.role.isOnEtcd) && !config.isGiven(DEFAULT_FACTOR)
  const annotations = annotationsText({
    hasDefaultReplicas: (isDefault && mayGrow) || undefined,
    hasDefaultMinIsr: minIsr !== null || undefined,
  })
  return { minIsr, annotations }
}

function tooMany(): ApiError {
  return apiError(ErrorCode.POLICY_VIOLATION, 'Excessively large number of partitions per request.')
}

function placedReplicas(state: ControllerState, topic: CreatableTopic, partitionsLeft: number): number[][] | ApiError {
  const { numPartitions, replicationFactor } = topic
  if (replicationFactor < DEFAULT || replicationFactor === 0) {
    const message = 'Replication factor must be larger than 0, or -1 to use the default value.'
    return apiError(ErrorCode.INVALID_REPLICATION_FACTOR, message)
  }
  if (numPartitions < DEFAULT || numPartitions === 0) {
    return apiError(ErrorCode.INVALID_PARTITIONS, 'Number of partitions was set to an invalid non-positive value.')
  }
  const count = numPartitions === DEFAULT ? state.config.get('num.partitions') : numPartitions
  if (count > partitionsLeft) return tooMany()
  const factor = replicationFactor === DEFAULT ? defaultFactor(state.config, state.image) : replicationFactor
  return placeReplicas(state.image, count, factor, state.random(Math.max(1, state.image.brokers.size)), topic.name)
}

function givenReplicas(state: ControllerState, topic: CreatableTopic): readonly (readonly number[])[] | ApiError {
  if (topic.replicationFactor !== DEFAULT) {
    const message = 'A manual partition assignment was specified, but replication factor was not set to -1.'
    return apiError(ErrorCode.INVALID_REQUEST, message)
  }
  if (topic.numPartitions !== DEFAULT) {
    const message = 'A manual partition assignment was specified, but numPartitions was not set to -1.'
    return apiError(ErrorCode.INVALID_REQUEST, message)
  }
  const replicas: (readonly number[])[] = []
  for (const { partitionIndex, brokerIds } of topic.assignments) {
    if (replicas[partitionIndex] !== undefined) {
      const message = `Found multiple manual partition assignments for partition ${partitionIndex}`
      return apiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
    }
    if (partitionIndex < 0 || partitionIndex >= topic.assignments.length) {
      const message = 'partitions should be a consecutive 0-based integer sequence'
      return apiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
    }
    const invalid = assignmentError(state.image, brokerIds, replicas.find(() => true)?.length)
    if (invalid !== null) return invalid
    if (!brokerIds.some((id) => isActive(state.image.brokers.get(id)))) {
      return allFenced(partitionIndex)
    }
    replicas[partitionIndex] = brokerIds
  }
  return replicas
}

function allFenced(partitionIndex: number): ApiError {
  const which = `All brokers specified in the manual partition assignment for partition ${partitionIndex}`
  return apiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `${which} are fenced or in controlled shutdown.`)
}

/**
 * `replicationFactor` is that of the topic's earlier partitions; undefined for the first partition. `present` are the
 * partition's replicas, which may stay on a broker that takes no new ones.
 */
export function assignmentError(
  image: MetadataImage,
  brokerIds: readonly number[],
  replicationFactor: number | undefined,
  present: readonly number[] = [],
): ApiError | null {
  const invalid = (what: string) =>
    apiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, `The manual partition assignment includes ${what}`)
  if (brokerIds.length === 0) return invalid('an empty replica list.')
  const sorted = [...brokerIds].sort((left, right) => left - right)
  for (const [index, id] of sorted.entries()) {
    const broker = image.brokers.get(id)
    if (broker === undefined) return invalid(`broker ${id}, but no such broker is registered.`)
    const refusal = present.includes(id) ? null : whyNoReplicas(broker)
    if (refusal !== null) return invalid(`broker ${id}, but ${refusal}.`)
    if (sorted[index - 1] === id) return invalid(`the broker ${id} more than once.`)
  }
  const second = secondOnNode(brokerIds)
  if (second !== undefined) return invalid(`two cores of node ${nodeOf(second)}, but each replica needs its own node.`)
  if (replicationFactor !== undefined && replicationFactor !== brokerIds.length) {
    const others = `not consistent with previous partitions, which have ${replicationFactor} replica(s).`
    return invalid(`a partition with ${brokerIds.length} replica(s), but this is ${others}`)
  }
  return null
}

export function createPartitions(
  state: ControllerState,
  request: RequestOf<'CreatePartitions'>,
): Decision<ResponseInputOf<'CreatePartitions'>> {
  const records: MetadataRecord[] = []
  const duplicates = duplicatesOf(request.topics.map((topic) => topic.name))
  const results = [...duplicates].map((name) => ({
    name,
    ...apiError(ErrorCode.INVALID_REQUEST, 'Duplicate topic name.'),
  }))
  const responses: ResponseInputOf<'CreatePartitions'>['results'][number][] = [...results]
  let left = MAX_PARTITIONS_PER_REQUEST
  const take = partitionAllowance(state)
  for (const topic of request.topics) {
    if (duplicates.has(topic.name)) continue
    const added = addPartitions(state, topic, left)
    if ('errorCode' in added) {
      responses.push({ name: topic.name, ...added })
      continue
    }
    const overLimit = take(topic.name, added)
    if (overLimit !== null) {
      responses.push({ name: topic.name, ...overLimit })
      continue
    }
    left -= added.length
    if (!request.validateOnly) records.push(...added)
    responses.push({ name: topic.name, ...NO_ERROR })
  }
  return { records, response: { throttleTimeMs: state.mutations.throttleTimeMs, results: responses } }
}

function addPartitions(
  state: ControllerState,
  topic: CreatePartitionsTopic,
  left: number,
): MetadataRecord[] | ApiError {
  const { image } = state
  const existing = image.topics.byName(topic.name)
  if (existing === undefined) {
    return { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, errorMessage: null }
  }
  // A coordinator finds a key's state by the number of partitions. Kafka lets that change, and loses the state.
  if (isKafkaInternalTopic(topic.name)) {
    const reason = 'because most groups and transactions would lose their state'
    return apiError(ErrorCode.INVALID_REQUEST, `The topic ${topic.name} cannot gain partitions, ${reason}.`)
  }
  const ofDerived = derivedTopicError(image, topic.name, 'grow') ?? mirrorGrowthError(state, topic.name)
  if (ofDerived !== null) return ofDerived
  const inletId = inletIdOf(image, topic.name)
  const firstEpoch = linkIn(image.configs.of(RESOURCE.topic, topic.name))?.firstEpoch
  const before = existing.partitions.length
  if (topic.count === before) return apiError(ErrorCode.INVALID_PARTITIONS, `Topic already has ${before} partition(s).`)
  if (topic.count < before) {
    const now = `The topic ${topic.name} currently has ${before} partition(s)`
    return apiError(ErrorCode.INVALID_PARTITIONS, `${now}; ${topic.count} would not be an increase.`)
  }
  const count = topic.count - before
  if (count * (inletId === undefined ? 1 : 2) > left) return tooMany()
  if (topic.assignments !== null && topic.assignments.length !== count) {
    const given = `only ${topic.assignments.length} assignment(s) were specified.`
    const message = `Attempted to add ${count} additional partition(s), but ${given}`
    return apiError(ErrorCode.INVALID_REPLICA_ASSIGNMENT, message)
  }
  const [first] = existing.partitions
  const factor = first!.replicas.length - first!.removingReplicas.length
  const replicas =
    topic.assignments === null
      ? placeReplicas(image, count, factor, state.random(Math.max(1, image.brokers.size)))
      : topic.assignments.map((assignment) => assignment.brokerIds)
  if ('errorCode' in replicas) return replicas
  // These partitions may have existed before a restore. Their manifests and share states would fence a lower epoch.
  const restoredEpoch = topicAnnotations(image.configs, existing.name).isRestored ? first!.leaderEpoch : 0
  const owner = partitionOwner(state, existing.name, existing.id)
  const records: MetadataRecord[] = []
  for (const [index, nodes] of replicas.entries()) {
    const invalid = topic.assignments === null ? null : assignmentError(image, nodes, factor)
    if (invalid !== null) return invalid
    if (!nodes.some((id) => isActive(image.brokers.get(id)))) {
      return allFenced(before + index)
    }
    records.push(newPartition(state, owner, before + index, nodes, Math.max(firstEpoch ?? 0, restoredEpoch)))
    if (inletId !== undefined) {
      records.push(newPartition(state, { ...owner, topicId: inletId }, before + index, nodes, restoredEpoch))
    }
  }
  if (!state.mutations.admit(records.length)) return QUOTA_EXCEEDED
  return records
}

type Requested = Pick<RequestOf<'DeleteTopics'>['topics'][number], 'name' | 'topicId'>

/** A request may name a million topics, so only the response entry is kept for each. */
export function deleteTopics(
  state: ControllerState,
  request: RequestOf<'DeleteTopics'>,
): Decision<ResponseInputOf<'DeleteTopics'>> {
  const make = recordMaker(state.image)
  const records: MetadataRecord[] = []
  const responses: ResponseInputOf<'DeleteTopics'>['responses'][number][] = []
  if (!state.config.get('delete.topic.enable')) {
    const disabled = apiError(ErrorCode.TOPIC_DELETION_DISABLED, 'Topic deletion is disabled.')
    const refused = Array.from(requestedTopics(request), ({ name, topicId }) => ({ name, topicId, ...disabled }))
    return { records, response: { throttleTimeMs: 0, responses: refused } }
  }
  const removedIds = new Set<string>()
  const twice = duplicateRequests(state, request)
  twice.report((name, topicId, error) => responses.push({ name, topicId, ...error }))
  for (const requested of requestedTopics(request)) {
    if (twice.has(requested)) continue
    const { name, topicId } = requested
    const topic = topicToDelete(state, requested)
    if ('errorCode' in topic) {
      responses.push({ name, topicId, errorCode: topic.errorCode, errorMessage: topic.errorMessage })
    } else if (!state.mutations.admit(topic.partitions.length)) {
      responses.push({ name, topicId, ...QUOTA_EXCEEDED })
    } else {
      removedIds.add(topic.id).add(inletIdOf(state.image, topic.name) ?? topic.id)
      responses.push({ name: topic.name, topicId: topic.id, ...NO_ERROR })
    }
  }
  for (const topicId of removedIds) records.push(make('RemoveTopicRecord', { topicId }))
  return { records, response: { throttleTimeMs: state.mutations.throttleTimeMs, responses } }
}

/** Versions up to 5 use `topicNames` and later ones `topics`; the other array is empty. */
function* requestedTopics({ topics, topicNames }: RequestOf<'DeleteTopics'>): Generator<Requested> {
  yield* topics
  for (const name of topicNames) yield { name, topicId: ZERO_UUID }
}

const BY_BOTH = apiError(ErrorCode.INVALID_REQUEST, 'You may not specify both topic name and topic id.')
const BY_NONE = apiError(ErrorCode.INVALID_REQUEST, 'Neither topic name nor id were specified.')

const isByName = ({ name, topicId }: Requested): boolean => name !== null && topicId === ZERO_UUID
const isById = ({ name, topicId }: Requested): boolean => name === null && topicId !== ZERO_UUID

/** A topic that is requested twice, by name or by id, is not deleted and gets one error. */
function duplicateRequests({ image }: ControllerState, { topics, topicNames }: RequestOf<'DeleteTopics'>) {
  const named = topics.flatMap((one) => (isByName(one) ? (one.name ?? []) : []))
  const ids = topics.flatMap((one) => (isById(one) ? one.topicId : []))
  const names = duplicatesOf(topicNames.length > 0 ? topicNames : named)
  const givenIds = new Set(ids)
  const idsTwice = duplicatesOf(ids)
  /** Topics requested both by name and by id: the name for each id. */
  const both = new Map<string, string>()
  for (const name of givenIds.size > 0 ? named : []) {
    const id = image.topics.byName(name)?.id
    if (id !== undefined && givenIds.has(id) && !names.has(name)) both.set(id, name)
  }
  const namesOfBoth = new Set(both.values())
  return {
    has: (requested: Requested): boolean => {
      if (isByName(requested)) return names.has(requested.name ?? '') || namesOfBoth.has(requested.name ?? '')
      return isById(requested) && (idsTwice.has(requested.topicId) || both.has(requested.topicId))
    },
    report: (report: (name: string | null, topicId: string, error: ApiError) => void): void => {
      const invalid = (message: string) => apiError(ErrorCode.INVALID_REQUEST, message)
      for (const name of names) report(name, ZERO_UUID, invalid('Duplicate topic name.'))
      for (const id of idsTwice) report(null, id, invalid('Duplicate topic id.'))
      for (const [id, name] of both) {
        report(name, id, invalid('The provided topic name maps to an ID that was already supplied.'))
      }
    },
  }
}

function topicToDelete(state: ControllerState, { name, topicId }: Requested): TopicImage | ApiError {
  if (name === null ? topicId === ZERO_UUID : topicId !== ZERO_UUID) return name === null ? BY_NONE : BY_BOTH
  const { topics } = state.image
  const topic = name === null ? topics.byId(topicId) : topics.byName(name)
  if (topic === undefined && name === null) {
    return apiError(ErrorCode.UNKNOWN_TOPIC_ID, 'This server does not host this topic ID.')
  }
  if (topic === undefined) {
    return apiError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 'This server does not host this topic-partition.')
  }
  return derivedTopicError(state.image, topic.name, 'delete') ?? topic
}
