// The checker of access: a client without a login or without a right never stores or reads a record. It tries each node
// as soon as that listens, and a random one after each fault.

import { strict as assert } from 'node:assert'
import type { Host } from '../../../host/host.ts'
import { NetworkError } from '../../../host/network.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import type { SeededRandom } from '../../../host/simulated/random.ts'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { sendOnce } from '../../harness/send-once.ts'
import { WireClient } from '../../harness/wire-client.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import { StoppedDisk } from '../stopped-disk.ts'
import { withLogin, withTls } from './logins.ts'
import { PORTS } from './settings.ts'
import { ADMIN, REVOKED } from './users.ts'

const VALUE = 'written without a right'
const RESPONSE_LIMIT_MS = 3000
/** The pauses grow by half, so the attempts to reach a starting node cover about ten seconds. */
const MAX_CONNECTS = 20

interface Stranger {
  readonly name: string
  readonly host: Host
  readonly port: number
}

export class AccessAudit {
  /** The connections on which a stranger has sent requests in vain. */
  refusalCount = 0
  readonly #cluster: FaultyCluster
  readonly #random: SeededRandom
  readonly #host: Host
  readonly #revoked: Stranger
  readonly #withoutLogin: readonly Stranger[]
  #partitions = [{ topic: 'events', partition: 0 }]

  constructor(cluster: FaultyCluster, random: SeededRandom) {
    this.#cluster = cluster
    this.#random = random
    const { host } = cluster.simulation.node('stranger')
    this.#host = host
    const port = PORTS.clients
    const guessing = withLogin(host, { ...ADMIN, password: 'wrong' }, () => {})
    this.#revoked = { name: 'a user without ACLs', host: withLogin(host, REVOKED, () => {}), port }
    this.#withoutLogin = [
      { name: 'a client with a wrong password', host: guessing, port },
      { name: 'a client without a login', host: withTls(host), port },
      { name: 'a client without TLS', host, port },
      { name: 'a client without a certificate', host: withTls(host), port: PORTS.nodes },
    ]
  }

  onStart(id: number): void {
    this.#attemptAll(id)
  }

  onFault(): void {
    const id = this.#random.pick(this.#cluster.nodeIds)
    const delayMs = this.#random.pick([10, 300, 2000]) * this.#random.fraction()
    const found = sleep(this.#host.timers, delayMs).then(() => this.#findPartitions(id))
    this.#cluster.watch(found.then(() => this.#attemptAll(id)))
  }

  /** A write with acks=0 has no response, and a node may store a record and then close the connection. */
  checkDisks(): void {
    for (const id of this.#cluster.nodeIds) {
      for (const [path, bytes] of StoppedDisk.copyOf(this.#cluster, id)) {
        assert.ok(!Buffer.from(bytes).includes(VALUE), `node ${id} has a stranger's record in ${path}`)
      }
    }
  }

  async #findPartitions(id: number): Promise<void> {
    const metadata = await sendOnce(this.#cluster, id, 'Metadata', 12, { topics: null, allowAutoTopicCreation: false })
    const found = (metadata?.topics ?? [])
      .filter(({ name }) => !name!.startsWith('__'))
      .flatMap(({ name, partitions }) => partitions.map((one) => ({ topic: name!, partition: one.partitionIndex })))
    if (found.length > 0) this.#partitions = found
  }

  #attemptAll(id: number): void {
    const strangers = [this.#revoked, this.#random.pick(this.#withoutLogin)]
    for (const stranger of strangers) this.#cluster.watch(this.#attempt(stranger, id))
  }

  async #attempt(stranger: Stranger, id: number): Promise<void> {
    const client = await this.#connect(stranger, id)
    if (client === null) return
    const timer = this.#host.timers.after(RESPONSE_LIMIT_MS, () => client.close())
    // A node closes the connection at some refusals, so either request must be the first at times.
    const read = this.#random.chance(0.6) ? await this.#read(client) : undefined
    const written = await this.#write(client)
    timer.cancel()
    client.close()
    assert.ok(!read?.records?.length, `node ${id} gives records to ${stranger.name}`)
    for (const { errorCode } of [read ?? [], written ?? []].flat()) {
      // Any other error would mean that the request has passed the authorizer. Without a login there is no response.
      const isRefused = stranger === this.#revoked && errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
      assert.ok(isRefused, `node ${id} responds to ${stranger.name} with ${errorName(errorCode)}`)
    }
    this.refusalCount++
  }

  async #connect({ host, port }: Stranger, id: number): Promise<WireClient | null> {
    for (let count = 0; count < MAX_CONNECTS; count++) {
      try {
        return new WireClient(await host.network.connect({ host: this.#cluster.machine(id), port }), 'stranger')
      } catch (error) {
        if (!(error instanceof NetworkError)) throw error
        if (error.code !== 'ECONNREFUSED' || this.#cluster.stateOf(id) === 'down') break
      }
      await sleep(host.timers, 2 * 1.5 ** count)
    }
    return null
  }

  async #write(client: WireClient) {
    const { topic, partition } = this.#random.pick(this.#partitions)
    const records = batchOf([VALUE], { timestamp: this.#host.clock.now() })
    const topicData = [{ name: topic, partitionData: [{ index: partition, records }] }]
    const response = await client.send('Produce', 9, {
      acks: this.#random.pick([0, 1, -1]),
      timeoutMs: 1000,
      topicData,
    })
    return response?.responses[0]?.partitionResponses[0]
  }

  /** Some of these claim to come from a follower. */
  async #read(client: WireClient) {
    const { topic, partition } = this.#random.pick(this.#partitions)
    const topics = [{ topic, partitions: [{ partition, fetchOffset: 0n, partitionMaxBytes: 1000 }] }]
    const replicaId = this.#random.pick([-1, -1, -2, ...this.#cluster.nodeIds])
    const response = await client.send('Fetch', 12, { replicaId, maxWaitMs: 0, minBytes: 0, maxBytes: 1000, topics })
    return response?.responses[0]?.partitions[0]
  }
}
