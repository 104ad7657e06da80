// Failed jobs on three nodes, all the way: to the group's dead letters, on to a dead letter queue that is created
// again, and back. They outwait the retention at each station, and every copy meets faults at its most delicate step.

import t from 'tap'
import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { seed } from '../../host/implementations.ts'
import { bodies, QueueCluster } from '../../service/queues/queue-cluster.ts'
import { RestClient } from '../../service/rest-client.ts'

const NODES = [1, 2, 3]
const JOBS = [0, 1, 2, 3, 4, 5]
const DAY_MS = 86_400_000
type Fault = 'late request' | 'lost response' | 'crash before' | 'crash after' | 'long outage'

t.comment(`seed ${seed}`)
const cluster = await QueueCluster.start(3, {
  ...replicationDefaults(3),
  'log.retention.check.interval.ms': '1000',
  'log.initial.task.delay.ms': '0',
  'milena.queues.partitions': '1',
})
const { nodes } = cluster
const { simulation } = nodes
const random = simulation.random.fork()
let isBlocked = false
/** For the next appends of copies. */
let faults: Fault[] = []
let crash: { readonly id: number; readonly fault: Fault } | null = null

function intercept(id: number): void {
  const { privateCalls: calls, host } = nodes.services(id)
  const attempt = calls.attempt.bind(calls)
  calls.attempt = async (to, call, ...rest) => {
    if (isBlocked && call.name === 'IssueTicket') return null
    const send = () => attempt(to, call, ...rest)
    const fault = call.name === 'AppendCopy' ? faults.shift() : undefined
    if (fault === undefined) return await send()
    if (fault === 'late request') void sleep(host.timers, random.between(20, 500)).then(send)
    else if (fault !== 'crash before') await send()
    if (fault === 'late request' || fault === 'lost response') return null
    crash = { id, fault }
    return await new Promise(() => {})
  }
}

async function restart(id: number): Promise<void> {
  await cluster.startNode(id)
  intercept(id)
}

/** Retention runs, and the logs forget their producers. */
async function letDaysPass(days: number): Promise<void> {
  for (const id of NODES) nodes.node(id).clockSkewMs += days * DAY_MS
  await simulation.run(15_000)
  cluster.admin = await RestClient.logIn(nodes)
}

/** Carries out the crashes meanwhile. Resolves to the counters of the queue's group. */
async function until(queue: string, isDone: (counters: Record<string, number>) => boolean) {
  for (let round = 0; round < 200; round++) {
    await simulation.run(1000)
    const due = crash
    crash = null
    if (due?.fault === 'long outage') await letDaysPass(2)
    if (due !== null) await restart(due.id)
    const { body } = await cluster.call('GET', `${queue}/groups?include_deadletter=true`)
    if (body.groups !== undefined && isDone(body.groups[0])) return body.groups[0]
  }
  throw new Error(`${queue} does not reach ${isDone}`)
}

const someFaults = (): Fault[] => ['late request', 'crash before', random.pick(['crash after', 'long outage'])]

for (const id of NODES) intercept(id)
const queue_mode = random.pick(['NORMAL', 'FIFO'])
const lasting = { queue_mode, retention_seconds: 14 * 86_400 }
let dead = await cluster.createQueue({ ...lasting, name: 'dead' })
const source = await cluster.createQueue({ queue_mode, dead_letter_queue_id: dead.id, max_attempts: 1, expire: true })
const logsOf = (topic: string) => NODES.map((id) => nodes.services(id).replicas.partition(topic, 0)!.log)

await t.test('waiting dead letters outlast the retention and their leader, and are written once', async (t) => {
  isBlocked = true
  await cluster.ok('DELETE', dead.queue)
  await cluster.ok('POST', `${source.queue}/messages`, { messages: JOBS.map((body) => ({ body, key: `k${body}` })) })
  for (const _ of JOBS) await cluster.ack(source.group, await cluster.receive(source.group, 'max_msgs=1'), ['fail'])
  await cluster.send(source.queue, ['expires'])
  await letDaysPass(4)
  t.strictSame(await cluster.receive(source.group, 'time_wait=1'), [], 'other messages expire all the same')
  await restart(nodes.services(1).router.leaderOf(source.topic, 0))
  await simulation.run(15_000)
  t.strictSame(
    logsOf(source.topic).map((log) => log.logStartOffset),
    [0, 0, 0],
  )
  faults = someFaults()
  isBlocked = false
  await until(source.queue, () => logsOf(source.topic).every((log) => log.logStartOffset > 0))
  t.match(await until(source.queue, (one) => one.available_messages === 0), { produced_deadletters: JOBS.length })
  t.strictSame(faults, [])
})

await t.test('they outlast the retention of dead letters, and reach a new queue of the same name once', async (t) => {
  await letDaysPass(4)
  faults = someFaults()
  dead = await cluster.createQueue({ ...lasting, name: 'dead' })
  await until(source.queue, (one) => one.available_deadletters === 0)
  t.match(await until(dead.queue, (one) => one.produced_messages >= 0), { produced_messages: JOBS.length })
  t.strictSame(faults, [])
})

await t.test('a move task returns each once, with its content', async (t) => {
  await cluster.ok('PATCH', source.queue, { retention_seconds: lasting.retention_seconds })
  faults = ['lost response', 'late request', 'crash before', 'crash after', 'long outage']
  await cluster.ok('POST', `${dead.queue}/move-tasks`, { rate: 10 })
  await until(dead.queue, (one) => one.available_messages === 0)
  await until(source.queue, (one) => one.available_messages > 0)
  const back: unknown[] = []
  for (const _ of JOBS) back.push(...bodies(await cluster.receive(source.group, 'time_wait=3&lock_seconds=200')))
  t.match(await cluster.counters(source.queue), [{ available: JOBS.length }])
  t.strictSame(back.sort(), JOBS)
  t.strictSame(faults, [])
})
