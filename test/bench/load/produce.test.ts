import { once } from 'node:events'
import { type AddressInfo, createServer, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { produceVersion } from '../../../bench/load/frames.ts'
import { produce, usual } from '../../../bench/load/produce.ts'
import { encodeResponse } from '../../../broker/api/served-call.ts'
import { apis } from '../../../protocol/apis.ts'
import { Writer } from '../../../protocol/writer.ts'

async function produceTo(t: Test, onRequest: (socket: Socket) => void) {
  const server = createServer((socket) => socket.once('data', () => onRequest(socket))).listen(0, '127.0.0.1')
  t.teardown(() => server.close())
  await once(server, 'listening')
  const shape = { topic: 'a', partitions: 2, connections: 2, inFlight: 1, acks: -1, recordSize: 10, batchSize: 100 }
  return produce(`127.0.0.1:${(server.address() as AddressInfo).port}`, { ...usual, ...shape })
}

t.test('a lost connection fails the load, and not its process', async (t) => {
  await t.rejects(
    produceTo(t, (socket) => socket.end()),
    /the broker has closed a connection/,
  )
})

t.test('a refused batch fails the load, and not its process', async (t) => {
  const partitionResponses = [{ index: 0, errorCode: 6, baseOffset: -1, recordErrors: [] }]
  const response = { responses: [{ name: 'a', partitionResponses }], throttleTimeMs: 0 }
  const frame = Buffer.concat(encodeResponse(new Writer(), apis.Produce, produceVersion, 0, response))
  await t.rejects(
    produceTo(t, (socket) => socket.write(frame)),
    /partition 0 is refused: error 6/,
  )
})
