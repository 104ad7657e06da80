// A real broker under a low `ulimit -n`, with more partitions and then more clients than it has file descriptors.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { realHost } from '../../host/real/host.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { batchOf } from '../harness/broker.ts'
import { until } from '../harness/until.ts'
import { WireClient } from '../harness/wire-client.ts'
import { linuxOnly, startWithFileLimit } from '../low-file-limit.ts'

const WAIT = { limitMs: 30_000, pollMs: 20 }

/** Kafka clients leave 1/32 of the limit to the REST API, which must exceed the error of the broker's count. */
const FILE_LIMIT = 512
const PARTITIONS = Array.from({ length: FILE_LIMIT + 22 }, (_, index) => index)

const accepted = (offset: bigint) => PARTITIONS.map(() => [ErrorCode.NONE, offset])

/** Appends a record to every partition. Returns each partition's error code and offset. */
async function produceToAll(client: WireClient) {
  const partitionData = PARTITIONS.map((index) => ({ index, records: batchOf(['a'], { timestamp: Date.now() }) }))
  const request = { acks: -1, timeoutMs: 30_000, topicData: [{ name: 't', partitionData }] }
  const response = await client.send('Produce', 9, request)
  return response?.responses[0]?.partitionResponses.map(({ errorCode, baseOffset }) => [errorCode, baseOffset])
}

t.test('a broker short of descriptors closes idle files, then refuses clients, and recovers', linuxOnly, async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'milena-file-limit-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const module = new URL('./file-limit-broker.ts', import.meta.url)
  const broker = await startWithFileLimit<{ kafka: number; http: number; rest: string }>(
    t,
    FILE_LIMIT,
    module,
    directory,
  )
  const { network } = realHost()
  /** null: the broker has closed the connection. */
  const connect = async (): Promise<WireClient | null> => {
    const client = new WireClient(await network.connect({ host: '127.0.0.1', port: broker.printed.kafka }), 'test')
    t.teardown(() => client.close())
    return (await client.send('ApiVersions', 0, {})) === null ? null : client
  }
  const readiness = async () => {
    const response = await fetch(`http://127.0.0.1:${broker.printed.http}/readyz`)
    return { status: response.status, text: (await response.text()).trim() }
  }
  const producer = (await connect())!
  const topics = [{ name: 't', numPartitions: PARTITIONS.length, replicationFactor: 1, assignments: [], configs: [] }]
  await producer.send('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })

  t.strictSame(await produceToAll(producer), accepted(0n), 'more partitions than descriptors are served')
  t.equal((await readiness()).status, 200)

  const clients: WireClient[] = []
  while (clients.length < FILE_LIMIT) {
    const client = await connect()
    if (client === null) break
    clients.push(client)
  }
  t.ok(clients.length > FILE_LIMIT / 4, `idle files made room for ${clients.length} clients`)
  await until('the refusal is logged', () => /connection refused .*open files \(ulimit -n\)/.test(broker.log()), WAIT)
  t.strictSame(await readiness(), { status: 503, text: 'too many open files: new connections are refused' })
  t.strictSame(await produceToAll(producer), accepted(1n), 'a connected client is still served')
  // The service may still be loading its modules, whose descriptors take that room until the next count.
  const isRestServed = () =>
    fetch(`${broker.printed.rest}/v3`).then(
      ({ ok }) => ok,
      () => false,
    )
  const isServed = await until('the REST API', isRestServed, WAIT).catch((error) => error)
  t.equal(isServed, true, 'Kafka clients leave room for the REST API', { log: broker.log() })

  for (const client of clients) client.close()
  await until('it is ready again when the clients have left', async () => (await readiness()).status === 200, WAIT)
  t.not(await connect(), null)
})
