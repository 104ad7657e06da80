// Deciders for the requests in which a user makes a choice that the controller must not undo later. Each adds
// annotations to the records of the plain decider. They do so while balancing is off too, because it can be switched on
// at any time.

import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { isReservedTopic } from '../../../protocol/internal-topics.ts'
import { annotationsIn, topicAnnotations } from '../../metadata/controller-annotations.ts'
import type { ControllerApi } from '../../metadata/controller-channel.ts'
import { type MetadataImage, RESOURCE } from '../../metadata/image.ts'
import { unregisterBroker } from '../brokers/brokers.ts'
import { ALTER, alterConfigs, incrementalAlterConfigs } from '../configs.ts'
import type { ControllerState, Decision } from '../decision.ts'
import { MIN_ISR } from '../log/bootstrap.ts'
import { type ClusterState, partitionsOf } from '../partitions/partition-change.ts'
import { alterReassignments } from '../partitions/reassignments.ts'
import { createTopics } from '../topics/topics.ts'
import { AnnotationsEdit } from './annotations-edit.ts'
import { finalReplicas } from './assignments.ts'
import { wantedReplication } from './growth.ts'

type Decider<Name extends ControllerApi> = (
  state: ControllerState,
  request: RequestOf<Name>,
) => Decision<ResponseInputOf<Name>>

function withAnnotations<Response>(decision: Decision<Response>, annotations: AnnotationsEdit): Decision<Response> {
  return { ...decision, records: [...decision.records, ...annotations.records()] }
}

export function reassignForUser(
  state: ClusterState,
  request: RequestOf<'AlterPartitionReassignments'>,
): Decision<ResponseInputOf<'AlterPartitionReassignments'>> {
  const { image } = state
  const decision = alterReassignments(state, request)
  const annotations = new AnnotationsEdit(image)
  /** The new replicas, by `topic-partition`. */
  const targets = new Map<string, readonly number[]>()
  const losers = new Set<number>()
  for (const [topicPlace, { name, partitions }] of request.topics.entries()) {
    const vacated: number[] = []
    for (const [place, { partitionIndex: index, replicas }] of partitions.entries()) {
      const partition = image.topics.partition(name, index)
      const errorCode = decision.response.responses[topicPlace]?.partitions[place]?.errorCode
      if (partition === undefined || errorCode !== ErrorCode.NONE) continue
      // The balancer learns from its remaining annotation that a user has cancelled its move.
      if (replicas === null && topicAnnotations(image.configs, name).moves?.[index] !== undefined) continue
      const from = partition.replicas.filter((id) => !partition.addingReplicas.includes(id))
      const to = replicas ?? from
      annotations.setMove(name, index, null)
      targets.set(`${name}-${index}`, to)
      for (const id of to.filter((one) => !finalReplicas(partition).includes(one))) {
        annotations.setVacated(name, id, false)
        annotations.set(RESOURCE.broker, String(id), { isDrained: undefined })
      }
      if (replicas === null) continue
      for (const id of partition.replicas) if (!to.includes(id)) losers.add(id)
      vacated.push(...finalReplicas(partition).filter((id, rank) => (rank === 0 ? to[0] !== id : !to.includes(id))))
      if (to.length < from.length && wantedReplication(state, name) !== null) {
        annotations.set(RESOURCE.topic, name, { hasChosenReplicas: true })
      }
    }
    for (const id of vacated) annotations.setVacated(name, id, true)
  }
  for (const id of emptied(image, losers, targets)) annotations.set(RESOURCE.broker, String(id), { isDrained: true })
  return withAnnotations(decision, annotations)
}

/** Those of the brokers that keep no replica. One that the controller is just giving them does not count. */
function emptied(image: MetadataImage, brokerIds: ReadonlySet<number>, targets: Map<string, readonly number[]>) {
  const empty = new Set([...brokerIds].filter((id) => image.brokers.has(id)))
  for (const { topic, index, partition } of partitionsOf(image)) {
    if (empty.size === 0) break
    const isAutomatic = topicAnnotations(image.configs, topic.name).moves?.[index] !== undefined
    const kept = finalReplicas(partition).filter((id) => !(isAutomatic && partition.addingReplicas.includes(id)))
    for (const id of targets.get(`${topic.name}-${index}`) ?? kept) empty.delete(id)
  }
  return empty
}

/** A node that takes the id later is a new node. */
export const unregisterForUser: Decider<'UnregisterBroker'> = (state, request) => {
  const decision = unregisterBroker(state, request)
  if (decision.response.errorCode !== ErrorCode.NONE) return decision
  const { brokerId } = request
  const annotations = new AnnotationsEdit(state.image)
  annotations.set(RESOURCE.broker, String(brokerId), {
    isDrained: undefined,
    formerDirs: undefined,
    rivalDirs: undefined,
  })
  for (const [{ type, name }, values] of state.image.configs) {
    if (type === RESOURCE.topic && annotationsIn(values).vacated !== undefined)
      annotations.setVacated(name, brokerId, false)
  }
  return withAnnotations(decision, annotations)
}

/**
 * A broker names the replicas only of a reserved topic, so whoever places another of the service's topics is a user.
 */
export const createTopicsForUser: Decider<'CreateTopics'> = (state, request) => {
  const decision = createTopics(state, request)
  const annotations = new AnnotationsEdit(state.image)
  const created = new Set(decision.records.flatMap((one) => (one.type === 'TopicRecord' ? one.value.name : [])))
  for (const { name, assignments, configs } of request.topics) {
    if (assignments.length === 0 || !created.has(name) || isReservedTopic(name)) continue
    if (wantedReplication(state, name) === null) continue
    const hasChosenMinIsr = configs.some((config) => config.name === MIN_ISR) || undefined
    annotations.set(RESOURCE.topic, name, { hasChosenReplicas: true, hasChosenMinIsr })
  }
  return withAnnotations(decision, annotations)
}

export const alterConfigsForUser: Decider<'AlterConfigs'> = (state, request) => {
  const resources = request.resources.map((resource) => {
    const value = resource.configs.some(({ name }) => name === MIN_ISR) ? undefined : defaultMinIsrOf(state, resource)
    return value === undefined ? resource : { ...resource, configs: [...resource.configs, { name: MIN_ISR, value }] }
  })
  return withMinIsrChoices(state, request, alterConfigs(state, { ...request, resources }), { replacesAll: true })
}

export const incrementalAlterConfigsForUser: Decider<'IncrementalAlterConfigs'> = (state, given) => {
  const resources = given.resources.map((resource) => {
    if (defaultMinIsrOf(state, resource) === undefined) return resource
    const configs = resource.configs.filter((one) => one.name !== MIN_ISR || one.configOperation !== ALTER.delete)
    return { ...resource, configs }
  })
  const request = { ...given, resources }
  return withMinIsrChoices(state, request, incrementalAlterConfigs(state, request), { replacesAll: false })
}

/** The value that the controller has set in the place of a default. Whoever deletes it asks for that same default. */
function defaultMinIsrOf(
  { image }: ClusterState,
  { resourceType, resourceName }: { readonly resourceType: number; readonly resourceName: string },
): string | undefined {
  const own = image.configs.of(resourceType, resourceName)
  return annotationsIn(own).hasDefaultMinIsr ? own.get(MIN_ISR) : undefined
}

/** Setting the value that is there already writes no config record, and is a choice too. */
function withMinIsrChoices<Response extends ResponseInputOf<'AlterConfigs'>>(
  state: ControllerState,
  { resources, validateOnly }: RequestOf<'AlterConfigs'>,
  decision: Decision<Response>,
  { replacesAll }: { readonly replacesAll: boolean },
): Decision<Response> {
  const annotations = new AnnotationsEdit(state.image)
  for (const [place, { resourceType, resourceName, configs }] of resources.entries()) {
    if (validateOnly || decision.response.responses[place]?.errorCode !== ErrorCode.NONE) continue
    const named = configs.find(({ name }) => name === MIN_ISR)
    const { hasDefaultMinIsr } = annotations.of(resourceType, resourceName)
    if (hasDefaultMinIsr && named !== undefined)
      annotations.set(resourceType, resourceName, { hasDefaultMinIsr: undefined })
    const isDropped =
      replacesAll && !hasDefaultMinIsr && state.image.configs.of(resourceType, resourceName).has(MIN_ISR)
    if (named === undefined ? !isDropped : Number(named.value) > 1) continue
    if (isRaisable(state, resourceType, resourceName))
      annotations.set(resourceType, resourceName, { hasChosenMinIsr: true })
  }
  return withAnnotations(decision, annotations)
}

function isRaisable(state: ClusterState, type: number, name: string): boolean {
  if (type !== RESOURCE.topic) return type === RESOURCE.broker && name === ''
  const wanted = wantedReplication(state, name)
  // For an instance's topic with one replica, the API itself writes a 1 that stands for sync_replication.
  return wanted !== null && !(wanted.isAllOrNothing && state.image.topics.partition(name, 0)?.replicas.length === 1)
}
