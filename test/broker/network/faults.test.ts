// Clients that do everything wrong, or go in the middle of it, on a disk that fails now and then: in the end all
// memory that was counted has come back, no request is left, and nobody was ever told another one's bytes.

import t from 'tap'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import type { Simulation } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readRecords } from '../../../protocol/records/record.ts'
import { Client, SimulatedBroker } from '../../harness/broker.ts'
import { seed } from '../../host/implementations.ts'
import { get, HTTP_PORT } from '../metrics/endpoints/scraper.ts'

const TOPICS = ['a', 'b', 'c']
const PARTITIONS = 3
const CLIENTS = 12
const STEPS = 10
/** Of reads and writes of the topics' logs. */
const FAULT_RATE = 0.003
/** Of a request that its client has left behind. */
const LONGEST_WAIT_MS = 40_000

const PROPERTIES = {
  'milena.http.listeners': `http://broker:${HTTP_PORT}`,
  'log.segment.bytes': '1100000',
  'queued.max.request.bytes': '3000000',
  'milena.queued.max.response.bytes': '3000000',
  'max.incremental.fetch.session.cache.slots': '5',
  'transaction.state.log.num.partitions': '1',
}

class Misuser {
  readonly #simulation: Simulation
  readonly #random: SeededRandom
  readonly #name: string
  #client: Client | null = null
  #session = { id: 0, epoch: 0 }

  constructor(simulation: Simulation, name: string) {
    this.#simulation = simulation
    this.#random = simulation.random.fork()
    this.#name = name
  }

  async run(): Promise<void> {
    for (let step = 0; step < STEPS; step++) await this.#step()
    this.#client?.close()
  }

  async #step(): Promise<void> {
    const random = this.#random
    if (this.#client === null || this.#client.isClosed) {
      const { host } = this.#simulation.node('client')
      this.#client = new Client(
        this.#simulation,
        await host.network.connect({ host: 'broker', port: 9092 }),
        this.#name,
      )
      this.#session = { id: 0, epoch: 0 }
    }
    const client = this.#client
    if (random.chance(0.1)) await this.#askInVain(client)
    const responses: Promise<unknown>[] = []
    for (let count = random.below(5); count >= 0; count--) responses.push(this.#lookUp(client))
    if (random.chance(0.2)) {
      await this.#pause(random.below(50))
      if (random.chance(0.5)) client.write(random.fill(new Uint8Array(random.below(100))))
      else {
        const frame = client.frame('Produce', 9, this.#produced())
        client.write(frame.subarray(0, random.below(frame.length)))
      }
      await this.#pause(random.below(20))
      client.close()
    }
    await Promise.all(responses)
  }

  /** Takes no answers, and goes in the end. */
  async #askInVain(client: Client): Promise<void> {
    const random = this.#random
    const { host } = this.#simulation.node('client')
    const connection = await host.network.connect({ host: 'broker', port: 9092 })
    for (let count = random.below(20); count >= 0; count--) {
      const frame = random.chance(0.3)
        ? client.frame('Produce', 9, this.#produced())
        : client.frame('Fetch', 11, this.#fetched({ id: 0, epoch: random.below(2) - 1 }, 3_000_000))
      connection.write([frame])
      if (random.chance(0.2)) await this.#pause(random.below(100))
    }
    await this.#pause(random.below(random.chance(0.2) ? 60_000 : 1000))
    connection.destroy()
  }

  #pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#simulation.schedule(ms, resolve)
    })
  }

  #lookUp(client: Client): Promise<unknown> {
    const random = this.#random
    const topic = this.#topic()
    const index = random.below(PARTITIONS + 1)
    if (random.chance(0.5)) {
      const produced = this.#produced()
      if (produced.acks !== 0) return client.send('Produce', 9, produced)
      client.write(client.frame('Produce', 9, produced))
      return Promise.resolve()
    }
    if (random.chance(0.8)) return this.#fetch(client)
    if (random.chance(0.1)) return client.send('DeleteTopics', 5, { topicNames: [topic], timeoutMs: 1000 })
    if (random.chance(0.5)) return client.send('CreateTopics', 7, created(topic))
    const partitions = [{ partitionIndex: index, offset: BigInt(random.below(3) === 0 ? -1 : random.below(200)) }]
    return client.send('DeleteRecords', 2, { topics: [{ name: topic, partitions }], timeoutMs: 1000 })
  }

  #topic(): string {
    return TOPICS[this.#random.below(TOPICS.length)]!
  }

  #produced() {
    const random = this.#random
    const partitionData = () => {
      const index = random.below(PARTITIONS + (random.chance(0.1) ? 1 : 0))
      const size = [10, 1000, 10_000, 100_000, 1_100_000][random.below(random.chance(0.2) ? 5 : 4)]!
      return { index, records: this.#batch(1 + random.below(size)) }
    }
    return {
      acks: random.chance(0.1) ? 0 : random.chance(0.5) ? 1 : -1,
      timeoutMs: random.chance(0.1) ? 1 : 10_000,
      topicData: Array.from({ length: 1 + random.below(2) }, () => ({
        name: this.#topic(),
        partitionData: Array.from({ length: 1 + random.below(3) }, partitionData),
      })),
    }
  }

  /** Of one byte over and over, now and then damaged. */
  #batch(size: number): Uint8Array {
    const random = this.#random
    const value = new Uint8Array(size).fill(1 + random.below(200))
    const batch = buildBatch({ timestamp: 1_767_225_600_000, records: [{ key: null, value, headers: [] }] })
    if (random.chance(0.05)) batch[random.below(batch.length)]! ^= 0xff
    return batch
  }

  #fetched(session: { readonly id: number; readonly epoch: number }, maxSize = 0) {
    const random = this.#random
    const limit = () => maxSize || [0, 1000, 100_000, 3_000_000][random.below(4)]!
    return {
      maxWaitMs: random.below(3) * 100,
      minBytes: random.below(3) === 0 ? 100_000 : random.below(2),
      maxBytes: limit(),
      isolationLevel: random.below(2),
      sessionId: session.id,
      sessionEpoch: session.epoch,
      topics: Array.from({ length: random.below(3) }, () => ({
        topic: this.#topic(),
        partitions: Array.from({ length: 1 + random.below(2) }, () => ({
          partition: random.below(PARTITIONS),
          fetchOffset: BigInt(random.below(random.chance(0.5) ? 3 : 60)),
          partitionMaxBytes: limit(),
        })),
      })),
      forgottenTopicsData: random.chance(0.1) ? [{ topic: this.#topic(), partitions: [0, 1] }] : [],
      rackId: '',
    }
  }

  async #fetch(client: Client): Promise<void> {
    const random = this.#random
    const isNew = this.#session.id === 0 || random.chance(0.1)
    const session = isNew ? { id: this.#session.id, epoch: random.below(2) - 1 } : this.#session
    this.#session = { id: session.id, epoch: session.epoch + 1 }
    const response = await client.send('Fetch', 11, this.#fetched(session))
    if (response === null) return
    if (isNew && session.epoch === 0) this.#session = { id: response.sessionId, epoch: 1 }
    if (response.errorCode !== 0) this.#session = { id: 0, epoch: 0 }
    for (const { partitions } of response.responses) {
      for (const { records } of partitions) {
        for (const { value } of readRecords(records ?? new Uint8Array())) {
          const bytes = Buffer.from(value ?? [0])
          if (!bytes.equals(Buffer.alloc(bytes.length, bytes[0]))) throw new Error('a record is not what was produced')
        }
      }
    }
  }
}

function created(name: string) {
  return {
    topics: [{ name, numPartitions: PARTITIONS, replicationFactor: 1, assignments: [], configs: [] }],
    timeoutMs: 1000,
    validateOnly: false,
  }
}

/** Deletions are no part of this, nor what coordinators and the controller write. */
function failNowAndThen({ simulation, node }: SimulatedBroker): void {
  const random = simulation.random.fork()
  node.disk.fault = (operation, path) => {
    if (!/\/[abc]-\d/.test(path) || !random.chance(FAULT_RATE)) return null
    return operation === 'write' ? 'full' : operation === 'read' ? 'failed' : null
  }
}

t.test(`all memory comes back, whatever goes wrong (seed ${seed})`, async (t) => {
  const world = await SimulatedBroker.start(t, PROPERTIES)
  const { simulation, node } = world
  for (const when of ['while all is in memory', 'when it is read from the disk']) {
    failNowAndThen(world)
    const misusers = Array.from({ length: CLIENTS }, (_, index) => new Misuser(simulation, `client ${index}`))
    await simulation.complete(Promise.all(misusers.map((one) => one.run())))
    node.disk.fault = null
    await simulation.run(LONGEST_WAIT_MS)
    const metrics = await get(world, '/metrics')
    for (const line of [
      'milena_memory_used_bytes{kind="requests"} 0',
      'milena_memory_used_bytes{kind="answers"} 0',
      'milena_requests_in_flight 0',
      'kafka_server_socket_server_metrics_connection_count{listener="PLAINTEXT"} 0',
    ]) {
      const name = line.slice(0, line.lastIndexOf(' '))
      t.equal(
        metrics.split('\n').find((one) => one.startsWith(name)),
        line,
        when,
      )
    }
    t.notMatch(world.logLines(), /a handler failed|assertion/)
    await world.stop()
    await world.restart()
  }
  await world.stop()
})
