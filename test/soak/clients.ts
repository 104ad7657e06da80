// The Kafka clients of the workloads, with the patience that a busy machine needs.

import { readFileSync } from 'node:fs'
import { Consumer, stringDeserializers } from '@platformatic/kafka'
import type { Kafka } from 'kafkajs'
import { type Access, kafkajs } from '../clients/cluster/access.ts'
import { until } from '../harness/until.ts'

const CONNECT_LIMIT_MS = 30_000
export const READ_LIMIT_MS = 120_000

export function kafkajsClient(access: Access, clientId: string): Kafka {
  const limits = { connectionTimeout: CONNECT_LIMIT_MS, authenticationTimeout: CONNECT_LIMIT_MS }
  return kafkajs(access, { clientId, ...limits, retry: { initialRetryTime: 100, retries: 8 } })
}

export function platformaticOptions({ addresses, credentials }: Required<Access>, clientId: string) {
  const { caFile, username, password } = credentials
  return {
    clientId,
    bootstrapBrokers: [...addresses],
    tls: { ca: readFileSync(caFile) },
    sasl: { mechanism: 'SCRAM-SHA-256' as const, username, password },
    connectTimeout: CONNECT_LIMIT_MS,
    retries: 20,
    retryDelay: 250,
  }
}

/** Reads `count` values from the beginning with kafkajs, in a new classic group whose offsets are left to expire. */
export async function readValues(access: Access, topic: string, groupId: string, count: number): Promise<string[]> {
  const consumer = kafkajsClient(access, groupId).consumer({ groupId, maxWaitTimeInMs: 500 })
  const values: string[] = []
  try {
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async ({ message }) => void values.push(String(message.value)) })
    await until(`${groupId} reads ${count} records of ${topic}`, () => values.length >= count, {
      limitMs: READ_LIMIT_MS,
    })
    return values
  } finally {
    await consumer.disconnect()
  }
}

/** Reads a topic of one partition up to `lastOffset` with @platformatic/kafka, in a new group of KIP-848. */
export async function readUpTo(access: Required<Access>, topic: string, groupId: string, lastOffset: bigint) {
  const options = { groupId, groupProtocol: 'consumer', maxWaitTime: 500, deserializers: stringDeserializers } as const
  const consumer = new Consumer({ ...platformaticOptions(access, groupId), ...options })
  const records: { key: string; value: string | undefined }[] = []
  try {
    const from = { mode: 'earliest', fallbackMode: 'earliest' } as const
    const stream = await consumer.consume({ topics: [topic], ...from, autocommit: false })
    for await (const message of stream) {
      records.push({ key: message.key, value: message.value })
      if (message.offset < lastOffset) continue
      await message.commit()
      break
    }
    return records
  } finally {
    await consumer.close(true)
  }
}
