// What the routes inside an instance share: parameters, paging and the look-up of a topic.

import { type Static, Type } from 'typebox'
import { findTopics, type TopicDescription } from '../../../../../client/admin/topics.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { ApiFailure, badRequest } from '../../../../http/failure.ts'
import { failsWith, matching } from '../../../../http/route.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { InstanceId, type InstanceParams } from '../schemas.ts'

const MAX_PAGE_SIZE = 1000

/** Any name that Kafka allows, since topics can also be created over its protocol. */
export const TopicName = Type.String({
  ...matching('^[A-Za-z0-9._-]{1,249}$', 'must be 1 to 249 letters, digits, dots, _ and -'),
  ...failsWith(INSTANCE_ERROR.topicName),
})
export const TopicParams = Type.Object({ instance_id: InstanceId, topic: TopicName })

export const GroupId = Type.String({ minLength: 1, maxLength: 249, ...failsWith(INSTANCE_ERROR.parameter) })
export const GroupParams = Type.Object({ instance_id: InstanceId, group: GroupId })

export const ShortDescription = Type.Optional(Type.String({ maxLength: 200, ...failsWith(INSTANCE_ERROR.description) }))

export function integer(minimum: number, maximum: number, code: number = INSTANCE_ERROR.parameter) {
  return Type.Integer({ minimum, maximum, ...failsWith(code) })
}

export const PartitionIndex = integer(0, 2 ** 31 - 1, INSTANCE_ERROR.partitions)
export const BrokerIds = Type.Array(integer(0, 2 ** 31 - 1), { maxItems: 100, uniqueItems: true })
export const Timestamp = integer(0, Number.MAX_SAFE_INTEGER, INSTANCE_ERROR.timestamp)

/** Without a limit the page has all items, because some clients look for a topic without ever paging. */
export const Paging = Type.Object({
  offset: Type.Optional(integer(0, Number.MAX_SAFE_INTEGER)),
  limit: Type.Optional(integer(1, MAX_PAGE_SIZE)),
})

export const invalidParameter = (message: string): ApiFailure => badRequest(INSTANCE_ERROR.parameter, message)

/** `what` is a kind and a name, such as `topic orders`. */
export const notFound = (what: string): ApiFailure =>
  new ApiFailure(404, INSTANCE_ERROR.unknownResource, `The ${what} does not exist in this instance.`)

export function checkDistinct(names: readonly (string | number)[], what: string): void {
  const repeated = names.find((name, index) => names.indexOf(name) !== index)
  if (repeated !== undefined) throw invalidParameter(`The ${what} ${repeated} is named more than once.`)
}

/** In the order of `names`. Internal topics count as missing. Rejects with a 404. */
export async function requireTopics(client: KafkaClient, names: readonly string[]): Promise<TopicDescription[]> {
  const found = new Map((await findTopics(client, names)).map((topic) => [topic.name, topic]))
  return names.map((name) => {
    const topic = found.get(name)
    if (topic === undefined || topic.isInternal) throw notFound(`topic ${name}`)
    return topic
  })
}

export async function requireTopic(client: KafkaClient, name: string): Promise<TopicDescription> {
  return (await requireTopics(client, [name]))[0]!
}

export function requirePartition({ name, partitions }: TopicDescription, index: number) {
  const partition = partitions[index]
  if (partition !== undefined) return partition
  throw badRequest(INSTANCE_ERROR.partitions, `The topic ${name} has the partitions 0 to ${partitions.length - 1}.`)
}

/** The instance, and the things in it that a call changes. */
export function audited({ instance_id }: Static<typeof InstanceParams>, type: string, names: readonly string[]) {
  return [{ type: 'kafka', id: instance_id }, ...names.map((name) => ({ type, name }))]
}
