// The two sides of a mirror as real processes: Apache Kafka as the source, and Milena as the target.

import { appendFileSync, mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { replicationDefaults } from '../../../broker/config/local-cluster.ts'
import { liveBrokerIds } from '../../../client/admin/cluster.ts'
import { parseBootstrap } from '../../../client/connection/bootstrap.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { realHost } from '../../../host/real/host.ts'
import type { Child } from '../../harness/child.ts'
import { eventually } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import { assertNone } from '../cluster/history.ts'
import { loopback } from '../cluster/network.ts'
import { loopbackVoters, MilenaNode } from '../cluster/servers.ts'
import { run } from '../harness.ts'
import { startKafka, toolJvm } from '../java/kafka.ts'
import { OldKafka, type OldVersion } from '../java/old-kafka.ts'

export const MIRROR = 'move'
const host = realHost({ logLevel: 'error' })
const milena = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
const KAFKA_PROPERTIES = [
  'auto.create.topics.enable=false',
  'offsets.topic.num.partitions=3',
  'transaction.state.log.num.partitions=3',
  'group.initial.rebalance.delay.ms=0',
  'log.cleaner.dedupe.buffer.size=4000000',
  'log.cleaner.backoff.ms=500',
]

export type Version = OldVersion | '4.4.0'

export interface Side {
  readonly bootstrap: string
  readonly client: WireClient
}

export const sideAt = (bootstrap: string): Side => ({
  bootstrap,
  client: new WireClient(host, { bootstrap: parseBootstrap(bootstrap)! }),
})

export interface Kafka extends Side {
  readonly dataDir: string
  /** Sends SIGKILL, and resolves when the broker serves again. */
  crash(): Promise<void>
}

export interface KafkaOptions {
  readonly properties?: readonly string[]
  /** A second listener, which has the name OTHER. */
  readonly listener?: { readonly protocol: string; readonly port: number; readonly advertisedPort?: number }
}

function propertiesOf({ properties = [], listener }: KafkaOptions, own: string): string[] {
  const listeners = listener && [
    `listeners=${own},OTHER://127.0.0.1:${listener.port}`,
    `advertised.listeners=${own},OTHER://127.0.0.1:${listener.advertisedPort ?? listener.port}`,
    `listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,OTHER:${listener.protocol}`,
  ]
  return [...KAFKA_PROPERTIES, ...(listeners ?? []), ...properties]
}

export async function startSource(root: string, version: Version, options: KafkaOptions = {}): Promise<Kafka> {
  const dir = join(root, 'source')
  if (version === '4.4.0') return await startKraft(dir, await reservePorts(2), options)
  const kafka = await OldKafka.start(version, dir, {
    properties: (_, port) => [
      'zookeeper.session.timeout.ms=6000',
      ...propertiesOf(options, `PLAINTEXT://127.0.0.1:${port}`),
    ],
  })
  return { ...sideAt(kafka.bootstrap), dataDir: kafka.dataDir(), crash: () => kafka.kill().then(() => kafka.restart()) }
}

const kraftListeners = (port: number) => `PLAINTEXT://127.0.0.1:${port},CONTROLLER://127.0.0.1:${port + 1}`

/** Kafka 4.4 on `dir`/data, with its output in `dir`.log. Its controller takes the next port. */
export async function startKraft(dir: string, port: number, options: KafkaOptions = {}): Promise<Kafka> {
  mkdirSync(dir, { recursive: true })
  const side = sideAt(`127.0.0.1:${port}`)
  let child: Child
  const start = async () => {
    child = await startKafka(dir, port, port + 1, propertiesOf(options, kraftListeners(port)), toolJvm)
    child.onLine = (line) => appendFileSync(`${dir}.log`, `${line}\n`)
    await eventually('Kafka serves', async () => !child.running || (await liveBrokerIds(side.client)).length > 0)
    if (!child.running) throw new Error(`Kafka has ended:\n${child.lines.slice(-20).join('\n')}`)
  }
  const crash = async () => {
    child.kill('SIGKILL')
    await child.exited()
    await start()
  }
  await start()
  return { ...side, dataDir: join(dir, 'data'), crash }
}

export class Target implements Side {
  readonly bootstrap: string
  readonly client: WireClient
  readonly nodes: readonly MilenaNode[]
  /** That of the first node. */
  readonly port: number
  #crashCount = 0

  /** One node has the properties with which Kafka can open its directory. Three nodes are voters. */
  static async start(root: string, nodeCount: 1 | 3 = 1): Promise<Target> {
    const port = await reservePorts(8)
    const voters = nodeCount === 1 ? undefined : await loopbackVoters()
    const alone = [
      ...Object.keys(replicationDefaults(3)).map((name) => `${name}=1`),
      'process.roles=broker,controller',
      `listeners=${kraftListeners(port)}`,
      'controller.listener.names=CONTROLLER',
      `controller.quorum.bootstrap.servers=127.0.0.1:${port + 1}`,
    ]
    const properties = nodeCount === 1 ? alone : []
    const nodes = Array.from({ length: nodeCount }, (_, index) => {
      const place = { id: index + 1, machine: loopback, port: port + index, httpPort: port + 3 + index }
      return new MilenaNode({ milena, root, voters, properties, ...place })
    })
    await Promise.all(nodes.map((node) => node.start()))
    return new Target(nodes, port)
  }

  private constructor(nodes: readonly MilenaNode[], port: number) {
    this.nodes = nodes
    this.port = port
    this.bootstrap = nodes.map(({ address }) => address).join()
    this.client = sideAt(this.bootstrap).client
  }

  /** Runs `milena mirrors`, and resolves to what it has printed. */
  mirrors(...args: string[]): Promise<string> {
    return run(process.execPath, [...milena, 'mirrors', ...args, '--bootstrap', this.bootstrap])
  }

  /** Sends SIGKILL to the next node in turn, and starts it again. */
  async crash(): Promise<void> {
    const node = this.nodes[this.#crashCount++ % this.nodes.length]!
    await node.kill()
    await node.start()
  }

  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill(this.nodes.length === 1 ? 'SIGTERM' : 'SIGKILL')))
    assertNone(
      'nodes have ended by themselves',
      this.nodes.flatMap(({ unexpectedEnds }) => unexpectedEnds),
    )
  }
}
