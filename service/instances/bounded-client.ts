// A client of an instance that refuses a response by its announced size, before it reads or decodes it. The users of an
// instance decide how large its groups, ACLs and configs are, and must not decide how much memory the node takes.

import type { ResponseAllowance } from '../../client/connection/connection.ts'
import type { KafkaClient, RequestOptions } from '../../client/kafka-client.ts'
import type { ApiName } from '../../protocol/apis.ts'
import type { Instance } from './definition.ts'

const MEBIBYTE = 1024 * 1024
/** Enough for all the ACLs that an instance can have. */
const USUAL: ResponseAllowance = { size: 12 * MEBIBYTE, elementCount: 150_000 }
/** Each offset becomes several objects on its way to a lag. */
const OF_OFFSETS: ResponseAllowance = { size: 8 * MEBIBYTE, elementCount: 50_000 }
/** A response holds at least one whole batch, and the API allows batches of 10 MiB. */
const OF_RECORDS: ResponseAllowance = { size: 32 * MEBIBYTE, elementCount: 150_000 }
/** For each partition that was ordered, so that a large product can describe all of them. */
const PER_PARTITION: ResponseAllowance = { size: 1024, elementCount: 20 }

function allowanceOf({ partitionLimit }: Instance, name: ApiName, hasRecords: boolean): ResponseAllowance {
  const isOffsets = name === 'OffsetFetch' || name === 'DescribeShareGroupOffsets'
  const { size, elementCount } = hasRecords ? OF_RECORDS : isOffsets ? OF_OFFSETS : USUAL
  return {
    size: size + partitionLimit * PER_PARTITION.size,
    elementCount: elementCount + partitionLimit * PER_PARTITION.elementCount,
  }
}

/**
 * For one operation: the responses of each API share one allowance, except for records, which are read piece by piece.
 * It replaces the allowances of a `client` that has some.
 */
export function boundedForOperation(client: KafkaClient, instance: Instance): KafkaClient {
  const allowances = new Map<ApiName, ResponseAllowance>()
  return withAllowances(client, (name) => {
    const allowance = allowances.get(name) ?? allowanceOf(instance, name, name === 'Fetch')
    if (name !== 'Fetch') allowances.set(name, allowance)
    return allowance
  })
}

/** For a user's session, in which a private call carries records: each response has an allowance of its own. */
export const boundedForSession = (client: KafkaClient, instance: Instance): KafkaClient =>
  withAllowances(client, (name) => allowanceOf(instance, name, name === 'Fetch' || name === 'MilenaCall'))

function withAllowances(client: KafkaClient, allowanceFor: (name: ApiName) => ResponseAllowance): KafkaClient {
  const bounded = (name: ApiName, options?: RequestOptions) => ({ allowance: allowanceFor(name), ...options })
  return {
    host: client.host,
    send: (name, request, options) => client.send(name, request, bounded(name, options)),
    toBroker: (id, name, request, options) => client.toBroker(id, name, request, bounded(name, options)),
    toGroupCoordinator: (id, name, request, options) =>
      client.toGroupCoordinator(id, name, request, bounded(name, options)),
    sleep: (delayMs, signal) => client.sleep(delayMs, signal),
    close: () => client.close(),
  }
}
