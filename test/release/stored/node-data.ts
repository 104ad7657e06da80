// The data directory of a single node, however the release's process has ended.

import assert from 'node:assert/strict'
import { existsSync, globSync, readFileSync, truncateSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { DELAY_HEADER } from '../../../protocol/records/queue-headers.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { type Side, sideAt } from '../../clients/mirror/clusters.ts'
import { assertServed, type Served } from '../../clients/served.ts'
import { eventually, until } from '../../harness/until.ts'
import { CURRENT } from '../builds.ts'
import { Client } from '../client.ts'
import { ServiceData } from '../service-data.ts'
import { assertWritten, read, resume, type Sessions, write } from '../workload.ts'
import { CHECKED_AT } from './sandbox.ts'
import { type Case, SERVICE, withBroker, withService } from './turns.ts'

export interface Filled {
  readonly sessions: Sessions
  readonly state: Served
}

export async function fill(client: Client): Promise<Filled> {
  const [sessions, state] = [await write(client), await read(client)]
  assertWritten(state)
  return { sessions, state }
}

/** Of all partitions. kcat cannot read them, because its timed waits do not follow the sandbox's clock. */
export async function valuesOf({ bootstrap }: Side, topic: string): Promise<string[]> {
  const client = await Client.connect(Number(bootstrap.split(':')[1]))
  const { topics } = await client.ask('Metadata', 12, { topics: [{ name: topic }], allowAutoTopicCreation: false })
  const values: string[] = []
  for (const { partitionIndex: partition } of topics[0]!.partitions) {
    const request = {
      replicaId: -1,
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, timestamp: -2n }] }],
    }
    let next = Number((await client.ask('ListOffsets', 7, request)).topics[0]!.partitions[0]!.offset)
    await until(`the end of ${topic}`, async () => {
      const partitions = [{ partition, fetchOffset: BigInt(next), partitionMaxBytes: 1 << 20 }]
      const request = { maxWaitMs: 100, minBytes: 1, isolationLevel: 0, topics: [{ topic, partitions }] }
      const { records, highWatermark } = (await client.ask('Fetch', 11, request)).responses[0]!.partitions[0]!
      for (const { offset, value } of readRecords(records)) {
        if (offset >= next) values.push(Buffer.from(value ?? '').toString())
        next = Math.max(next, offset + 1)
      }
      return next >= highWatermark
    })
  }
  client.close()
  return values
}

function ending(signal: NodeJS.Signals, afterwards?: (data: string) => void): Case<Filled> {
  return {
    since: 1,
    async write({ checkout }) {
      const filled = await withBroker(checkout, 'data', signal, fill)
      afterwards?.('data')
      return filled
    },
    async check({ sessions, state }) {
      const resumed = await withBroker(CURRENT, 'data', 'SIGTERM', async (client) => {
        assertServed(await read(client), state)
        await resume(client, sessions)
        return read(client)
      })
      // The logs now hold the records of both versions.
      await withBroker(CURRENT, 'data', 'SIGTERM', async (client) => assertServed(await read(client), resumed))
    },
  }
}

export const cleanStop = ending('SIGTERM')
export const killed = ending('SIGKILL')
export const powerFailure = ending('SIGKILL', loseUnsynced)

/**
 * kill -9 spares the page cache, and a power failure does not. This cuts from each segment the trailing batches that
 * are in the journal: the broker had not fsynced them in the segment.
 */
function loseUnsynced(data: string): void {
  const journal = Buffer.concat([0, 1].map((index) => readFileSync(join(data, `.milena-journal-${index}`))))
  const cut = new Set<string>()
  for (const path of globSync('*/*.log', { cwd: data })) {
    const batches = batchesOf(readFileSync(join(data, path)))
    const kept = batches.slice(0, batches.findLastIndex((batch) => !journal.includes(batch)) + 1)
    if (kept.length === batches.length) continue
    truncateSync(join(data, path), Buffer.concat(kept).length)
    cut.add(dirname(path))
  }
  for (const topic of ['orders', 'payments', '__consumer_offsets', '__transaction_state', '__share_group_state']) {
    assert.ok(cut.has(`${topic}-0`), `the journal holds no batch of ${topic}, so its replay would not be tested`)
  }
}

/** A batch begins with its base offset (8 bytes) and the length of the rest (4 bytes). */
function batchesOf(segment: Buffer): Buffer[] {
  const batches: Buffer[] = []
  for (let start = 0; start < segment.length; start += batches.at(-1)!.length) {
    batches.push(segment.subarray(start, start + 12 + segment.readInt32BE(start + 8)))
  }
  return batches
}

export const service: Case<ServiceData['written']> = {
  since: 2,
  async write({ checkout }) {
    const use = (_: Client, bootstrap: string) => ServiceData.write(SERVICE, bootstrap)
    return (await withBroker(checkout, 'data', 'SIGKILL', use, withService())).written
  },
  check(written) {
    const data = new ServiceData(written)
    const use = async (_: Client, bootstrap: string) => {
      await data.check(SERVICE, bootstrap)
      await data.resume(SERVICE, bootstrap)
    }
    return withBroker(CURRENT, 'data', 'SIGTERM', use, withService())
  },
}

/** The first segment is rewritten from the middle of a batch, which belongs to an aborted transaction. */
export const erased: Case<void> = {
  since: 5,
  write({ checkout }) {
    const erase = async (client: Client) => {
      await client.setConfig(RESOURCE.broker, '', 'milena.erasure.delay.ms', '100')
      await client.createTopic('orders')
      await client.findCoordinator(1)
      const producer = await client.initProducer('aborted')
      await client.produce('orders', ['erased', 'aborted'], { ...producer, baseSequence: 0, compression: 'gzip' })
      await client.endTransaction(producer, false)
      await client.produce('orders', ['kept'])
      const topics = [{ name: 'orders', partitions: [{ partitionIndex: 0, offset: 1n }] }]
      await client.ask('DeleteRecords', 2, { topics, timeoutMs: 60_000 })
      await until('the rewrite', () => existsSync(`data/orders-0/${'1'.padStart(20, '0')}.log`))
    }
    return withBroker(checkout, 'data', 'SIGKILL', erase, ['log.cleaner.backoff.ms=50'])
  },
  check: () =>
    withBroker(CURRENT, 'data', 'SIGTERM', async (client) => {
      await client.produce('orders', ['later'])
      const { read_uncommitted, read_committed } = (await read(client)).topics[0]!.partitions[0]!
      const shown = [read_uncommitted, read_committed].map((all) => all.map((one) => `${one[0]} ${one[3]}`).join())
      assert.deepEqual(shown, ['1 aborted,3 kept,4 later', '3 kept,4 later'])
    }),
}

const INLET = 'jobs.delayed'

async function sendDelayed({ client }: Side, ...delays: [value: string, delayMs: number][]): Promise<void> {
  const records = delays.map(([value, delayMs]) => {
    const headers = [{ key: DELAY_HEADER, value: Buffer.from(String(delayMs)) }]
    return { partition: 0, key: null, value: Buffer.from(value), headers }
  })
  await produceRecords(client, INLET, records)
}

async function expectReleased(side: Side, expected: readonly string[]): Promise<void> {
  await eventually('all releases', async () => (await valuesOf(side, 'view')).length >= expected.length)
  for (const topic of ['jobs', 'view']) assert.deepEqual((await valuesOf(side, topic)).sort(), expected.toSorted())
}

/** An inlet from which released records were compacted away, and a view. Expects what is due by the check. */
export const compactedInlet: Case<string[]> = {
  since: 5,
  write({ checkout }) {
    const use = async (_: Client, bootstrap: string) => {
      const side = sideAt(bootstrap)
      const configs = { 'milena.delay.enable': 'true', 'milena.delay.max.bytes': '40000' }
      await createTopic(side.client, { name: 'jobs', partitions: 1, configs })
      await createTopic(side.client, { name: 'view', partitions: 1, configs: { 'milena.view.source': 'jobs' } })
      await sendDelayed(side, ['tomorrow', 86_400_000], ['first', 0])
      const sent = ['first']
      await expectReleased(side, sent)
      const large = 'large'.padEnd(6000, '.')
      await sendDelayed(side, [large, 0], ['later', Date.parse(CHECKED_AT) - Date.now()])
      sent.push(large, 'later')
      const isCompacted = async () => {
        // The cleaner looks at an inlet of one segment only after an append.
        sent.push(`small ${sent.length}`)
        await sendDelayed(side, [sent.at(-1)!, 0])
        return !globSync(`data/${INLET}-0/*.log`).some((path) => readFileSync(path).includes(large))
      }
      await eventually('a compaction', isCompacted, { pollMs: 500, limitMs: 40_000 })
      return sent
    }
    return withBroker(checkout, 'data', 'SIGKILL', use, ['log.cleaner.backoff.ms=200'])
  },
  check: (sent) =>
    withBroker(CURRENT, 'data', 'SIGTERM', async (_, bootstrap) => {
      const side = sideAt(bootstrap)
      await expectReleased(side, sent)
      await sendDelayed(side, ['last', 0])
      await expectReleased(side, [...sent, 'last'])
    }),
}
