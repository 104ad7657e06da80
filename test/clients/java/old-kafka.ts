// Older releases of Apache Kafka, with ZooKeeper:
//
//   const kafka = await OldKafka.start('2.3.1', dir, { brokerCount: 2, properties: ['num.partitions=3'] })
//   await kafka.kill(1)
//   await kafka.restart(1)
//   await kafka.close()

import { mkdirSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { Child } from '../../harness/child.ts'
import { until } from '../../harness/until.ts'
import { freePorts } from '../brokers.ts'
import { jarsOfPomText } from './kafka.ts'

/** A broker describes its loggers through this, and Kafka's pom leaves it out. */
const LOG4J = 'ch.qos.reload4j:reload4j:1.2.25'
const ARTIFACTS = {
  // The ZooKeeper client that comes with 2.3 fails on Java 17.
  '2.3.1': ['org.apache.kafka:kafka_2.12:2.3.1', 'org.apache.zookeeper:zookeeper:3.5.9'],
  '2.8.2': ['org.apache.kafka:kafka_2.13:2.8.2', LOG4J],
  '3.9.1': ['org.apache.kafka:kafka_2.13:3.9.1', LOG4J],
}
const JVM = ['-Xmx512M', '-XX:+UseSerialGC', '-XX:TieredStopAtLevel=1']
const START_LIMIT_MS = 120_000
const POLL_MS = 200

export type OldVersion = keyof typeof ARTIFACTS

export interface OldKafkaOptions {
  /** The brokers have the ids 1, 2 and so on. The default is one broker. */
  readonly brokerCount?: number
  /** Lines of server.properties, which override the defaults. */
  readonly properties?: readonly string[] | ((brokerId: number, port: number) => readonly string[])
}

/** The folder with the jars of the broker, its clients and ZooKeeper. They log to the standard error. */
export function oldKafkaJars(version: OldVersion): Promise<string> {
  const otherLogger = '<exclusion><groupId>org.slf4j</groupId><artifactId>slf4j-log4j12</artifactId></exclusion>'
  const named = (artifact: string) =>
    artifact.replace(/(.*):(.*):(.*)/, '<groupId>$1</groupId><artifactId>$2</artifactId><version>$3</version>')
  const dependencies = [...ARTIFACTS[version], 'org.slf4j:slf4j-simple:1.7.36']
    .map((artifact) => `<dependency>${named(artifact)}<exclusions>${otherLogger}</exclusions></dependency>`)
    .join('')
  const head = `<modelVersion>4.0.0</modelVersion>${named('milena:old-kafka:1')}`
  return jarsOfPomText(`<project>${head}<dependencies>${dependencies}</dependencies></project>`, `kafka-${version}`)
}

export class OldKafka {
  readonly classPath: string
  readonly zooKeeperPort: number
  /** In the order of the brokers' ids. */
  readonly ports: readonly number[]
  /** The latest process of each broker, by id. */
  readonly brokers = new Map<number, Child>()
  readonly #dir: string
  readonly #options: OldKafkaOptions
  readonly #zooKeeper: Child

  /** Resolves when all brokers have started. The caller removes `dir`. */
  static async start(version: OldVersion, dir: string, options: OldKafkaOptions = {}): Promise<OldKafka> {
    const classPath = `${await oldKafkaJars(version)}/*`
    const kafka = new OldKafka(classPath, dir, await freePorts(1 + (options.brokerCount ?? 1)), options)
    try {
      await Promise.all(kafka.ports.map((_, index) => kafka.#startBroker(index + 1, [])))
      return kafka
    } catch (error) {
      await kafka.close()
      throw error
    }
  }

  private constructor(classPath: string, dir: string, [zooKeeperPort, ...ports]: number[], options: OldKafkaOptions) {
    this.classPath = classPath
    this.zooKeeperPort = zooKeeperPort!
    this.ports = ports
    this.#dir = dir
    this.#options = options
    mkdirSync(dir, { recursive: true })
    this.#zooKeeper = this.#java('org.apache.zookeeper.server.ZooKeeperServerMain', 'zookeeper', [
      `dataDir=${join(dir, 'zookeeper')}`,
      `clientPort=${zooKeeperPort}`,
      'clientPortAddress=127.0.0.1',
      'admin.enableServer=false',
      '4lw.commands.whitelist=dump',
      'forceSync=no',
      'tickTime=500',
      'maxSessionTimeout=60000',
    ])
  }

  /** The brokers' addresses, separated by commas. */
  get bootstrap(): string {
    return this.ports.map((port) => `127.0.0.1:${port}`).join()
  }

  dataDir(brokerId = 1): string {
    return join(this.#dir, `data-${brokerId}`)
  }

  async kill(brokerId = 1, signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const broker = this.brokers.get(brokerId)!
    broker.kill(signal)
    await broker.exited()
  }

  /** Starts a broker that has ended, once its ZooKeeper session has expired. `more` are properties for this run. */
  async restart(brokerId = 1, more: readonly string[] = []): Promise<void> {
    const isGone = async () => !(await this.#isRegistered(brokerId))
    await until(`broker ${brokerId} leaves ZooKeeper`, isGone, { pollMs: POLL_MS })
    await this.#startBroker(brokerId, more)
  }

  /** Kills the brokers and ZooKeeper. */
  async close(): Promise<void> {
    const all = [...this.brokers.values(), this.#zooKeeper]
    for (const child of all) child.kill('SIGKILL')
    await Promise.all(all.map((child) => child.exited()))
  }

  async #isRegistered(brokerId: number): Promise<boolean> {
    const socket = connect(this.zooKeeperPort, '127.0.0.1')
    socket.write('dump')
    return (await text(socket)).includes(`/brokers/ids/${brokerId}\n`)
  }

  async #startBroker(id: number, more: readonly string[]): Promise<void> {
    const { properties = [] } = this.#options
    const port = this.ports[id - 1]!
    const replicas = Math.min(3, this.ports.length)
    const broker = this.#java('kafka.Kafka', `server-${id}`, [
      `broker.id=${id}`,
      `listeners=PLAINTEXT://127.0.0.1:${port}`,
      `log.dirs=${this.dataDir(id)}`,
      `zookeeper.connect=127.0.0.1:${this.zooKeeperPort}`,
      `zookeeper.connection.timeout.ms=${START_LIMIT_MS}`,
      'zookeeper.session.timeout.ms=10000',
      `offsets.topic.replication.factor=${replicas}`,
      'offsets.topic.num.partitions=3',
      `transaction.state.log.replication.factor=${replicas}`,
      'transaction.state.log.min.isr=1',
      'transaction.state.log.num.partitions=1',
      'group.initial.rebalance.delay.ms=0',
      'log.cleaner.dedupe.buffer.size=8388608',
      ...(typeof properties === 'function' ? properties(id, port) : properties),
      ...more,
    ])
    this.brokers.set(id, broker)
    const hasStarted = () => broker.lines.some((line) => line.includes(`[KafkaServer id=${id}] started`))
    await until(`the start of broker ${id}`, () => hasStarted() || !broker.running, { limitMs: START_LIMIT_MS })
    if (!broker.running) throw new Error(`broker ${id} has ended:\n${broker.lines.slice(-60).join('\n')}`)
  }

  #java(mainClass: string, name: string, properties: readonly string[]): Child {
    const path = join(this.#dir, `${name}.properties`)
    writeFileSync(path, `${properties.join('\n')}\n`)
    return new Child('java', [...JVM, '-cp', this.classPath, mainClass, path])
  }
}
