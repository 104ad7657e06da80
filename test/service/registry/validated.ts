// Records and topics for the tests of schema validation.

import { buildBatch } from '../../../protocol/records/builder.ts'
import { frame } from '../../../schemas/framing.ts'
import { parseSchema } from '../../../schemas/parse.ts'
import { createReplicated, Nodes } from '../../harness/nodes.ts'
import { REGISTRY, RegistryClient, record } from './client.ts'

await parseSchema({ type: 'PROTOBUF', text: 'syntax = "proto3";' })

export const IDS = { 'confluent.value.schema.validation': 'true' }
export const CONTENT = { 'milena.value.content.validation': 'true' }

/** The default body is the Avro int 1. */
export const framed = (id: number, body: Iterable<number> = [2]) => frame(id, Uint8Array.from(body))
export const text = (value: string) => Buffer.from(value)

/** A record is its value, or an object. */
export function batch(records, options = {}): Uint8Array {
  const whole = (one) => (one === null || one instanceof Uint8Array ? { key: null, value: one } : { key: null, ...one })
  return buildBatch({ timestamp: 1_767_225_600_000, records: records.map(whole), ...options })
}

export const indexesOf = ({ recordErrors }) => recordErrors.map(({ batchIndex }) => batchIndex)

/** Node 1 has the registry and its topic. Node 2 is only a broker, and leads `orders`. */
export async function start(configs = IDS, properties = {}) {
  const nodes = await Nodes.start(1, REGISTRY)
  const registry = new RegistryClient(nodes)
  const id = await registry.register('orders-value', record('R', 'a'))
  await nodes.start(2, properties)
  const client = await nodes.connect(2)
  await createReplicated(client, 'orders', [2], configs)
  await nodes.simulation.run(500)
  return { nodes, registry, id, client }
}

/** Sends all batches before the first response has come, and resolves to the error codes. */
export function pipelined(client, batches: readonly Uint8Array[], name = 'orders', version = 9) {
  const send = async (records: Uint8Array) => {
    const topicData = [{ name, partitionData: [{ index: 0, records }] }]
    const response = await client.send('Produce', version, { acks: -1, timeoutMs: 30_000, topicData })
    return response.responses[0].partitionResponses[0].errorCode
  }
  return Promise.all(batches.map(send))
}

/** As `pipelined`, and runs the simulation. */
export const sendAll = (nodes: Nodes, client, batches: readonly Uint8Array[], name = 'orders') =>
  nodes.simulation.complete(pipelined(client, batches, name))

export const inSequence = (values) =>
  values.map((value, baseSequence) => batch([value], { producerId: 9n, producerEpoch: 0, baseSequence }))
