// A cluster that survives the loss of any node, with default properties: three combined nodes of Kafka or of
// Milena, from the same files.

import { mkdtempSync, writeFileSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { reservePorts } from '../../test/clients/brokers.ts'
import { milenaCommand } from '../../test/clients/built.ts'
import { loopback } from '../../test/clients/cluster/network.ts'
import { Server, usePinnedEtcd } from '../../test/clients/cluster/servers.ts'
import { run } from '../../test/clients/harness.ts'
import { jars, toolJvm } from '../../test/clients/java/kafka.ts'
import { eventually } from '../../test/harness/until.ts'
import { Admin } from '../load/admin.ts'
import { type BrokerOptions, type Kind, kafkaJvm, keyStoreSettings } from '../load/broker.ts'

/** A node's id is also its index. */
export const NODE_IDS = [0, 1, 2]
/** Kafka puts at most 10,000 records into its metadata log for one request. */
const MAX_PARTITIONS_PER_REQUEST = 2500
/** For Kafka to create ten thousand partitions on a busy machine. */
export const SLOW_LIMIT_MS = 900_000

/** Errors, and what the controller decides. */
const KAFKA_LOGGING = [
  'appender.out.type=Console',
  'appender.out.name=out',
  'appender.out.layout.type=PatternLayout',
  'appender.out.layout.pattern=%d %p %m%n',
  'rootLogger=ERROR, out',
  'logger.controller.name=org.apache.kafka.controller',
  'logger.controller.level=INFO',
]

export interface ClusterOptions extends Pick<BrokerOptions, 'settings' | 'checkout' | 'credentials'> {
  readonly logsController?: boolean
  /** For each node, a directory that takes its data. The caller removes that data. */
  readonly volumes?: readonly string[]
}

export class ThreeNodes {
  readonly kind: Kind
  readonly root: string
  readonly addresses: readonly string[]
  readonly tlsAddresses: readonly string[]
  readonly nodes: Server[] = []
  readonly #port: number
  readonly #volumes: readonly string[]

  /** The caller starts the cluster, and disposes of it also if that fails. */
  static async create(kind: Kind, options: ClusterOptions = {}): Promise<ThreeNodes> {
    const { logsController = false, checkout = join(import.meta.dirname, '..', '..'), credentials } = options
    const tlsPort = credentials && (await reservePorts(3))
    const cluster = new ThreeNodes(kind, await reservePorts(6), tlsPort, options.volumes ?? [])
    const settings = [...(credentials ? keyStoreSettings(cluster.root, credentials) : []), ...(options.settings ?? [])]
    if (kind === 'kafka') await cluster.#createKafka(settings, logsController)
    else cluster.#createVoters(settings, checkout)
    return cluster
  }

  private constructor(kind: Kind, port: number, tlsPort: number | undefined, volumes: readonly string[]) {
    this.kind = kind
    this.root = mkdtempSync(join(tmpdir(), `milena-bench-${kind}-`))
    this.addresses = NODE_IDS.map((id) => `127.0.0.1:${port + id}`)
    this.tlsAddresses = tlsPort === undefined ? [] : NODE_IDS.map((id) => `127.0.0.1:${tlsPort + id}`)
    this.#port = port
    this.#volumes = volumes
  }

  /** Of every process that the cluster needs. */
  get pids(): number[] {
    return this.nodes.flatMap(({ pids }) => pids)
  }

  /** Starts or resumes what is not running, and resolves when every node sees all three, and all replicas in sync. */
  async start(): Promise<void> {
    await Promise.all(this.nodes.map((server) => server.start()))
    for (const id of NODE_IDS) {
      const isWhole = async () => {
        const request = { topics: null, allowAutoTopicCreation: false }
        const { brokers, topics } = await this.withAdmin(id, (admin) => admin.ask('Metadata', 5, request))
        const partitions = topics.flatMap((topic) => topic.partitions)
        return brokers.length === 3 && partitions.every(({ isrNodes }) => isrNodes.length === 3)
      }
      await eventually(`${this.kind} node ${id} sees a whole cluster`, isWhole, { limitMs: SLOW_LIMIT_MS })
    }
  }

  async withAdmin<Result>(id: number, work: (admin: Admin) => Promise<Result>): Promise<Result> {
    const admin = new Admin(this.addresses[id]!)
    return work(admin).finally(() => admin.close())
  }

  controllerPort(id: number): number {
    return this.#port + 3 + id
  }

  async controllerId(): Promise<number> {
    const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    const { leaderId } = await eventually('there is a controller', async () => {
      const response = await this.withAdmin(0, (admin) => admin.ask('DescribeQuorum', 1, { topics }))
      const quorum = response.topics[0]?.partitions[0]
      return quorum?.errorCode === 0 && quorum
    })
    return leaderId
  }

  /** With three replicas and min.insync.replicas=2. Resolves when partition P is led by node P % 3. */
  async createTopic(name: string, count: number, settings: Readonly<Record<string, string>> = {}): Promise<void> {
    const configs = Object.entries({ 'min.insync.replicas': '2', ...settings }).map(([name, value]) => ({
      name,
      value,
    }))
    const assignments = Array.from({ length: count }, (_, partitionIndex) => ({
      partitionIndex,
      brokerIds: NODE_IDS.map((rank) => (partitionIndex + rank) % 3),
    }))
    const usual = { timeoutMs: 60_000, validateOnly: false }
    for (let from = 0; from < count; from += MAX_PARTITIONS_PER_REQUEST) {
      const some = assignments.slice(from, from + MAX_PARTITIONS_PER_REQUEST)
      const [result] = await this.withAdmin(0, async (admin) => {
        const created = { name, numPartitions: -1, replicationFactor: -1, assignments: some, configs }
        if (from === 0) return (await admin.ask('CreateTopics', 5, { ...usual, topics: [created] })).topics
        const grown = { name, count: from + some.length, assignments: some }
        return (await admin.ask('CreatePartitions', 2, { ...usual, topics: [grown] })).results
      })
      // After a timeout the partitions may still be created.
      const isAccepted = result?.errorCode === ErrorCode.NONE || result?.errorCode === ErrorCode.REQUEST_TIMED_OUT
      if (!isAccepted) throw new Error(`${name}: error ${result?.errorCode} ${result?.errorMessage}`)
      const indexes = some.map(({ partitionIndex }) => partitionIndex)
      await eventually(`the partitions of ${name} have leaders`, () => this.#areLed(name, indexes), {
        limitMs: SLOW_LIMIT_MS,
      })
    }
  }

  /** Those of `partitions` that this node serves as their leader. */
  async ledBy(id: number, name: string, partitions: readonly number[]): Promise<number[]> {
    const earliest = partitions.map((partitionIndex) => ({ partitionIndex, timestamp: -2n }))
    const request = { replicaId: -1, isolationLevel: 0, topics: [{ name, partitions: earliest }] }
    const { topics } = await this.withAdmin(id, (admin) => admin.ask('ListOffsets', 5, request))
    return (topics[0]?.partitions ?? []).filter(({ errorCode }) => errorCode === 0).map((one) => one.partitionIndex)
  }

  async dispose(): Promise<void> {
    await Promise.all(this.nodes.map((server) => server.kill()))
    await rm(this.root, { recursive: true, force: true })
  }

  async #areLed(name: string, partitions: readonly number[]): Promise<boolean> {
    const led = await Promise.all(NODE_IDS.map((id) => this.ledBy(id, name, partitions)))
    return new Set(led.flat()).size === partitions.length
  }

  #dataDirectory(id: number): string {
    const volume = this.#volumes[id]
    return volume === undefined ? join(this.root, `node${id}`) : join(volume, this.kind)
  }

  #listeners(id: number): string {
    const tls = this.tlsAddresses[id]
    return `PLAINTEXT://${this.addresses[id]}${tls === undefined ? '' : `,SSL://${tls}`}`
  }

  #addNode(id: number, command: readonly string[]): void {
    this.nodes[id] = new Server({ name: `node${id}`, root: this.root, machine: loopback, command, readyLine: null })
  }

  #createVoters(settings: readonly string[], checkout: string): void {
    usePinnedEtcd()
    const serve = [process.execPath, ...milenaCommand(checkout), 'serve']
    for (const id of NODE_IDS) this.#addNode(id, [...serve, this.#writeVoterConfig(id, settings)])
  }

  /** Returns the path of the file. */
  #writeVoterConfig(id: number, settings: readonly string[]): string {
    const controllerOf = (id: number) => `127.0.0.1:${this.controllerPort(id)}`
    const config = join(this.root, `node${id}.properties`)
    const properties = [
      `node.id=${id}`,
      'process.roles=broker,controller',
      `listeners=${this.#listeners(id)},CONTROLLER://${controllerOf(id)}`,
      'controller.listener.names=CONTROLLER',
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
      `controller.quorum.voters=${NODE_IDS.map((other) => `${other}@${controllerOf(other)}`).join(',')}`,
      `log.dirs=${this.#dataDirectory(id)}`,
      ...settings,
    ]
    writeFileSync(config, `${properties.join('\n')}\n`)
    return config
  }

  async #createKafka(settings: readonly string[], logsController: boolean): Promise<void> {
    const logging = join(this.root, 'log4j2.properties')
    writeFileSync(logging, `${KAFKA_LOGGING.join('\n')}\n`)
    const jvm = logsController ? [...kafkaJvm, `-Dlog4j2.configurationFile=${logging}`] : kafkaJvm
    const classPath = ['-cp', `${await jars('broker')}/*`]
    const create = async (id: number) => {
      const config = this.#writeVoterConfig(id, settings)
      const format = ['format', '--cluster-id', 'MilenaPeerKafkaBrokerA', '--config', config]
      await run('java', [...toolJvm, ...classPath, 'kafka.tools.StorageTool', ...format])
      this.#addNode(id, ['java', ...jvm, ...classPath, 'kafka.Kafka', config])
    }
    await Promise.all(NODE_IDS.map(create))
  }
}
