// Stores the few records of one REST call as one batch, all or none. It takes no producer id, of which brokers would
// have to remember one for each call, and so it never repeats a request.

import type { TopicDescription } from '../../client/admin/topics.ts'
import { type ClientError, responseError } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { encodeBatch } from '../../client/records/encode.ts'
import type { OutgoingRecord } from '../../client/records/record.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { encodeHeaders } from '../../protocol/records/headers.ts'
import { CommonError, throttled, unavailable } from '../errors.ts'
import { InstanceError } from './errors.ts'

const REPLICATION_TIMEOUT_MS = 25_000
const NO_LIMITS = { maxSize: Number.POSITIVE_INFINITY, maxCount: Number.POSITIVE_INFINITY }

/** One that has a leader, if there is any. */
export function anyPartition({ host }: KafkaClient, { partitions }: TopicDescription): number {
  const online = partitions.filter(({ leader }) => leader !== null)
  return online.length === 0 ? 0 : online[host.random.below(online.length)]!.partition
}

/** Resolves to the offset of the first record, once all in-sync replicas have the batch. */
export async function append(
  client: KafkaClient,
  { name, id, partitions }: TopicDescription,
  index: number,
  records: readonly OutgoingRecord[],
): Promise<bigint> {
  const leader = partitions[index]?.leader ?? null
  if (leader === null) throw unavailable(`The partition ${index} of the topic ${name} has no leader; try again.`)
  const timestamp = BigInt(client.host.clock.now())
  const encodable = records.map(({ key = null, value, headers = [] }) => {
    return { key, value, timestamp, encodedHeaders: encodeHeaders(headers) }
  })
  const partitionData = [{ index, records: encodeBatch(encodable, NO_LIMITS, {}).bytes }]
  const request = { acks: -1, timeoutMs: REPLICATION_TIMEOUT_MS, topicData: [{ name, topicId: id, partitionData }] }
  const response = await client.toBroker(leader, 'Produce', request)
  const result = response.responses[0]?.partitionResponses[0]
  if (result?.errorCode === ErrorCode.NONE) return result.baseOffset
  throw failureOf(responseError(result ?? { errorCode: ErrorCode.UNKNOWN_SERVER_ERROR }, `topic ${name}`))
}

function failureOf(error: ClientError): Error {
  switch (error.errorCode) {
    case ErrorCode.MESSAGE_TOO_LARGE:
      return new CommonError('too-large', "The messages exceed the topic's max.message.bytes.")
    case ErrorCode.POLICY_VIOLATION:
      return new InstanceError('disk-full', error.message)
    case ErrorCode.THROTTLING_QUOTA_EXCEEDED:
      return throttled("The instance's bandwidth is used up.")
    default:
      return error
  }
}
