// Cases that use an SQS queue up to a limit, and fail if a message is lost, changed or delivered too early.
//
//   locks   120,000 messages are locked for an hour, stay locked across a kill -9, and are deleted with their handles
//   large   messages of 1 MiB are sent, received and deleted

import { measured, residentSize } from '../sampler.ts'
import type { Figures } from '../statistics.ts'
import type { HttpConnection } from './http-connection.ts'
import type { Service } from './service.ts'
import { BATCH_LENGTH, type SqsMessage, SqsQueue } from './sqs-queue.ts'

const LOCKED_COUNT = 120_000
const LOCK_SECONDS = 3600
const LARGE_COUNT = 400
const LARGE_SIZE = 1024 * 1024

const createQueue = async ({ address, session }: Service) =>
  SqsQueue.create(address, await session.createAccessKey(), 'capacity')

export async function locks(service: Service, scale: number): Promise<Figures> {
  const queue = await createQueue(service)
  const batchCount = Math.ceil((LOCKED_COUNT * Math.min(1, scale)) / BATCH_LENGTH)
  const count = batchCount * BATCH_LENGTH
  const bodies = Array<string>(BATCH_LENGTH).fill('x'.repeat(100))
  const startedAt = performance.now()
  const expectLocked = (expected: number) =>
    service.inParallel(1, 1, async (connection) => {
      const received = await queue.receive(connection)
      const { Attributes } = await queue.call(connection, 'GetQueueAttributes', { AttributeNames: ['All'] })
      const locked = Number(Attributes.ApproximateNumberOfMessagesNotVisible)
      if (received.length > 0 || locked !== expected) throw new Error(`${locked} of ${expected} messages are locked`)
      process.stderr.write(`  ${locked} are locked after ${((performance.now() - startedAt) / 1000).toFixed(0)} s\n`)
    })
  await service.inParallel(32, batchCount, (connection) => queue.send(connection, bodies))
  const sizeBefore = residentSize(service.broker.pid)
  const held: SqsMessage[] = []
  const locking = await measured(service.broker.pid, async () => {
    await service.inParallel(32, batchCount, async (connection) => {
      held.push(...(await receiveSome(queue, connection, LOCK_SECONDS)))
    })
    return { records: count, figures: {} }
  })
  await expectLocked(count)
  const size = residentSize(service.broker.pid)
  const restartMs = await service.restart('SIGKILL')
  await expectLocked(count)
  await service.inParallel(32, batchCount, (connection) => queue.delete(connection, held.splice(-BATCH_LENGTH)))
  await expectLocked(0)
  return {
    'locked messages': count,
    'CPU µs/lock': locking['CPU µs/record']!,
    'resident MB before the locks': sizeBefore / 1e6,
    'resident MB': size / 1e6,
    'start after kill -9 ms': restartMs,
  }
}

export async function large(service: Service, scale: number): Promise<Figures> {
  const queue = await createQueue(service)
  const count = Math.ceil(LARGE_COUNT * scale)
  const body = '0123456789abcdef'.repeat(LARGE_SIZE / 16)
  return measured(service.broker.pid, async () => {
    const startedAt = performance.now()
    let left = count
    await service.inParallel(4, count, (connection) => queue.send(connection, [body]))
    await service.inParallel(4, count, async (connection) => {
      const received = left > 0 ? await queue.receive(connection) : []
      left -= received.length
      if (received.some(({ Body }) => Body !== body)) throw new Error('a body has changed')
      await queue.delete(connection, received)
    })
    if (left !== 0) throw new Error(`${count - left} of ${count} messages are received`)
    return { records: count, figures: { 'messages/s': (count * 1000) / (performance.now() - startedAt) } }
  })
}

/** The queue has messages, but a receive can be empty while another one reads from the disk. */
async function receiveSome(queue: SqsQueue, connection: HttpConnection, lockSeconds: number): Promise<SqsMessage[]> {
  for (let attempt = 0; attempt < 10; attempt++) {
    const received = await queue.receive(connection, lockSeconds)
    if (received.length > 0) return received
  }
  throw new Error('no more messages can be locked')
}
