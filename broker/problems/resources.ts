// The resources that one problem breaks and another needs, from which causes.ts finds the cause of each symptom. A
// resource is a string that is only compared. Each function here gives those of one problem.

import { nodeOf } from '../../protocol/broker-ids.ts'
import type { MetadataImage, TopicImage } from '../metadata/image.ts'
import type { Problem, Resources } from './condition.ts'

/** The services that all nodes use. Their names are shown, and are sent to other nodes (contacts.ts). */
export const SERVICES = {
  voters: 'the voters',
  controller: 'the controller',
  bucket: 'the bucket',
} as const
export const voterService = (id: number | string): string => `voter ${id}`

const on = (resource: string, brokerIds: readonly number[]) => brokerIds.map((id) => `${resource} ${nodeOf(id)}`)

/** The resource on the node that is the problem's subject, or else on the nodes that have found the problem. */
const own =
  (resource: string): Resources =>
  ({ subject, observers }) =>
    on(resource, subject.type === 'node' ? [Number(subject.id)] : observers)

/** The node's work as a leader and a follower. */
export const itsBroker = own('broker')
/** Whatever else runs beside the broker. */
export const itsMachine = own('machine')
export const itsDisks = own('disks')
/** Single files can fail on a disk that works. */
export const itsLogFiles = own('log files')
export const itsDiskSpeed = own('disk speed')
export const itsNetwork = own('network')
/** The heartbeats that keep the node from being fenced. */
export const itsSession = own('session')

/** For a problem whose part is a log directory. */
export const itsDirectory: Resources = (problem, topology) => own(`directory ${problem.part}`)(problem, topology)

/** A service is a resource of each node that uses it, because it may work for some nodes only. */
export const itsController = own(SERVICES.controller)
export const itsBucket = own(SERVICES.bucket)
export const itsEtcd = own(SERVICES.voters)

/** For a problem whose part is a service. */
export const itsService: Resources = (problem, topology) => own(problem.part)(problem, topology)

export const observersNetwork: Resources = ({ observers }) => on('network', observers)
export const controllersMachine: Resources = (_, { controllerId }) => on('machine', [controllerId])
export const anyMachine: Resources = (_, { image }) => on('machine', idsOf(image))
export const anyBucket: Resources = (_, { image }) => on(SERVICES.bucket, idsOf(image))
/** A complete restore point, which takes every partition and a sound bucket. */
export const theBackup: Resources = () => ['backup']

/** The brokers that the problem's texts name, as in "fetching from broker 2" or "waiting for brokers 2, 3". */
export const namedBrokers: Resources = ({ part, detail }) => {
  const lists = `${part}; ${detail}`.match(/(?<=\bbrokers? )\d+(, \d+)*/g) ?? []
  return on(
    'broker',
    lists.flatMap((list) => list.split(', ').map(Number)),
  )
}

/** For a problem whose subject is a voter. */
export const votersMachine: Resources = ({ subject }) => on('machine', [Number(subject.id)])
/** A voter that cannot reach the voters' leader serves no node, also not those that reach it. */
export const votersNetwork: Resources = ({ subject }) => on('network', [Number(subject.id)])
export const votersDisks: Resources = ({ subject }) =>
  ['disks', 'disk speed'].flatMap((resource) => on(resource, [Number(subject.id)]))

const idsOf = (image: MetadataImage) => Array.from(image.brokers.values(), ({ id }) => id)
const topicOf = ({ subject, topic }: Problem) => (subject.type === 'topic' ? subject.id : topic)

export const readsOf =
  (topic: string): Resources =>
  () => [`reads of ${topic}`]
export const writesTo =
  (topic: string): Resources =>
  () => [`writes to ${topic}`]

/** Of the topic that is the problem's subject, or in which a group or a mirror has it. */
export const itsReads: Resources = (problem, topology) => readsOf(topicOf(problem))(problem, topology)
export const itsWrites: Resources = (problem, topology) => writesTo(topicOf(problem))(problem, topology)
/** The copying by which the topic's replicas get back in sync. */
export const itsCatchUp: Resources = (problem) => [`catch-up of ${topicOf(problem)}`]

/** For a problem whose subject is a group. */
export const itsMembers: Resources = ({ subject }) => [`members of ${subject.id}`]

/** For a problem of a group in a topic. A consumer cannot begin to read before it has got the group's offsets. */
export const itsOffsets: Resources = ({ subject, topic }) => [`offsets in ${topic} of ${subject.id}`]

/** The brokers that the partitions of the problem's topic wait for. */
export const itsAbsentReplicas: Resources = (problem, { image }) => {
  const topic = image.topics.byName(topicOf(problem))
  return topic === undefined ? [] : on('broker', absentReplicasOf(topic))
}

/** The leaders that are alone in an ISR of the problem's topic. The followers may be behind through their fault. */
export const itsLeadersAloneInIsr: Resources = (problem, { image }) => {
  const partitions = image.topics.byName(topicOf(problem))?.partitions ?? []
  const leaders = partitions.flatMap(({ leader, replicas, isr }) =>
    isr.length === 1 && replicas.length > 1 ? leader : [],
  )
  return on('broker', [...new Set(leaders)])
}

/** The replicas that are out of sync, and all replicas of a partition without a leader. */
export function absentReplicasOf({ partitions }: TopicImage): number[] {
  const ids = new Set<number>()
  for (const { leader, replicas, isr } of partitions) {
    for (const id of replicas) if (leader < 0 || !isr.includes(id)) ids.add(id)
  }
  return [...ids].sort((a, b) => a - b)
}
