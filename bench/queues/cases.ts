// The cases of queues, each on a broker of its own with default settings, so that every write is fsynced.
//
//   send      REST sends of 10 messages of 100 bytes, beside a bare node:http server
//   wire      send, receive and acknowledge over the Kafka wire, all at once
//   wake      from a REST send to the response of a consumer that waits
//   backlog   a REST receive with 10 million messages waiting, beside one with 10,000
//   keys      100 REST workers drain a FIFO queue with 1,000 keys, beside a NORMAL queue

import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { Child, until } from '../../test/clients/harness.ts'
import { type Load, measured, residentSize } from '../sampler.ts'
import { type Figures, Latencies } from '../statistics.ts'
import { HttpConnection } from './http-connection.ts'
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

const messagesOf = (length: number) => ({
  messages: Array.from({ length }, () => ({ body: 'x'.repeat(MESSAGE_SIZE) })),
})

export const CASES: Readonly<Record<string, (service: Service, scale: number) => Promise<Figures>>> = {
  send,
  wire,
  wake,
  backlog,
  keys,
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
  const filled = async (name: string, count: number) => {
    const queue = await service.createQueue(name)
    await service.fill(queue, { count, recordSize: MESSAGE_SIZE, batchSize: 16_384 })
    return { queue, latencies: new Latencies() }
  }
  const long = await filled('long', Math.max(10_000, 10_000_000 * scale))
  const warmUp = await filled('warm-up', 10_000)
  const short = await filled('short', 10_000)
  const connection = await service.connect()
  // Both backlogs are measured in turns, so that a busy moment of the machine affects both.
  for (const sides of [[warmUp], [short, long]]) {
    for (let round = 0; round < Math.min(500, 500 * scale); round++) {
      for (const { queue, latencies } of sides) {
        const request = service.request('GET', `${queue.groupPath}/messages`)
        const sentAt = performance.now()
        const response = await connection.send(request)
        latencies.add(performance.now() - sentAt)
        await acknowledge(service, connection, queue, response)
      }
    }
  }
  connection.close()
  const figures = { ...short.latencies.figures('short'), ...long.latencies.figures('long') }
  return {
    ...figures,
    'p50 long ÷ short': figures['long p50 ms']! / figures['short p50 ms']!,
    'resident MB': residentSize(service.broker.pid) / 1e6,
    'peak MB': residentSize(service.broker.pid, 'VmHWM') / 1e6,
  }
}

async function keys(service: Service, scale: number): Promise<Figures> {
  const queues = { NORMAL: await service.createQueue('normal'), FIFO: await service.createQueue('fifo', 'FIFO') }
  const connections = await Promise.all(Array.from({ length: WORKERS }, () => service.connect()))
  const requestsPerWorker = Math.ceil(100 * scale)
  const count = WORKERS * requestsPerWorker * MESSAGES_PER_REQUEST
  const rates = { NORMAL: 0, FIFO: 0 }
  // The modes take turns, and the best round of each counts.
  for (const mode of ['NORMAL', 'FIFO', 'NORMAL', 'FIFO', 'NORMAL', 'FIFO'] as const) {
    const queue = queues[mode]
    const sending = connections.map(async (connection) => {
      for (let left = requestsPerWorker; left > 0; left--) {
        const messages = messagesOf(MESSAGES_PER_REQUEST).messages.map((message) =>
          mode === 'FIFO' ? { ...message, key: `key-${Math.floor(Math.random() * KEYS)}` } : message,
        )
        await connection.send(service.request('POST', `${queue.path}/messages`, { messages }))
      }
    })
    await Promise.all(sending)
    rates[mode] = Math.max(rates[mode], await drain(service, connections, queue, count))
  }
  for (const connection of connections) connection.close()
  return {
    'NORMAL messages/s': rates.NORMAL,
    'FIFO messages/s': rates.FIFO,
    'FIFO ÷ NORMAL': rates.FIFO / rates.NORMAL,
  }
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
      if (response === '[]') continue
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
