// Kafka's share consumers on queues that were created, and are filled, over REST. Each client has a program with the
// arguments `BOOTSTRAP TOPIC,GROUP,CLIENT_ID …`, which runs a consumer for each triple until it is killed. A consumer
// prints `accept CLIENT_ID VALUE` before it accepts a record. On the first delivery of the value 13 it prints
// `release CLIENT_ID 13`, and releases that record and the rest of the poll.

import assert from 'node:assert/strict'
import { Child } from '../../harness/child.ts'
import { eventually, until } from '../../harness/until.ts'
import type { Report } from '../harness.ts'
import type { Session } from './session.ts'

const DELAY_MS = 2000
const HOLD_THREE = 'max_msgs=3&time_wait=60&ack_wait=300'
const range = (first: number, length: number) => Array.from({ length }, (_, index) => first + index)
const bodies = (values: number[]) => values.map((body) => ({ body }))
const ascending = (values: readonly number[]) => values.toSorted((a, b) => a - b)

export async function checkShareConsumer(report: Report, session: Session, bootstrap: string, program: string[]) {
  const queues: string[] = []
  const consumers: string[] = []
  const create = async (clientIds: string[], queue = {}, group = {}) => {
    const { path, topic } = await session.createQueue({ name: clientIds[0], ...queue })
    queues.push(path)
    const groupId = await session.createGroup(path, { name: 'workers', ...group })
    consumers.push(...clientIds.map((clientId) => `${topic},${groupId},${clientId}`))
    return {
      groupPath: `${path}/groups/${groupId}`,
      send: (messages: object[]) => session.call('POST', `${path}/messages`, { messages }),
      untilConsumed: (count: number) =>
        eventually(`${count} messages are counted as consumed`, async () => {
          const [counters] = (await session.call('GET', `${path}/groups`)).groups
          assert.deepEqual([counters.consumed_messages, counters.available_messages], [count, 0])
          return true
        }),
    }
  }
  const labels = await create(['labels'])
  // The first use fixes the group's rule.
  await session.call('GET', `${labels.groupPath}/messages?tag=red&tag=big&tag_type=and&time_wait=1`)
  const delay = await create(['delay'])
  const fifo = await create(['fifo1', 'fifo2'], { queue_mode: 'FIFO' })
  const broadcast = await create(['broadcast1', 'broadcast2'], {}, { mode: 'broadcast' })
  const shared = await create(['shared'])
  await shared.send(bodies(range(0, 10)))
  const held: { handler: string }[] = await session.call('GET', `${shared.groupPath}/messages?${HOLD_THREE}`)

  const [command, ...args] = program
  const child = new Child(command!, [...args, bootstrap, ...consumers])
  const printed = (pattern: string) =>
    child.lines.flatMap((line) => new RegExp(`^${pattern} (\\d+)$`).exec(line)?.slice(1).map(Number) ?? [])
  const accepted = async (clientId: string, count: number) => {
    const values = () => printed(`accept ${clientId}`)
    await until(`${clientId} accepts ${count} messages`, () => values().length >= count || !child.running, {
      limitMs: 120_000,
    })
    assert.ok(child.running, child.lines.slice(-15).join('\n'))
    return values()
  }

  await report.check('skips what a REST consumer of its group holds, and gets what that one fails', async () => {
    assert.deepEqual(await accepted('shared', 7), range(3, 7))
    const message = held.map(({ handler }, index) => ({ handler, status: index < 2 ? 'success' : 'fail' }))
    assert.deepEqual(await session.call('POST', `${shared.groupPath}/ack`, { message }), { success: 2, fail: 1 })
    await shared.untilConsumed(10)
    assert.deepEqual(await accepted('shared', 8), [...range(3, 7), 2])
  })

  await report.check('gets only the messages that have both labels of its group', async () => {
    const tags = [['red'], ['red', 'big'], [], ['big', 'blue'], ['blue', 'big', 'red'], ['red']]
    await labels.send(tags.map((tags, body) => ({ body, tags })))
    await labels.untilConsumed(tags.length)
    assert.deepEqual(ascending(await accepted('labels', 2)), [1, 4])
  })

  await report.check('gets a delayed message, and not early', async () => {
    await delay.send(bodies([0]))
    await accepted('delay', 1)
    const sentAt = Date.now()
    await delay.send([{ body: 1, delayTime: DELAY_MS }])
    assert.deepEqual(await accepted('delay', 2), [0, 1])
    assert.ok(Date.now() - sentAt >= DELAY_MS)
  })

  await report.check('two consumers keep the FIFO order across a release', async () => {
    for (const first of [0, 10, 20]) await fifo.send(bodies(range(first, 10)))
    await fifo.untilConsumed(30)
    assert.deepEqual(await accepted('fifo\\d', 30), range(0, 30))
    assert.deepEqual(printed('release fifo\\d'), [13])
  })

  await report.check('each subscriber of a broadcast group gets every message', async () => {
    await broadcast.send(bodies(range(0, 10)))
    for (const name of ['broadcast1', 'broadcast2']) assert.deepEqual(ascending(await accepted(name, 10)), range(0, 10))
  })

  if (report.failed > 0) process.stdout.write(`${child.lines.slice(-30).join('\n')}\n`)
  child.kill('SIGKILL')
  await child.exited()
  for (const path of queues) await session.call('DELETE', path)
}
