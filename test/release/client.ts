// The requests that the release checks make of a real broker. Each throws unless it succeeds.

import assert from 'node:assert/strict'
import { inspect } from 'node:util'
import { realHost } from '../../host/real/host.ts'
import type { ApiName, RequestInputOf, ResponseOf } from '../../protocol/apis.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { type BatchOptions, buildBatch } from '../../protocol/records/builder.ts'
import { sleep } from '../clients/harness.ts'
import { retried } from '../harness/until.ts'
import { WireClient } from '../harness/wire-client.ts'

/** A coordinator that is being created, loads its log, or still completes a transaction. */
const TRANSIENT: readonly number[] = [
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.CONCURRENT_TRANSACTIONS,
]
const MAX_ATTEMPTS = 1200

export interface Producer {
  readonly transactionalId: string | null
  readonly producerId: bigint
  readonly producerEpoch: number
}

export class Client extends WireClient {
  static async connect(port: number): Promise<Client> {
    return new Client(await realHost().network.connect({ host: '127.0.0.1', port }), 'release')
  }

  /** Retries transient errors; any other error code, at any depth of the response, is thrown. */
  async ask<Name extends ApiName>(
    name: Name,
    version: number,
    request: RequestInputOf<Name>,
  ): Promise<ResponseOf<Name>> {
    for (let attempt = 1; ; attempt++) {
      const response = await this.send(name, version, request)
      assert.ok(response !== null, `the connection was closed on ${name}`)
      const errors = errorCodesOf(response)
      if (errors.length === 0) return response
      const isTransient = errors.every((code) => TRANSIENT.includes(code))
      assert.ok(isTransient && attempt < MAX_ATTEMPTS, `${name}: ${inspect(response, { depth: 6 })}`)
      await sleep(50)
    }
  }

  async createTopic(name: string, numPartitions = 1, settings: Record<string, string> = {}): Promise<void> {
    const configs = Object.entries(settings).map(([name, value]) => ({ name, value }))
    const topics = [{ name, numPartitions, replicationFactor: 1, assignments: [], configs }]
    await this.ask('CreateTopics', 7, { topics, timeoutMs: 60_000, validateOnly: false })
  }

  async setConfig(resourceType: number, resourceName: string, name: string, value: string): Promise<void> {
    const resources = [{ resourceType, resourceName, configs: [{ name, value, configOperation: 0 }] }]
    await this.ask('IncrementalAlterConfigs', 1, { resources, validateOnly: false })
  }

  async config(resourceType: number, resourceName: string, name: string): Promise<string | null | undefined> {
    const resources = [{ resourceType, resourceName, configurationKeys: [name] }]
    const request = { resources, includeSynonyms: false, includeDocumentation: false }
    return (await this.ask('DescribeConfigs', 4, request)).results[0]?.configs[0]?.value
  }

  /** Creates the coordinator's topic if need be. Key types: 0 groups, 1 transactions. */
  async findCoordinator(keyType: number): Promise<void> {
    await this.ask('FindCoordinator', 4, { keyType, coordinatorKeys: ['any'] })
  }

  /** One batch with acks=all. Resolves to its base offset. */
  async produce(
    topic: string,
    values: readonly string[],
    options: BatchOptions & { readonly index?: number; readonly transactionalId?: string | null } = {},
  ): Promise<number> {
    const { index = 0, transactionalId = null } = options
    const records = buildBatch({
      timestamp: Date.now(),
      ...options,
      transactional: transactionalId !== null,
      records: values.map((value, place) => ({ key: Buffer.from(`key ${place}`), value: Buffer.from(value) })),
    })
    const topicData = [{ name: topic, partitionData: [{ index, records }] }]
    const { responses } = await this.ask('Produce', 12, { transactionalId, acks: -1, timeoutMs: 60_000, topicData })
    return Number(responses[0]!.partitionResponses[0]!.baseOffset)
  }

  async initProducer(transactionalId: string | null): Promise<Producer> {
    const request = { transactionalId, transactionTimeoutMs: 900_000 }
    const { producerId, producerEpoch } = await this.ask('InitProducerId', 4, request)
    return { transactionalId, producerId, producerEpoch }
  }

  /** Resolves when the markers are written. */
  async endTransaction(producer: Producer, committed: boolean): Promise<void> {
    const transactionalId = producer.transactionalId!
    await this.ask('EndTxn', 5, { ...producer, transactionalId, committed })
    await retried(async () => {
      const { transactionStates } = await this.ask('DescribeTransactions', 0, { transactionalIds: [transactionalId] })
      assert.equal(transactionStates[0]?.transactionState, committed ? 'CompleteCommit' : 'CompleteAbort')
    })
  }

  /** Of partition 0. */
  async commit(groupId: string, topic: string, offset: number, memberId = '', epoch = -1): Promise<void> {
    const topics = [offsetOf(topic, offset)]
    await this.ask('OffsetCommit', 9, { groupId, memberId, generationIdOrMemberEpoch: epoch, topics })
  }
}

/** Partition 0 of a topic, as a commit names it. */
export function offsetOf(name: string, offset: number) {
  return { name, partitions: [{ partitionIndex: 0, committedOffset: BigInt(offset), committedMetadata: '' }] }
}

function errorCodesOf(value: unknown): number[] {
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return []
  return Object.entries(value).flatMap(([key, inner]) =>
    /errorCode$/i.test(key) && inner !== 0 ? [Number(inner)] : errorCodesOf(inner),
  )
}
