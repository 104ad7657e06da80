// A transaction that has written one batch to partition 0 of a topic, over any KafkaClient.

import { describeTopic } from '../../client/admin/topics.ts'
import { checked } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { buildBatch } from '../../protocol/records/builder.ts'

/** Returns the function that ends it. Its `addOffset` adds a group's offset in partition 0 of a topic. */
export async function openTransaction(
  kafka: KafkaClient,
  transactionalId: string,
  topic: string,
  count: number,
  transactionTimeoutMs = 900_000,
) {
  const retried = async (send) => {
    for (let attempt = 0; ; attempt++) {
      const response = await send()
      if (response.errorCode === 0 || attempt === 100) return checked(response, transactionalId)
      await kafka.sleep(100)
    }
  }
  const old = { maxVersion: 3 }
  const { nodeId } = await retried(() => kafka.send('FindCoordinator', { key: transactionalId, keyType: 1 }, old))
  const call = (name, request) => kafka.toBroker(nodeId, name, request, old)
  const init = { transactionalId, transactionTimeoutMs }
  const { producerId, producerEpoch } = await retried(() => call('InitProducerId', init))
  await call('AddPartitionsToTxn', {
    v3AndBelowTransactionalId: transactionalId,
    v3AndBelowProducerId: producerId,
    v3AndBelowProducerEpoch: producerEpoch,
    v3AndBelowTopics: [{ name: topic, partitions: [0] }],
  })
  const records = buildBatch({
    ...{ producerId, producerEpoch, baseSequence: 0, transactional: true, timestamp: kafka.host.clock.now() },
    records: Array(count).fill({ key: null, value: Buffer.from('x') }),
  })
  const { leader } = (await describeTopic(kafka, topic)).partitions[0]
  const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }]
  const request = { transactionalId, acks: -1, timeoutMs: 10_000, topicData }
  checked(
    (await kafka.toBroker(leader, 'Produce', request, { maxVersion: 9 })).responses[0].partitionResponses[0],
    topic,
  )
  const producer = { transactionalId, producerId, producerEpoch }
  const addOffset = async (groupId: string, name: string, committedOffset: bigint) => {
    await retried(() => call('AddOffsetsToTxn', { ...producer, groupId }))
    const topics = [{ name, partitions: [{ partitionIndex: 0, committedOffset, committedMetadata: '' }] }]
    const commit = { ...producer, groupId, memberId: '', topics }
    checked((await kafka.toGroupCoordinator(groupId, 'TxnOffsetCommit', commit, old)).topics[0].partitions[0], groupId)
  }
  return Object.assign((committed: boolean) => retried(() => call('EndTxn', { ...producer, committed })), { addOffset })
}
