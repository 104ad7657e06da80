// The table of docs/reference/metrics.md, from a scrape of an embedded broker. Only samples show a metric's labels, and
// a metric without samples is not scraped, so the workload here must give every metric one.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { Broker } from '../../broker/assembly/broker.ts'
import { callMirrors } from '../../client/admin/mirrors.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { connectWith } from '../../client/connection/stored-login.ts'
import { realHost } from '../../host/real/host.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { Authority, pemProperties } from '../../test/harness/certificates.ts'
import { WireClient } from '../../test/harness/wire-client.ts'
import { code, type Sections, table } from './markdown.ts'

const HOST = '127.0.0.1'
const NAME = 'docs'
const TIMEOUT_MS = 30_000
const RETRY_MS = 20
const LATE_METRICS = ['milena_remote_snapshot_age_seconds', 'milena_mirror_lag_offsets', 'milena_mirror_fetched']
const GROUP_KEY = 0
const TRANSACTION_KEY = 1

export async function metricSections(): Promise<Sections> {
  return { metrics: metricsTable(await scrape()) }
}

async function scrape(): Promise<string> {
  const url = `http://${HOST}:${await freePort()}`
  const listeners = `PLAINTEXT://${HOST}:0,SSL://${HOST}:0`
  const tls = pemProperties(new Authority().issue('CN=broker'))
  const bucket = mkdtempSync(join(tmpdir(), 'milena-docs-'))
  const tiering = { 'remote.log.storage.system.enable': true, 'milena.remote.url': pathToFileURL(bucket).href }
  const broker = await Broker.start({ properties: { 'milena.http.listeners': url, listeners, ...tls, ...tiering } })
  const source = await Broker.start()
  try {
    const port = broker.listeners[0]!.address.port
    const client = new WireClient(await realHost().network.connect({ host: HOST, port }), NAME)
    await createMirror(source.bootstrap, `${HOST}:${port}`)
    await runWorkload(client)
    let text = ''
    await untilAccepted('the first snapshot, or the mirror', async () => {
      const response = await fetch(`${url}/metrics`, { headers: { connection: 'close' } })
      if (!response.ok) throw new Error(`/metrics returned ${response.status}`)
      text = await response.text()
      return LATE_METRICS.every((name) => text.includes(name)) ? ErrorCode.NONE : undefined
    })
    return text
  } finally {
    await broker.stop()
    await source.stop()
    rmSync(bucket, { recursive: true })
  }
}

async function createMirror(source: string, target: string): Promise<void> {
  const [from, to] = [await connectWith(realHost(), [source], {}), await connectWith(realHost(), [target], {})]
  await createTopic(from, { name: 'mirrored' })
  await callMirrors(to, 'create', { name: NAME, settings: { source: [source] } })
  // This renews the status that the metrics come from.
  await callMirrors(to, 'describe', { name: NAME })
  from.close()
  to.close()
}

/** Produces, fetches, uses an old version, commits an offset and registers a transactional id. */
async function runWorkload(client: WireClient): Promise<void> {
  const configs = [{ name: 'remote.storage.enable', value: 'true' }]
  const topic = { name: NAME, numPartitions: 1, replicationFactor: 1, assignments: [], configs }
  const created = await client.send('CreateTopics', 7, { topics: [topic], timeoutMs: TIMEOUT_MS, validateOnly: false })
  if (created?.topics[0]?.errorCode !== ErrorCode.NONE) throw new Error('the topic was not created')
  await untilAccepted('Produce', async () => {
    const records = buildBatch({
      timestamp: Date.now(),
      records: [{ key: null, value: new Uint8Array(1), headers: [] }],
    })
    const topicData = [{ name: NAME, partitionData: [{ index: 0, records }] }]
    const response = await client.send('Produce', 9, { acks: -1, timeoutMs: TIMEOUT_MS, topicData })
    return response?.responses[0]?.partitionResponses[0]?.errorCode
  })
  await untilAccepted('Fetch', async () => {
    const topics = [{ topic: NAME, partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1024 }] }]
    const response = await client.send('Fetch', 4, { maxWaitMs: TIMEOUT_MS, minBytes: 1, isolationLevel: 0, topics })
    return response?.responses[0]?.partitions[0]?.errorCode
  })
  await client.send('ListOffsets', 0, { replicaId: -1, topics: [] })
  await untilAccepted('OffsetCommit', async () => {
    await client.send('FindCoordinator', 4, { keyType: GROUP_KEY, coordinatorKeys: [NAME] })
    const topics = [{ name: NAME, partitions: [{ partitionIndex: 0, committedOffset: 1n, committedMetadata: null }] }]
    const response = await client.send('OffsetCommit', 8, { groupId: NAME, memberId: '', topics })
    return response?.topics[0]?.partitions[0]?.errorCode
  })
  await untilAccepted('InitProducerId', async () => {
    await client.send('FindCoordinator', 4, { keyType: TRANSACTION_KEY, coordinatorKeys: [NAME] })
    const response = await client.send('InitProducerId', 2, { transactionalId: NAME, transactionTimeoutMs: TIMEOUT_MS })
    return response?.errorCode
  })
}

/** New partitions and coordinators return retriable errors until they have loaded. */
async function untilAccepted(api: string, send: () => Promise<number | undefined>): Promise<void> {
  let errorCode: number | undefined
  for (let waitedMs = 0; waitedMs < TIMEOUT_MS; waitedMs += RETRY_MS) {
    errorCode = await send()
    if (errorCode === ErrorCode.NONE) return
    await sleep(RETRY_MS)
  }
  throw new Error(`${api} kept failing with error code ${errorCode}`)
}

async function freePort(): Promise<number> {
  const server = createServer().listen(0, HOST)
  await once(server, 'listening')
  const address = server.address()
  await once(server.close(), 'close')
  if (address === null || typeof address === 'string') throw new Error('the listener has no port')
  return address.port
}

function metricsTable(exposition: string): string {
  const families = exposition.matchAll(/^# HELP (\w+) (.*)\n# TYPE \1 (\w+)\n((?:\w.*\n)+)/gm)
  const sorted = [...families].sort(([, a = ''], [, b = '']) => (a < b ? -1 : 1))
  const rows = sorted.map(([, name = '', help = '', type = '', samples = '']) => {
    const labels = new Set([...samples.matchAll(/[{,](\w+)="/g)].map(([, label = '']) => code(label)))
    return [code(name), type, [...labels].join(', '), help]
  })
  return table(['Metric', 'Type', 'Labels', 'Meaning'], rows)
}
