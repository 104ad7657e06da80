// CPU and memory of one request with N and with 10 N elements, for every array of request-arrays.ts.

import { connect } from 'node:net'
import { type Api, apis } from '../../protocol/apis.ts'
import { RequestHeader } from '../../protocol/messages/headers.ts'
import { Admin } from '../load/admin.ts'
import { BrokerProcess } from '../load/broker.ts'
import { Preload } from '../load/preload.ts'
import type { Table } from '../table.ts'
import { costOf, MIB } from './cost.ts'
import { EXISTING, FILLINGS, type RequestArray, requestBody } from './request-arrays.ts'

const COUNT = 15_000

export async function measureRequests(
  arrays: readonly RequestArray[],
  scale: number,
  progress: (row: readonly (string | number)[]) => void,
): Promise<Table> {
  const count = Math.ceil(COUNT * scale)
  const collector = new Preload('memory.ts')
  const settings = ['offsets.topic.num.partitions=2', 'transaction.state.log.num.partitions=2']
  const broker = await BrokerProcess.started('milena', { nodeArguments: collector.nodeArguments, settings })
  const rows: (string | number)[][] = []
  try {
    for (const array of arrays) {
      for (const filling of FILLINGS) {
        const measure = async (elements: number) => {
          const frame = frameOf(array, requestBody(array, filling, elements, await prepare(broker)))
          // A full collection, so that the garbage of earlier requests does not hide this one's memory.
          if (elements > count) await collector.ask(broker)
          let responseSize = 0
          const cost = await costOf(broker, async () => {
            responseSize = await exchange(broker, frame)
          })
          return { ...cost, requestSize: frame.length, responseSize }
        }
        const small = await measure(count)
        const large = await measure(10 * count)
        const sizes = [large.requestSize, large.responseSize, large.peakSize - large.startSize]
        const row = [
          `${array.name}, ${filling}`,
          small.cpuSeconds,
          large.cpuSeconds,
          ...sizes.map((size) => size / MIB),
        ]
        progress(row)
        rows.push(row)
      }
    }
  } finally {
    await broker.dispose()
  }
  const columns = ['array', 'CPU s, N', 'CPU s, 10 N', 'request MiB', 'response MiB', 'added MiB']
  return { title: `One request, N = ${count} elements; sizes at 10 N`, columns, rows }
}

/** Creates what `EXISTING` names, unless it exists; some requests delete it. Returns the topic's id. */
async function prepare(broker: BrokerProcess): Promise<string> {
  const admin = new Admin(broker.bootstrap)
  try {
    await admin.ask('Metadata', 12, { topics: [{ name: EXISTING }], allowAutoTopicCreation: true })
    await admin.awaitLeaders(EXISTING, 1)
    await admin.awaitCoordinator(EXISTING)
    await admin.ask('FindCoordinator', 2, { key: EXISTING, keyType: 1 })
    await admin.ask('InitProducerId', 4, { transactionalId: EXISTING, transactionTimeoutMs: 60_000 })
    const partitions = [{ partitionIndex: 0, committedOffset: 0n, committedMetadata: '' }]
    await admin.ask('OffsetCommit', 8, { groupId: EXISTING, memberId: '', topics: [{ name: EXISTING, partitions }] })
    const { topics } = await admin.ask('Metadata', 12, { topics: [{ name: EXISTING }] })
    return topics[0]!.topicId
  } finally {
    admin.close()
  }
}

function frameOf({ api: name, version }: RequestArray, body: Uint8Array): Buffer {
  const api: Api = apis[name]
  const header = { requestApiKey: api.key, requestApiVersion: version, correlationId: 1, clientId: EXISTING }
  const frame = Buffer.concat([
    Buffer.alloc(4),
    RequestHeader.encodeBytes(header, api.requestHeaderVersion(version)),
    body,
  ])
  frame.writeInt32BE(frame.length - 4)
  return frame
}

/** Resolves to the size of the response, which is counted and not decoded; 0 when the broker closes the connection. */
function exchange(broker: BrokerProcess, frame: Buffer): Promise<number> {
  const [host = '', port] = broker.bootstrap.split(':')
  return new Promise((resolve, reject) => {
    const socket = connect(Number(port), host, () => socket.write(frame))
    let head = Buffer.alloc(0)
    socket.on('data', (bytes: Buffer) => {
      if (head.length < 4) head = Buffer.concat([head, bytes])
      if (head.length < 4 || socket.bytesRead < 4 + head.readInt32BE(0)) return
      resolve(socket.bytesRead)
      socket.destroy()
    })
    socket.on('error', reject)
    socket.on('close', () => resolve(0))
  })
}
