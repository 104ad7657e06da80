// npm run bench -- schemas: what schema validation costs a topic's producers, and a bystander beside them.
//
// With --against DIR it measures only a topic without validation, on this checkout and on the other one.

import { resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { buildBatch } from '../protocol/records/builder.ts'
import { frame } from '../schemas/framing.ts'
import { parseSchema } from '../schemas/parse.ts'
import { freePorts } from '../test/clients/brokers.ts'
import { retried } from '../test/harness/until.ts'
import { Admin } from './load/admin.ts'
import { BrokerProcess, disposeAll } from './load/broker.ts'
import { recordsPerBatch } from './load/frames.ts'
import { latency } from './load/latency.ts'
import { produce, usual } from './load/produce.ts'
import { cpuSeconds } from './sampler.ts'
import { median } from './statistics.ts'
import { markdown } from './table.ts'

const RECORD_SIZE = 1024
const LOAD = { ...usual, partitions: 4, acks: 1, recordSize: RECORD_SIZE, batchSize: 16_384, connections: 4 }
const BYSTANDER = { topic: 'bystander', partitions: 1, acks: 1, recordSize: RECORD_SIZE, rate: 1000 }
const CONFIGS = {
  plain: {},
  ids: { 'confluent.value.schema.validation': 'true' },
  content: { 'milena.value.content.validation': 'true' },
}
type Topic = keyof typeof CONFIGS
/** Keeps the data of all rounds from filling the disk. */
const RETENTION = {
  'segment.bytes': String(64 << 20),
  'retention.bytes': String(64 << 20),
  'file.delete.delay.ms': '0',
}
const SETTINGS = ['log.retention.check.interval.ms=1000', 'log.initial.task.delay.ms=0']

/** Twenty fields: ten strings, of which five are optional, five longs and five doubles. */
const TYPES = ['string', ['null', 'string'], 'long', 'double'] as const
const FIELDS = Array.from({ length: 20 }, (_, index) => ({ name: `field${index}`, type: TYPES[index % TYPES.length]! }))
const SCHEMA = JSON.stringify({ type: 'record', name: 'Event', fields: FIELDS })

/** Every topic gets this batch. It names the schema 1, the first that a registry issues. */
async function avroBatch(): Promise<Uint8Array> {
  const schema = await parseSchema({ type: 'AVRO', text: SCHEMA })
  const encode = (padding: number) => {
    const memberOf = (type: unknown, index: number) =>
      type === 'long' ? 1e6 + index : type === 'double' ? index / 7 : 'x'.repeat(index === 0 ? 90 + padding : 90)
    const members = FIELDS.map(({ name, type }, index) => [name, memberOf(type, index)])
    return frame(1, schema.encode(JSON.stringify(Object.fromEntries(members))))
  }
  const value = encode(RECORD_SIZE - encode(0).length)
  const records = Array.from({ length: recordsPerBatch(LOAD.batchSize, RECORD_SIZE) }, () => ({ key: null, value }))
  return buildBatch({ records, timestamp: Date.now() })
}

async function startBroker(topics: readonly Topic[], checkout?: string): Promise<BrokerProcess> {
  const url = `http://127.0.0.1:${await freePorts(1)}`
  const broker = await BrokerProcess.started('milena', {
    checkout,
    settings: [...SETTINGS, `milena.registry.listeners=${url}`],
  })
  const admin = new Admin(broker.bootstrap)
  await admin.topic(BYSTANDER.topic, BYSTANDER.partitions)
  for (const topic of topics) {
    await admin.topic(topic, LOAD.partitions, { ...RETENTION, ...CONFIGS[topic] })
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schema: SCHEMA }),
    }
    const response = await retried(() => fetch(`${url}/subjects/${topic}-value/versions`, request))
    if (!response.ok) throw new Error(`the schema was not registered: ${await response.text()}`)
  }
  admin.close()
  return broker
}

/** Returns each side's results. The order is reversed in every other round, and the first round does not count. */
async function alternate<Result>(rounds: number, sides: readonly (() => Promise<Result>)[]): Promise<Result[][]> {
  const results = sides.map((): Result[] => [])
  for (let round = 0; round <= rounds; round++) {
    const order = [...sides.entries()]
    for (const [index, side] of round % 2 === 0 ? order : order.reverse()) results[index]!.push(await side())
  }
  return results.map((all) => all.slice(1))
}

function row(name: string, values: readonly number[]) {
  return [name, median(values), Math.min(...values), Math.max(...values)]
}

const ratios = (above: readonly number[], below: readonly number[]) => above.map((one, index) => one / below[index]!)

export async function schemas(args: readonly string[]): Promise<void> {
  const options = {
    against: { type: 'string' },
    rounds: { type: 'string', default: '7' },
    seconds: { type: 'string', default: '1.5' },
  } as const
  const { values } = parseArgs({ args: [...args], options })
  const [rounds, seconds] = [Number(values.rounds), Number(values.seconds)]
  const batch = await avroBatch()
  const load = async ({ bootstrap, pid }: BrokerProcess, topic: Topic, forSeconds = seconds) => {
    const cpuBefore = cpuSeconds(pid)
    const done = await produce(bootstrap, { ...LOAD, topic, batch, seconds: forSeconds, maxBytes: Infinity })
    return { rate: done.figures['records/s']!, perCpuSecond: done.records! / (cpuSeconds(pid) - cpuBefore) }
  }
  type Loads = readonly Awaited<ReturnType<typeof load>>[]
  const compared = (name: string, above: Loads, below: Loads) =>
    (['rate', 'perCpuSecond'] as const).map((figure) =>
      row(
        figure === 'rate' ? name : 'the same, per second of CPU time',
        ratios(
          above.map((one) => one[figure]),
          below.map((one) => one[figure]),
        ),
      ),
    )
  const rows = []
  try {
    if (values.against !== undefined) {
      const brokers = [await startBroker(['plain']), await startBroker(['plain'], resolve(values.against))]
      const [ours, theirs] = await alternate(
        rounds,
        brokers.map((broker) => () => load(broker, 'plain')),
      )
      rows.push(...compared('without validation ÷ the other checkout', ours!, theirs!))
    } else {
      const topics = ['plain', 'ids', 'content'] as const
      const broker = await startBroker(topics)
      const [plain, ids, content] = await alternate(
        rounds,
        topics.map((topic) => () => load(broker, topic)),
      )
      // The bystander warms up for a moment before it measures.
      const beside = async (topic: Topic) => {
        const [{ figures }] = await Promise.all([
          latency(broker.bootstrap, { ...BYSTANDER, seconds }),
          load(broker, topic, seconds + 1),
        ])
        return figures['ack p99 ms']!
      }
      const [besidePlain, besideContent] = await alternate(rounds, [() => beside('plain'), () => beside('content')])
      rows.push(
        row(
          'without validation, records/s',
          plain!.map(({ rate }) => rate),
        ),
        ...compared('with the check of ids ÷ without', ids!, plain!),
        row(
          'with the check of content, records/s',
          content!.map(({ rate }) => rate),
        ),
        ...compared('with the check of content ÷ without', content!, plain!),
        row("a bystander's p99 beside the check of content, ms", besideContent!),
        row("a bystander's p99 beside a topic without validation, ms", besidePlain!),
        row('the first ÷ the second', ratios(besideContent!, besidePlain!)),
      )
    }
  } finally {
    await disposeAll()
  }
  process.stdout.write(
    `${markdown({ title: 'Schema validation', columns: ['figure', 'median', 'min', 'max'], rows })}\n`,
  )
}
