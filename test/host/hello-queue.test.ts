import { PassThrough } from 'node:stream'
import { setImmediate } from 'node:timers/promises'
import t from 'tap'
import { HelloQueue, MAX_WAITING_HELLOS, readHello } from '../../host/real/tls/hello-queue.ts'
import { ManualLoop } from '../harness/manual-loop.ts'

t.test('a handshake is queued once, when its first record is whole, and no byte is lost', async (t) => {
  const socket = new PassThrough()
  const bytes = [22, 3, 1, 0, 2, 7, 8, 9]
  const hellos: (() => void)[] = []
  const counts: number[] = []
  readHello(socket, (putBack) => hellos.push(putBack))
  for (const byte of bytes) {
    socket.write(Buffer.of(byte))
    await setImmediate()
    counts.push(hellos.length)
  }
  t.same(counts, [0, 0, 0, 0, 0, 0, 1, 1])
  hellos[0]!()
  t.same([...socket.read()], bytes)
})

t.test('a peer that goes on sending while it waits is not read from', async (t) => {
  const socket = new PassThrough()
  readHello(socket, () => {})
  socket.write(Buffer.alloc(20_000))
  await setImmediate()
  t.ok(socket.isPaused())
})

t.test('an address that fills the queue keeps out neither another address nor another listener', async (t) => {
  const loop = new ManualLoop()
  const [clients, nodes] = [9092, 9093].map((port) => new HelloQueue(loop.scheduler, port))
  let order = ''
  const add = (queue: HelloQueue, address: string) =>
    queue.add(address, () => {
      order += address
      loop.nowMs++
    })
  for (let count = 0; count < MAX_WAITING_HELLOS; count++) add(clients, 'a')
  t.same([add(clients, 'a'), add(clients, 'b'), add(nodes, 'n')], [false, true, true])
  t.same(await loop.turns(5), [1, 1, 1, 1, 1])
  t.equal(order, 'anbaa')
})
