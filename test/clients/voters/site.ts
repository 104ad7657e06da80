// Real nodes on 127.0.0.1, started from the server.properties that Kafka's static quorum uses.

import assert from 'node:assert/strict'
import { mkdtempSync, readlinkSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { tail } from '../../harness/child.ts'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { eventually, retried } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { callMember, memberPidOf } from '../cluster/member.ts'
import { expect } from '../harness.ts'

export const WAIT = { limitMs: 90_000 }
export const host = realHost({ logLevel: 'error' })
const [clientPorts, controllerPorts, sparePorts] = [await reservePorts(9), await reservePorts(9), await reservePorts(9)]
export const sparePort = (id: number) => sparePorts + id

type Settings = Record<string, string | undefined>

export class Site {
  readonly root = mkdtempSync(join(tmpdir(), 'milena-voters-'))
  readonly nodes = new Map<number, MilenaProcess>()
  voterIds = [1, 2, 3]
  brokerIds = [1, 2, 3]
  controllerPort = (id: number) => controllerPorts + id
  /** Over the ordinary ones. */
  settings: (id: number) => Settings = () => ({})
  /** For KafkaJS. */
  login = {}
  /** For servers that a suite has started beside the nodes. */
  readonly cleanUps: (() => Promise<void>)[] = []
  readonly #written: string[] = []

  clientPort = (id: number) => clientPorts + id
  path = (id: number, ...below: string[]) => join(this.root, `data-${id}`, ...below)
  voters = (ids = this.voterIds) => ids.map((id) => `${id}@127.0.0.1:${this.controllerPort(id)}`).join()

  /** Writes the node's file, and returns its path. */
  file(id: number, more: Settings = {}): string {
    const [isBroker, isVoter] = [this.brokerIds.includes(id), this.voterIds.includes(id)]
    const pick = (broker: string, controller: string) =>
      [isBroker ? broker : [], isVoter ? controller : []].flat().join()
    const all = {
      'node.id': id,
      'process.roles': pick('broker', 'controller'),
      'controller.quorum.voters': this.voters(),
      'controller.listener.names': 'CONTROLLER',
      listeners: pick(`INSIDE://127.0.0.1:${this.clientPort(id)}`, `CONTROLLER://127.0.0.1:${this.controllerPort(id)}`),
      'inter.broker.listener.name': isBroker ? 'INSIDE' : undefined,
      'listener.security.protocol.map': 'INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT',
      'log.dirs': this.path(id),
      'default.replication.factor': 3,
      'min.insync.replicas': 2,
      'offsets.topic.num.partitions': 1,
      'group.initial.rebalance.delay.ms': 0,
      ...this.settings(id),
      ...more,
    }
    const lines = Object.entries(all).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`))
    const path = join(this.root, `${id}.properties`)
    writeFileSync(path, lines.map((line) => `${line.replaceAll('\n', '\\n')}\n`).join(''))
    return path
  }

  launch(id: number, more: Settings = {}, env = {}, options = {}): MilenaProcess {
    const node = new MilenaProcess(['serve', this.file(id, more)], {
      cwd: this.root,
      env: { TMPDIR: this.root, ...env },
      ...options,
    })
    this.nodes.set(id, node)
    return node
  }

  async start(...ids: number[]): Promise<void> {
    for (const id of ids) this.launch(id)
    await this.ready(...ids)
  }

  async ready(...ids: number[]): Promise<void> {
    await Promise.all(ids.map((id) => this.nodes.get(id)!.ready(WAIT.limitMs)))
  }

  async stop(signal: NodeJS.Signals, ...ids: number[]): Promise<void> {
    const codes = await Promise.all(ids.map((id) => this.nodes.get(id)!.stop(signal)))
    if (signal === 'SIGTERM') assert.deepEqual(new Set(codes), new Set([0]))
    await eventually('their members have ended', () => ids.every((id) => this.memberPid(id) === undefined), WAIT)
  }

  async refuses(id: number, more: Settings, reason: RegExp, env = {}): Promise<void> {
    const node = this.launch(id, more, env)
    assert.equal(await node.exited(WAIT.limitMs), 2, node.output)
    expect(node.output, reason)
  }

  wipe(id: number, ...below: string[]): void {
    rmSync(this.path(id, ...below), { recursive: true })
  }

  /** Runs a command of `milena` that has to succeed. */
  async command(words: readonly string[], options = {}): Promise<string> {
    const env = { HOME: this.root, XDG_CONFIG_HOME: this.root }
    const child = new MilenaProcess(words, { cwd: this.root, env, ...options })
    assert.equal(await child.exited(), 0, child.output)
    return child.output
  }

  memberPid = (id: number) => memberPidOf(this.path(id))
  socketDirectory = (id: number) => readlinkSync(`/proc/${this.memberPid(id)}/cwd`)

  etcd = (id: number, path: string, body = {}) => callMember(this.path(id), path, body)

  /** Resolves once the member serves a linearizable read. */
  memberId = (id: number): Promise<string> =>
    eventually(`member ${id}`, async () => (await this.etcd(id, 'kv/range', { key: 'eA==' })).header.member_id, WAIT)

  async send(port: number, name, request, security = {}) {
    const client = new PeerClient(host, { host: '127.0.0.1', port }, 'test', security)
    return client.send(name, request).finally(() => client.close())
  }

  /** Repeats `use` until it succeeds. */
  withClient(make, use) {
    return retried(async () => {
      const running = this.brokerIds.filter((id) => this.nodes.get(id)?.running)
      const brokers = running.map((id) => `127.0.0.1:${this.clientPort(id)}`)
      const client = make(new Kafka({ brokers, logLevel: logLevel.NOTHING, retry: { retries: 1 }, ...this.login }))
      await client.connect()
      return use(client).finally(() => client.disconnect())
    }, WAIT)
  }

  admin = (use) => this.withClient((kafka) => kafka.admin(), use)

  /** Needs a controller and a majority: creates a topic, and writes a record to it. */
  async write(topic: string): Promise<void> {
    await this.admin((admin) => admin.createTopics({ topics: [{ topic, numPartitions: 1 }], waitForLeaders: false }))
    const send = (producer) => producer.send({ topic, messages: [{ value: topic }] })
    await this.withClient((kafka) => kafka.producer({ allowAutoTopicCreation: false }), send)
    this.#written.push(topic)
  }

  /** Waits until every written record is there, and all its replicas are in sync. */
  checkWhole(): Promise<void> {
    return this.admin(async (admin) => {
      const listed = await admin.listTopics()
      assert.deepEqual(
        this.#written.filter((topic) => !listed.includes(topic)),
        [],
      )
      for (const { name, partitions } of (await admin.fetchTopicMetadata({ topics: this.#written })).topics) {
        assert.equal(partitions[0].isr.length, partitions[0].replicas.length, `${name} is in sync`)
        assert.ok(Number((await admin.fetchTopicOffsets(name))[0].high) > 0, `${name} has its record`)
      }
    })
  }

  get logs(): string {
    return Array.from(this.nodes, ([id, { lines }]) => `node ${id}:\n${tail(lines)}`).join('\n')
  }

  async close(): Promise<void> {
    await this.stop('SIGKILL', ...this.nodes.keys())
    for (const cleanUp of this.cleanUps) await cleanUp()
    rmSync(this.root, { recursive: true, force: true, maxRetries: 20 })
  }
}
