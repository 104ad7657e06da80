// npm run bench -- sqs [--rounds N] [--seconds N] [--workers N]: workers send, receive and delete batches of 10
// messages of 100 bytes through Milena's SQS API, its REST API, and ElasticMQ. Milena fsyncs; ElasticMQ has only
// memory. All run in a network namespace with loopback alone, which needs root.
//
// With --against DIR, the two APIs of another checkout take the place of ElasticMQ, and this checkout's REST API also
// runs with 100 messages in a call.

import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { freePorts } from '../../test/clients/brokers.ts'
import { isInsidePrivateNetwork, rerunInPrivateNetwork } from '../../test/clients/cluster/network.ts'
import { run, sleep } from '../../test/clients/harness.ts'
import { jarsOfPom } from '../../test/clients/java/kafka.ts'
import { Child } from '../../test/harness/child.ts'
import { until } from '../../test/harness/until.ts'
import { disposeAll } from '../load/broker.ts'
import { describe, machine } from '../machine.ts'
import { cpuSeconds, type Load, measured } from '../sampler.ts'
import { type Figures, median } from '../statistics.ts'
import { markdown } from '../table.ts'
import { HttpConnection } from './http-connection.ts'
import { Service } from './service.ts'
import { type AccessKey, BATCH_LENGTH, SqsQueue } from './sqs-queue.ts'

const LARGE_BATCH_LENGTH = 100
const BODY = 'x'.repeat(100)
/** A runtime needs about this many rounds to compile the hot code. */
const WARM_UP_ROUNDS = { jvm: 4, node: 2 }
const MAX_IDLE_WAIT_MS = 10_000
const COLUMNS = ['messages/s', 'CPU µs/record', 'client CPU µs/record', 'CPU cores', 'others cores']

interface Subject {
  readonly address: string
  readonly pid: number
  /** Sends a batch, and receives and deletes up to one. Resolves to the number of deleted messages. */
  cycle(connection: HttpConnection): Promise<number>
}

interface Shape {
  readonly rounds: number
  readonly seconds: number
  readonly workers: number
}

type Round = Record<string, Figures>

export async function sqs(args: readonly string[]): Promise<void> {
  const number = (value: number) => ({ type: 'string', default: `${value}` }) as const
  const options = { rounds: number(5), seconds: number(5), workers: number(32), against: { type: 'string' } } as const
  const { values } = parseArgs({ args: [...args], options })
  const shape = { rounds: Number(values.rounds), seconds: Number(values.seconds), workers: Number(values.workers) }
  try {
    const tables = await (values.against === undefined ? besideElasticMq(shape) : besideCheckout(values.against, shape))
    process.stdout.write(`${describe(machine())}\n\n${tables}`)
  } finally {
    await disposeAll()
  }
}

async function besideCheckout(checkout: string, shape: Shape): Promise<string> {
  const [own, other] = [await milenaSubjects(), await milenaSubjects(resolve(checkout))]
  const service = await startService()
  // The code that runs once for each call gets hot only after many calls, of which large batches make few.
  await load(await restSubject(service), { ...shape, seconds: 2 * WARM_UP_ROUNDS.node * shape.seconds })
  const large = await restSubject(service, LARGE_BATCH_LENGTH)
  const subjects = {
    SQS: own.SQS,
    'other SQS': other.SQS,
    REST: own.REST,
    'other REST': other.REST,
    'REST of 100': large,
  }
  return report(await alternate(subjects, shape, WARM_UP_ROUNDS.node), [
    ['SQS', 'other SQS'],
    ['REST', 'other REST'],
    ['REST of 100', 'other REST'],
  ])
}

async function besideElasticMq(shape: Shape): Promise<string> {
  const jars = await jarsOfPom(join(import.meta.dirname, 'elasticmq.xml'), 'elasticmq')
  if (!isInsidePrivateNetwork()) process.exit(await rerunInPrivateNetwork())
  await run('ip', ['link', 'set', 'lo', 'up'])

  const own = await milenaSubjects()
  const [port] = await freePorts(1)
  const settings = [`rest-sqs.bind-port=${port}`, 'rest-sqs.bind-hostname=127.0.0.1', 'rest-stats.enabled=false']
  const properties = settings.map((setting) => `-D${setting}`)
  const elasticMq = new Child('java', ['-Xmx1G', ...properties, '-cp', `${jars}/*`, 'org.elasticmq.server.Main'])
  try {
    await until('ElasticMQ has started', () => elasticMq.lines.some((line) => /ElasticMQ server .*started/.test(line)))
    const ElasticMQ = await sqsSubject(`127.0.0.1:${port}`, elasticMq.pid!, { access: 'dummy', secret: 'dummy' })
    return report(await alternate({ ...own, ElasticMQ }, shape, WARM_UP_ROUNDS.jvm), [
      ['SQS', 'REST'],
      ['SQS', 'ElasticMQ'],
    ])
  } finally {
    elasticMq.kill('SIGKILL')
  }
}

/** By default a queue of REST has three partitions, and one of SQS has one. */
const startService = (checkout?: string) => Service.start(['milena.queues.partitions=1'], checkout)

async function milenaSubjects(checkout?: string) {
  const service = await startService(checkout)
  return {
    SQS: await sqsSubject(service.address, service.broker.pid, await service.session.createAccessKey()),
    REST: await restSubject(service),
  }
}

async function alternate(subjects: Record<string, Subject>, shape: Shape, warmUpRounds: number): Promise<Round[]> {
  const rounds: Round[] = []
  for (let round = -warmUpRounds; round < shape.rounds; round++) {
    const figures: Round = {}
    for (const [name, subject] of Object.entries(subjects)) {
      figures[name] = await measured(subject.pid, () => load(subject, shape))
      // A server goes on compiling after its round, on the cores that the next subject needs.
      await untilIdle(subject.pid)
    }
    if (round >= 0) rounds.push(figures)
  }
  return rounds
}

async function untilIdle(pid: number): Promise<void> {
  for (let waitedMs = 0, before = 0; waitedMs < MAX_IDLE_WAIT_MS && cpuSeconds(pid) - before > 0.02; waitedMs += 250) {
    before = cpuSeconds(pid)
    await sleep(250)
  }
}

async function load({ address, cycle }: Subject, { workers, seconds }: Shape): Promise<Load> {
  const [startedAt, cpuBefore] = [performance.now(), process.cpuUsage()]
  let records = 0
  const lanes = Array.from({ length: workers }, async () => {
    const connection = await HttpConnection.open(address)
    while (performance.now() < startedAt + seconds * 1000) {
      const deleted = await cycle(connection)
      records += deleted
    }
    connection.close()
  })
  await Promise.all(lanes)
  const rate = (records * 1000) / (performance.now() - startedAt)
  const { user, system } = process.cpuUsage(cpuBefore)
  return { records, figures: { 'messages/s': rate, 'client CPU µs/record': (user + system) / records } }
}

/** A ratio is taken within each round, because the machine's speed drifts. */
function report(rounds: readonly Round[], pairs: readonly (readonly [string, string])[]): string {
  const medians = Object.keys(rounds[0]!).map((name) => [
    name,
    ...COLUMNS.map((column) => median(rounds.map((round) => round[name]![column]!))),
  ])
  const ratios = pairs.flatMap(([one, other]) =>
    COLUMNS.slice(0, 2).map((column) => {
      const all = rounds.map((round) => round[one]![column]! / round[other]![column]!)
      return [`${column}, ${one} ÷ ${other}`, median(all), Math.min(...all), Math.max(...all)]
    }),
  )
  return [
    markdown({ title: 'Send, receive and delete', columns: ['API', ...COLUMNS], rows: medians }),
    markdown({ title: 'Ratios', columns: ['figure', 'median', 'lowest', 'highest'], rows: ratios }),
  ].join('\n')
}

async function sqsSubject(address: string, pid: number, key: AccessKey): Promise<Subject> {
  const queue = await SqsQueue.create(address, key, 'sqs')
  const bodies = Array<string>(BATCH_LENGTH).fill(BODY)
  const cycle = async (connection: HttpConnection) => {
    await queue.send(connection, bodies)
    const received = await queue.receive(connection)
    await queue.delete(connection, received)
    return received.length
  }
  return { address, pid, cycle }
}

async function restSubject(service: Service, length = BATCH_LENGTH): Promise<Subject> {
  const { path, groupPath } = await service.createQueue(`rest-${length}`)
  const messages = Array.from({ length }, () => ({ body: BODY }))
  const cycle = async (connection: HttpConnection) => {
    const sent = await connection.send(service.request('POST', `${path}/messages`, { messages }))
    if (sent.includes('"state":1')) throw new Error(`a message is refused: ${sent}`)
    const receiving = service.request('GET', `${groupPath}/messages?time_wait=1&max_msgs=${length}`)
    const received: { handler: string }[] = JSON.parse(await connection.send(receiving))
    if (received.length === 0) return 0
    const message = received.map(({ handler }) => ({ handler, status: 'success' }))
    const { success } = JSON.parse(await connection.send(service.request('POST', `${groupPath}/ack`, { message })))
    if (success !== message.length) throw new Error(`${success} of ${message.length} messages are confirmed`)
    return message.length
  }
  return { address: service.address, pid: service.broker.pid, cycle }
}
