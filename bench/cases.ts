// Every case by its name, which says all of it: FAMILY/… as in raw-produce/1024/acks1/p12/none/b16k: ready-made batches
// of 1024-byte records, acks=1, 12 partitions, no compression, batches of 16 KiB.
//
//   raw-produce/SIZE/ACKS/PARTITIONS/CODEC/BATCH   as fast as the broker answers, CPU of the client next to nothing
//   sync-produce/SIZE/PARTITIONS/default|tuned     the same with flush.messages=1: synced before it is acknowledged
//   raw-consume/SIZE/PARTITIONS/CODEC              1 GB read again and again; from the page cache
//   tail-consume/SIZE/PARTITIONS/CODEC             what was appended last, read again and again
//   encrypted/SIZE/PARTITIONS                      produce and consume on an encrypted topic, beside a clear one
//   acls/COUNT                                     produce and consume under so many ACLs, beside no authorizer
//   cores/SIZE/CODEC/BATCH                         raw-produce with acks=all on --cores 2, beside --cores 1
//   scrub/SIZE                                     a default producer while the scrub reads, beside no scrub
//   groups/COUNT                                   consumer groups at the end of one log
//   lat/RATE/SIZE/ACKS/PARTITIONS                  open loop; sync-lat/RATE/SIZE/PARTITIONS with flush.messages=1
//   lat-beside/RATE/SIZE/MB                        acks=all, while MB a second go to other partitions with acks=1
//   conns/COUNT, parts/COUNT, many-groups/COUNT, mixed/MINUTES, startup/HOW   on a broker of their own
//   delay-lateness/COUNT/RATE, delay-memory/COUNT   delayed records, on a Milena of their own
//   tls/SIZE                                       raw-produce and raw-consume over TLS, on a broker of its own
//   stalls/…                                       as raw-produce, and how long the event loop kept events waiting
//   stalls-retention/COUNT                         the same while so many partitions expire
//   stalls-cold/PARTITIONS                         … while fetches and searches by time find nothing in the page cache
//   java-…, kafkajs-…, librdkafka-…/SIZE           real clients, default settings, 6 partitions

import { randomBytes, randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { CODECS, type Codec } from '../protocol/records/layout.ts'
import { Authority } from '../test/harness/certificates.ts'
import { authorizerSettings, createAcls } from './load/acls.ts'
import { Admin } from './load/admin.ts'
import { type BrokerOptions, BrokerProcess, type Kind, type Subject } from './load/broker.ts'
import * as clients from './load/clients.ts'
import { coldReads } from './load/cold.ts'
import { connections } from './load/connections.ts'
import { consume } from './load/consume.ts'
import { twoCoresBesideOne } from './load/cores.ts'
import { delayLateness, delayMemory } from './load/delay.ts'
import { groups } from './load/groups.ts'
import { latency } from './load/latency.ts'
import { manyGroups } from './load/many-groups.ts'
import { impatient, mixed } from './load/mixed.ts'
import { partitions } from './load/partitions.ts'
import { Preload } from './load/preload.ts'
import { type ProduceOptions, produce, usual } from './load/produce.ts'
import { retention, watchful } from './load/retention.ts'
import { besideNoScrub } from './load/scrub.ts'
import { stallsDuring } from './load/stalls.ts'
import { again, cold, firstMessage } from './load/startup.ts'
import { type Load, measured } from './sampler.ts'
import { type Figures, median } from './statistics.ts'

/** Of times and sizes: 1, or less for a quick look. */
export type Scale = number
type Family = (subject: Subject, scale: Scale, parts: readonly string[]) => Promise<Figures>

const batchSizes: Readonly<Record<string, number>> = { b1k: 1024, b16k: 16_384, b128k: 131_072, b1m: 1_000_000 }
const tunings: Readonly<Record<string, number>> = { default: 16_384, tuned: 131_072 }
const flushed = { 'flush.messages': '1' }

const families: Readonly<Record<string, Family>> = {
  'raw-produce': (subject, scale, [size, acks, partitions, codec, batch = '']) => {
    const batchSize = known(batchSizes, batch)
    return producing(subject, {
      ...shape(scale, size, partitions),
      acks: acksOf(acks),
      codec: codecOf(codec),
      batchSize,
    })
  },
  'sync-produce': (subject, scale, [size, partitions, tuning = '']) => {
    const batchSize = known(tunings, tuning)
    const options = {
      ...shape(scale, size, partitions),
      acks: -1,
      shape: 'each partition',
      connections: 1,
      batchSize,
    } as const
    return producing(subject, options, flushed)
  },
  'raw-consume': (subject, scale, [size, partitions, codec]) => {
    return consuming(subject, scale, {
      ...shape(scale, size, partitions),
      codec: codecOf(codec),
      maxBytes: 1e9 * scale,
    })
  },
  'tail-consume': (subject, scale, [size, partitions, codec]) => {
    const common = shape(scale, size, partitions)
    return consuming(subject, scale, { ...common, codec: codecOf(codec), maxBytes: 4e6 * common.partitions })
  },
  encrypted: (_subject, scale, [size, partitions]) => encrypted(scale, shape(scale / 2, size, partitions)),
  acls: (_subject, scale, [count]) =>
    withBroker('milena', {}, (plain) =>
      withBroker('milena', { settings: authorizerSettings }, async (secured) => {
        await createAcls(secured.subject.bootstrap, Number(count))
        return besideNoAcls(plain.subject, secured.subject, scale)
      }),
    ),
  cores: (_subject, scale, [size, codec, batch = '']) =>
    twoCoresBesideOne({
      ...shape(scale / 2, size, 'p12'),
      // With less in flight, both nodes would only wait for their fsyncs.
      shape: 'each partition',
      connections: 4,
      codec: codecOf(codec),
      batchSize: known(batchSizes, batch),
    }),
  scrub: (_subject, scale, [size]) => besideNoScrub(Number(size), scale, producing),
  groups: (subject, scale, [count]) =>
    withTopic(subject, 12, {}, (topic) =>
      groups(subject.bootstrap, { topic, partitions: 12, groups: Number(count), pace: 5e6, seconds: 10 * scale }),
    ),
  lat: (subject, scale, [rate, size, acks, partitions]) => timing(subject, scale, { rate, size, acks, partitions }, {}),
  'sync-lat': (subject, scale, [rate, size, partitions]) =>
    timing(subject, scale, { rate, size, acks: 'acksall', partitions }, flushed),
  // For longer than the kernel keeps back what is not synced.
  'lat-beside': async (subject, scale, [rate, size, megabytes]) => {
    const bulk = { rate: String(Number(megabytes) * 62.5), size: '16000', acks: 'acks1', partitions: 'p12' }
    const [figures] = await Promise.all([
      timing(subject, scale * 4, { rate, size, acks: 'acksall', partitions: 'p1' }, {}),
      timing(subject, scale * 4, bulk, {}),
    ])
    return figures
  },
  conns: ({ kind }, scale, [count]) =>
    withBroker(kind, {}, ({ subject }) => {
      const warmUp = { ...shape(scale, '100', 'p12'), acks: 1, batchSize: 1 }
      const seconds = { idleSeconds: 5 * scale, activeSeconds: 8 * scale }
      return withTopic(subject, warmUp.partitions, {}, (topic) =>
        connections(subject, { ...seconds, topic, connections: Number(count), warmUp }),
      )
    }),
  tls: ({ kind }, scale, [size]) =>
    withBroker(kind, { credentials: new Authority().issue('CN=broker') }, ({ subject, tls }) =>
      overTls(subject, scale, { ...shape(scale, size, 'p12'), tls }),
    ),
  parts: ({ kind }, _scale, [count]) => partitions(kind, Number(count)),
  'delay-lateness': (_subject, scale, [count, rate]) =>
    withBroker('milena', {}, (broker) => delayLateness(broker, Number(count), Number(rate), 20 * scale)),
  'delay-memory': (_subject, scale, [count]) =>
    withBroker('milena', {}, (broker) => delayMemory(broker, Number(count), 15_000 * scale)),
  'many-groups': ({ kind }, _scale, [count]) => manyGroups(kind, Number(count)),
  stalls: (_subject, scale, [size, acks, partitions, codec, batch = '']) => {
    const preload = new Preload('stalls.ts')
    const common = { ...shape(scale, size, partitions), acks: acksOf(acks), codec: codecOf(codec) }
    const options = { ...common, batchSize: known(batchSizes, batch), maxBytes: Number.POSITIVE_INFINITY }
    return withBroker('milena', preload, async (broker) => {
      // In the first seconds V8 compiles both sides, in threads that take the processors for 10 to 20 ms at a time.
      await producing(broker.subject, options)
      const around = (load: () => Promise<Load>) => stallsDuring(broker, preload, load)
      return producing({ ...broker.subject, around }, options)
    })
  },
  'stalls-retention': (_subject, _scale, [count]) => {
    const preload = new Preload('stalls.ts')
    return withBroker('milena', { ...preload, settings: watchful }, (broker) =>
      retention(broker, preload, Number(count)),
    )
  },
  'stalls-cold': (_subject, scale, [partitions]) => {
    const preload = new Preload('stalls.ts')
    const fill = { ...shape(scale, '1024', partitions), acks: 1, batchSize: known(batchSizes, 'b16k') }
    return withBroker('milena', preload, (broker) => coldReads(broker, preload, fill))
  },
  mixed: ({ kind }, scale, [minutes]) =>
    withBroker(kind, { settings: impatient }, ({ subject }) => mixed(subject, Number(minutes) * scale)),
  startup: ({ kind }, _scale, [how = '']) => known({ cold, again, 'first-message': firstMessage }, how)(kind),
  java: (subject, scale, parts) => client(subject, scale, parts, clients.javaProduce, clients.javaConsume),
  kafkajs: (subject, scale, parts) => client(subject, scale / 2, parts, clients.kafkajsProduce, clients.kafkajsConsume),
  librdkafka: (subject, scale, parts) =>
    client(subject, scale, parts, clients.librdkafkaProduce, clients.librdkafkaConsume),
}

const usualLimitMs = 600_000
/** Kafka's, measured: 1,000 created and written to in 2.7 s, and once more, and opened in 6.7 s after a kill. */
const limitMsPerPartition = 30

/** How long a case may take. */
export function limitMs(name: string): number {
  const [family, count] = name.split('/')
  return usualLimitMs + (family === 'parts' ? Number(count) * limitMsPerPartition : 0)
}

/** In an order in which what needs a broker of its own comes last. */
export const allCases: readonly string[] = [
  ...['acks1', 'acksall'].flatMap((acks) =>
    ['p1', 'p12'].flatMap((p) => ['b16k', 'b1m'].map((batch) => `raw-produce/1024/${acks}/${p}/none/${batch}`)),
  ),
  ...['none', 'lz4', 'zstd'].map((codec) => `raw-produce/100/acksall/p12/${codec}/b128k`),
  ...['p1', 'p12'].flatMap((p) => ['default', 'tuned'].map((tuning) => `sync-produce/1024/${p}/${tuning}`)),
  ...['raw-consume', 'tail-consume'].flatMap((family) =>
    ['1024', '100'].flatMap((size) => ['p1', 'p12'].map((p) => `${family}/${size}/${p}/none`)),
  ),
  'raw-consume/100/p12/lz4',
  'groups/100',
  ...['1000/1024', '5000/1024', '20000/100'].flatMap((load) =>
    ['acks1', 'acksall'].map((acks) => `lat/${load}/${acks}/${load.startsWith('1000/') ? 'p1' : 'p12'}`),
  ),
  'sync-lat/100/1024/p1',
  'lat-beside/500/1024/20',
  'tls/1024',
  'conns/1000',
  'conns/10000',
  ...['java', 'kafkajs', 'librdkafka'].flatMap((name) => ['1024', '100'].map((size) => `${name}/${size}`)),
  'stalls/1024/acksall/p12/none/b16k',
  'stalls/1024/acksall/p12/none/b1m',
  'stalls-retention/2000',
  'stalls-cold/p12',
  'mixed/5',
  'startup/cold',
  'startup/again',
  'startup/first-message',
  'parts/1000',
  'parts/5000',
  'parts/10000',
  'parts/20000',
  'many-groups/1000',
]

export function runCase(name: string, subject: Subject, scale: Scale): Promise<Figures> {
  const [family = '', ...parts] = name.split('/')
  return known(families, family)(subject, scale, parts)
}

type Common = Omit<ProduceOptions, 'topic' | 'acks' | 'batchSize'>

function shape(scale: Scale, size = '', partitions = ''): Common {
  const count = partitionsOf(partitions)
  const limits = { seconds: usual.seconds * scale, maxBytes: usual.maxBytes * scale }
  return { ...usual, ...limits, recordSize: Number(size), partitions: count, connections: count === 1 ? 1 : 2 }
}

function producing(
  subject: Subject,
  options: Omit<ProduceOptions, 'topic'>,
  settings: Readonly<Record<string, string>> = {},
): Promise<Figures> {
  return withTopic(subject, options.partitions, settings, (topic) => produce(subject.bootstrap, { ...options, topic }))
}

async function consuming(
  subject: Subject,
  scale: Scale,
  options: Common,
  settings: Readonly<Record<string, string>> = {},
): Promise<Figures> {
  const fill = { ...options, acks: -1, batchSize: batchSizes['b128k']!, seconds: 20 }
  const read = { ...options, seconds: 5 * scale, maxBytes: 8e9 * scale }
  return withTopic(
    subject,
    options.partitions,
    settings,
    (topic) => consume(subject.bootstrap, { ...read, topic }),
    (topic) => produce(subject.bootstrap, { ...fill, topic }),
  )
}

/** The figures of each load under its name. The first round lets the virtual machines compile their TLS paths. */
async function overTls(subject: Subject, scale: Scale, options: Common): Promise<Figures> {
  const loads = {
    produce: () => producing(subject, { ...options, acks: 1, batchSize: known(batchSizes, 'b16k') }),
    'produce 1 MB batches': () => producing(subject, { ...options, acks: 1, batchSize: known(batchSizes, 'b1m') }),
    consume: () => consuming(subject, scale, { ...options, maxBytes: 1e9 * scale }),
  }
  const figures: Figures = {}
  for (const [name, load] of [...Object.entries(loads), ...Object.entries(loads)]) {
    const result = await load()
    for (const figure of ['MB/s', 'CPU s/GB']) figures[`${name} ${figure}`] = result[figure]!
  }
  return figures
}

/** Throughput and CPU of both kinds of topic on one broker, and the ratio of their throughputs. */
async function encrypted(scale: Scale, common: Common): Promise<Figures> {
  const directory = mkdtempSync(join(tmpdir(), 'milena-bench-key-'))
  const keyFile = join(directory, 'master.key')
  writeFileSync(keyFile, randomBytes(32).toString('base64'))
  // With acks=all the fsync would hide the cost of sealing.
  const produced = { ...common, acks: 1, batchSize: known(batchSizes, 'b16k') }
  const consumed = { ...common, maxBytes: 5e8 * scale }
  const figures: Figures = {}
  try {
    await withBroker('milena', { settings: [`milena.encryption.key.file=${keyFile}`] }, async ({ subject }) => {
      const loads = {
        produce: (settings: Record<string, string>) => producing(subject, produced, settings),
        consume: (settings: Record<string, string>) => consuming(subject, scale * 0.6, consumed, settings),
      }
      const settingsOf = (isEncrypted: boolean) => ({ 'milena.encryption.enable': String(isEncrypted) })
      // Warms up both paths, and creates the catalog.
      for (const each of [false, true]) await producing(subject, { ...produced, seconds: scale }, settingsOf(each))
      for (const [name, load] of Object.entries(loads)) {
        const [clear, sealed] = [await load(settingsOf(false)), await load(settingsOf(true))]
        for (const figure of ['MB/s', 'CPU s/GB']) {
          figures[`${name} clear ${figure}`] = clear[figure]!
          figures[`${name} encrypted ${figure}`] = sealed[figure]!
        }
        figures[`${name} encrypted ÷ clear`] = sealed['MB/s']! / clear['MB/s']!
      }
    })
  } finally {
    rmSync(directory, { recursive: true, force: true })
  }
  return figures
}

/** Medians of alternating rounds. Produce requests are small, so that the cost of authorizing them shows. */
async function besideNoAcls(plain: Subject, secured: Subject, scale: Scale): Promise<Figures> {
  const common = { ...shape(scale, '100', 'p12'), seconds: 2 * scale }
  const produced = { ...common, acks: 1, batchSize: known(batchSizes, 'b1k') }
  const loads = {
    produce: (subject: Subject) => producing(subject, produced),
    consume: (subject: Subject) => consuming(subject, scale * 0.4, { ...common, maxBytes: 2e7 * scale }),
  }
  const figures: Figures = {}
  for (const [name, load] of Object.entries(loads)) {
    const rounds: [none: Figures, acls: Figures][] = []
    // The first round warms up.
    for (let round = 0; round < 4; round++) rounds.push([await load(plain), await load(secured)])
    const middle = (side: 0 | 1, figure: string) => median(rounds.slice(1).map((round) => round[side][figure]!))
    for (const figure of ['MB/s', 'CPU s/GB']) {
      figures[`${name} without ACLs ${figure}`] = middle(0, figure)
      figures[`${name} with ACLs ${figure}`] = middle(1, figure)
    }
    figures[`${name} with ÷ without`] = middle(1, 'MB/s') / middle(0, 'MB/s')
  }
  return figures
}

function timing(
  subject: Subject,
  scale: Scale,
  parts: Readonly<Record<'rate' | 'size' | 'acks' | 'partitions', string | undefined>>,
  settings: Readonly<Record<string, string>>,
): Promise<Figures> {
  const partitions = partitionsOf(parts.partitions)
  const load = { rate: Number(parts.rate), recordSize: Number(parts.size), seconds: 12 * scale }
  return withTopic(subject, partitions, settings, (topic) =>
    latency(subject.bootstrap, { topic, partitions, acks: acksOf(parts.acks), ...load }),
  )
}

/** Produces and then consumes; the figures of both under their names. */
async function client(
  subject: Subject,
  scale: Scale,
  [size = '']: readonly string[],
  produceBy: (options: clients.ClientOptions) => Promise<Load>,
  consumeBy: (options: clients.ClientOptions) => Promise<Load>,
): Promise<Figures> {
  const recordSize = Number(size)
  const records = Math.round(((recordSize < 1000 ? 2_000_000 : 400_000) * scale) / 1000) * 1000
  const figures: Figures = {}
  const prefixed = (prefix: string, more: Figures) => {
    for (const [name, value] of Object.entries(more)) figures[`${prefix} ${name}`] = value
    return {}
  }
  await withTopic(subject, 6, {}, async (topic) => {
    const options = { bootstrap: subject.bootstrap, topic, recordSize, records }
    prefixed('produce', await measured(subject.pid, () => produceBy(options)))
    prefixed('consume', await measured(subject.pid, () => consumeBy(options)))
    return { figures: {} }
  })
  return figures
}

async function withBroker<T>(
  kind: Kind,
  options: BrokerOptions,
  use: (broker: BrokerProcess) => Promise<T>,
): Promise<T> {
  const broker = await BrokerProcess.started(kind, options)
  try {
    return await use(broker)
  } finally {
    await broker.dispose()
  }
}

/** What a case has written is gone before the next one, not a minute later, while that is measured. */
const removedAtOnce = { 'file.delete.delay.ms': '0' }

/** Measures the load on a topic of its own, which `prepare` may fill before. */
async function withTopic(
  { bootstrap, pid, around }: Subject,
  partitions: number,
  settings: Readonly<Record<string, string>>,
  load: (topic: string) => Promise<Load>,
  prepare: (topic: string) => Promise<unknown> = async () => {},
): Promise<Figures> {
  const admin = new Admin(bootstrap)
  const topic = `bench-${randomUUID()}`
  await admin.topic(topic, partitions, { ...removedAtOnce, ...settings })
  await prepare(topic)
  const run = () => load(topic)
  const figures = await measured(pid, () => (around === undefined ? run() : around(run)))
  await admin.deleteTopic(topic)
  admin.close()
  return figures
}

const partitionsOf = (part = '') => Number(part.slice(1))
const acksOf = (part = '') => (part === 'acksall' ? -1 : Number(part.slice('acks'.length)))

function codecOf(name = ''): Codec {
  const codec = CODECS.find((each) => each === name)
  if (codec === undefined) throw new Error(`no codec ${name}`)
  return codec
}

function known<T>(table: Readonly<Record<string, T>>, name: string): T {
  const value = table[name]
  if (value === undefined) throw new Error(`${name}: one of ${Object.keys(table).join(', ')}`)
  return value
}
