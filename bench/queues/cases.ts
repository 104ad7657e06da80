// The cases of queues, each on a broker of its own with default settings, so that every write is fsynced.
//
//   send      REST sends of 10 messages of 100 bytes, beside a bare node:http server
//   wire      send, receive and acknowledge over the Kafka wire, all at once
//   wake      from a REST send to the response of a consumer that waits
//   backlog   a REST receive with 10 million messages waiting, beside one with 10,000
//   retries   a REST receive while 100,000 messages wait for a retry, beside one while none does
//   keys      100 REST workers drain a FIFO queue with 1,000 keys, beside a NORMAL queue
//   fair      the same with a fair queue, beside a plain one that has the same keys
//
// capacity.ts and fair.ts have the others.

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Child } from '../../test/harness/child.ts'
import { until } from '../../test/harness/until.ts'
import { type Load, mainThreadSeconds, measured, residentSize } from '../sampler.ts'
import { type Figures, Latencies, median } from '../statistics.ts'
import { cancelled } from './cancelled.ts'
import { large, locks } from './capacity.ts'
import { fairMemory, quiet } from './fair.ts'
import { HttpConnection } from './http-connection.ts'
import { schedules } from './schedules.ts'
import type { Queue, Service } from './service.ts'
import { consumeShared } from './share-consumer.ts'

const MESSAGE_SIZE = 100
const MESSAGES_PER_REQUEST = 10
const SEND_CONNECTIONS = 64
/** The Java consumer's max.poll.records. */
const RECORDS_PER_FETCH = 500
const CONSUMERS_PER_PARTITION = 2
const KEYS = 1000
const WORKERS = 100
const KEYS_ROUNDS = 7
/** Well below the lock duration, so that a key which is freed only by an expired lock counts as a stall. */
const STALL_MS = 15_000
const WAITING_RETRIES = 100_000
const HOUR_MS = 3_600_000

const messagesOf = (length: number) => ({
  messages: Array.from({ length }, () => ({ body: 'x'.repeat(MESSAGE_SIZE) })),
})

export const CASES: Readonly<Record<string, (service: Service, scale: number) => Promise<Figures>>> = {
  send,
  wire,
  wake,
  backlog,
  retries,
  keys,
  fair,
  quiet,
  cancelled,
  'fair-memory': fairMemory,
  locks,
  large,
  schedules,
}

async function send(service: Service, scale: number): Promise<Figures> {
  const queue = await service.createQueue('send')
  const request = service.request('POST', `${queue.path}/messages`, messagesOf(MESSAGES_PER_REQUEST))
  const warmedUp = async (address: string, pid: number) => {
    await sendFor(address, request, 3 * scale)
    return measured(pid, () => sendFor(address, request, 8 * scale))
  }
  const milena = await warmedUp(service.address, service.broker.pid)
  const server = new Child(process.execPath, [join(import.meta.dirname, 'bare-server.ts')])
  try {
    await until('the bare server listens', () => server.lines.length > 0)
    const bare = await warmedUp(`127.0.0.1:${server.lines[0]}`, server.pid!)
    return {
      ...milena,
      'bare requests/s': bare['requests/s']!,
      'bare CPU µs/record': bare['CPU µs/record']!,
      'requests/s ÷ bare': milena['requests/s']! / bare['requests/s']!,
    }
  } finally {
    server.kill('SIGKILL')
  }
}

async function sendFor(address: string, request: Buffer, seconds: number): Promise<Load> {
  const latencies = new Latencies()
  const startedAt = performance.now()
  const lanes = Array.from({ length: SEND_CONNECTIONS }, async () => {
    const connection = await HttpConnection.open(address)
    for (let sentAt = performance.now(); sentAt < startedAt + seconds * 1000; sentAt = performance.now()) {
      const response = await connection.send(request)
      if (response.includes('"state":1')) throw new Error(`a message is refused: ${response}`)
      latencies.add(performance.now() - sentAt)
    }
    connection.close()
  })
  await Promise.all(lanes)
  const rate = (latencies.count * 1000) / (performance.now() - startedAt)
  const figures = { 'requests/s': rate, 'messages/s': rate * MESSAGES_PER_REQUEST, ...latencies.figures('request') }
  return { records: latencies.count * MESSAGES_PER_REQUEST, figures }
}

async function wire(service: Service, scale: number): Promise<Figures> {
  const queue = await service.createQueue('wire')
  await passThrough(service, queue, 500_000 * scale)
  return measured(service.broker.pid, () => passThrough(service, queue, 4_000_000 * scale))
}

async function passThrough(service: Service, queue: Queue, count: number): Promise<Load> {
  const startedAt = performance.now()
  let sent = Number.POSITIVE_INFINITY
  let accepted = 0
  const consumers = Array.from({ length: queue.partitions * CONSUMERS_PER_PARTITION }, (_, index) =>
    consumeShared(service.broker.bootstrap, queue, {
      partition: index % queue.partitions,
      maxRecords: RECORDS_PER_FETCH,
      goesOn: () => accepted < sent,
      onAccepted: (more) => {
        accepted += more
      },
    }),
  )
  sent = await service.fill(queue, { count, recordSize: MESSAGE_SIZE, batchSize: 16_384 })
  await Promise.all(consumers)
  if (accepted !== sent) throw new Error(`${accepted} of ${sent} messages are accepted`)
  return { records: sent, figures: { 'messages/s': (sent * 1000) / (performance.now() - startedAt) } }
}

async function wake(service: Service, scale: number): Promise<Figures> {
  const queue = await service.createQueue('wake')
  const [sender, consumer] = [await service.connect(), await service.connect()]
  const sending = service.request('POST', `${queue.path}/messages`, messagesOf(1))
  const receiving = service.request('GET', `${queue.groupPath}/messages?time_wait=60`)
  const rounds = Math.ceil(2000 * scale)
  const latencies = new Latencies()
  // The rounds below zero warm up.
  for (let round = -rounds; round < rounds; round++) {
    const received = consumer.send(receiving)
    await sleep(2)
    const sentAt = performance.now()
    const sent = sender.send(sending)
    const response = await received
    if (round >= 0) latencies.add(performance.now() - sentAt)
    await sent
    await acknowledge(service, consumer, queue, response)
  }
  sender.close()
  consumer.close()
  return latencies.figures('e2e')
}

async function backlog(service: Service, scale: number): Promise<Figures> {
  const long = await filled(service, 'long', Math.max(10_000, 10_000_000 * scale))
  return receiveInTurns(service, scale, { short: await filled(service, 'short', 10_000), long })
}

async function retries(service: Service, scale: number): Promise<Figures> {
  const count = WAITING_RETRIES * Math.min(1, scale)
  const waiting = await filled(service, 'waiting', count + 10_000)
  const receiving = service.request('GET', `${waiting.groupPath}/messages`)
  let failed = 0
  await service.inParallel(32, count / MESSAGES_PER_REQUEST, async (connection) => {
    const received: { handler: string }[] = JSON.parse(await connection.send(receiving))
    // With equal delays the broker could keep neighbouring messages as one range.
    const message = received.map(({ handler }) => ({ handler, status: 'fail', delay_time: HOUR_MS + failed++ }))
    await connection.send(service.request('POST', `${waiting.groupPath}/ack`, { message }))
  })
  const figures = await receiveInTurns(service, scale, { none: await filled(service, 'none', 10_000), waiting })
  return { 'waiting messages': failed, ...figures }
}

async function filled(service: Service, name: string, count: number): Promise<Queue> {
  const queue = await service.createQueue(name)
  await service.fill(queue, { count, recordSize: MESSAGE_SIZE, batchSize: 16_384 })
  return queue
}

/** Times the receives from two queues, which take turns so that a busy moment of the machine affects both. */
async function receiveInTurns(service: Service, scale: number, queues: Record<string, Queue>): Promise<Figures> {
  const { pid } = service.broker
  const sideOf = (name: string, queue: Queue) => ({ name, queue, latencies: new Latencies(), cpuSeconds: 0, count: 0 })
  const sides = Object.entries(queues).map(([name, queue]) => sideOf(name, queue))
  const connection = await service.connect()
  const cycle = async (side: ReturnType<typeof sideOf>) => {
    const request = service.request('GET', `${side.queue.groupPath}/messages`)
    const [cpuBefore, sentAt] = [mainThreadSeconds(pid), performance.now()]
    const response = await connection.send(request)
    side.latencies.add(performance.now() - sentAt)
    side.count += await acknowledge(service, connection, side.queue, response)
    side.cpuSeconds += mainThreadSeconds(pid) - cpuBefore
  }
  // The warm-up gets past a partition's first 1,000 deliveries, which its leader stores before it responds.
  for (const { name, queue } of sides) for (let round = 0; round < 350; round++) await cycle(sideOf(name, queue))
  for (let round = 0; round < Math.min(500, 500 * scale); round++) for (const side of sides) await cycle(side)
  connection.close()
  const figures: Figures = {}
  for (const { name, latencies, cpuSeconds, count } of sides) {
    Object.assign(figures, latencies.figures(name), { [`${name} main thread µs/message`]: (cpuSeconds * 1e6) / count })
  }
  const [base, other] = sides.map(({ name }) => name)
  return {
    ...figures,
    [`p50 ${other} ÷ ${base}`]: figures[`${other} p50 ms`]! / figures[`${base} p50 ms`]!,
    'resident MB': residentSize(pid) / 1e6,
    'peak MB': residentSize(pid, 'VmHWM') / 1e6,
  }
}

async function keys(service: Service, scale: number): Promise<Figures> {
  const normal = { name: 'NORMAL', queue: await service.createQueue('normal'), hasKeys: false }
  const fifo = { name: 'FIFO', queue: await service.createQueue('fifo', 'FIFO'), hasKeys: true }
  return drainInTurns(service, scale, normal, fifo)
}

async function fair(service: Service, scale: number): Promise<Figures> {
  const plain = { name: 'plain', queue: await service.createQueue('plain'), hasKeys: true }
  const fair = { name: 'fair', queue: await service.createQueue('fair', 'NORMAL', { fair: true }), hasKeys: true }
  return drainInTurns(service, scale, plain, fair)
}

interface Drained {
  readonly name: string
  readonly queue: Queue
  readonly hasKeys: boolean
}

async function drainInTurns(service: Service, scale: number, base: Drained, other: Drained): Promise<Figures> {
  const connections = await Promise.all(Array.from({ length: WORKERS }, () => service.connect()))
  const requestCount = Math.ceil(5000 * scale)
  const records = requestCount * MESSAGES_PER_REQUEST
  const pass = async ({ name, queue, hasKeys }: Drained) => {
    await service.inParallel(WORKERS, requestCount, (connection) => {
      const messages = messagesOf(MESSAGES_PER_REQUEST).messages.map((message) =>
        hasKeys ? { ...message, key: `key-${Math.floor(Math.random() * KEYS)}` } : message,
      )
      return connection.send(service.request('POST', `${queue.path}/messages`, { messages }))
    })
    const load = async () => ({ records, figures: { 'messages/s': await drain(service, connections, queue, records) } })
    const figures = await measured(service.broker.pid, load)
    process.stderr.write(`  ${name}: ${figures['messages/s']!.toFixed(0)} messages/s\n`)
    return figures
  }
  // The queues take turns, and the first round warms up.
  const all: Figures[][] = []
  for (let round = 0; round <= KEYS_ROUNDS; round++) all.push([await pass(base), await pass(other)])
  for (const connection of connections) connection.close()
  const figures: Figures = {}
  for (const name of ['messages/s', 'CPU µs/record']) {
    const rounds = all.slice(1).map(([ofBase, ofOther]) => [ofBase![name]!, ofOther![name]!] as const)
    figures[`${base.name} ${name}`] = median(rounds.map(([ofBase]) => ofBase))
    figures[`${other.name} ${name}`] = median(rounds.map(([, ofOther]) => ofOther))
    figures[`${name}, ${other.name} ÷ ${base.name}`] = median(rounds.map(([ofBase, ofOther]) => ofOther / ofBase))
  }
  return figures
}

/** Resolves to the messages per second, up to the last acknowledgement. */
async function drain(service: Service, connections: readonly HttpConnection[], queue: Queue, count: number) {
  const request = service.request('GET', `${queue.groupPath}/messages?time_wait=1`)
  const startedAt = performance.now()
  let endedAt = startedAt
  let left = count
  const working = connections.map(async (connection) => {
    while (left > 0) {
      const response = await connection.send(request)
      if (response === '[]') {
        if (performance.now() > endedAt + STALL_MS) throw new Error(`the queue has stalled with ${left} messages left`)
        continue
      }
      const confirmed = await acknowledge(service, connection, queue, response)
      left -= confirmed
      endedAt = performance.now()
    }
  })
  await Promise.all(working)
  return (count * 1000) / (endedAt - startedAt)
}

async function acknowledge(service: Service, connection: HttpConnection, queue: Queue, response: string) {
  const consumed: { handler: string }[] = JSON.parse(response)
  const message = consumed.map(({ handler }) => ({ handler, status: 'success' }))
  const { success } = JSON.parse(await connection.send(service.request('POST', `${queue.groupPath}/ack`, { message })))
  if (success !== message.length) throw new Error(`${success} of ${message.length} messages are confirmed`)
  return message.length
}
