// What a release's message service stores: users, tokens, keys, queues with their groups' progress, dead letters,
// delayed messages, an encrypted topic, an instance and the audit trail. Later code must show and use all of it.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { logIn, serviceProperties } from '../clients/dms/session.ts'
import { expect, run, sameLines } from '../clients/harness.ts'
import { connected, consume, createTopic, kafkaOf, PASSWORD, produce } from '../clients/instances/kafka.ts'
import { Api, type Json } from '../clients/instances/service.ts'
import { eventually } from '../harness/until.ts'
import { CURRENT, commandOf } from './builds.ts'

/** The value of the records of encrypted topics, which no file may hold. */
export const SECRET = 'a record that no disk may show'
const HOUR_MS = 3_600_000
/** Fields that describe the moment, the responding node or the placement, and not what is stored. */
const VOLATILE = /^(links|buckets|used_storage_\w+|rest_connect_address|last_use_time|status_reason)$/
/** From a block of ports that `reservePorts` gives to one that it never gives. */
const PORT_DISTANCE = 10_000

/** For every node. `reservedPort` is the first of a block from `reservePorts`. */
export function serviceDataProperties(folder: string, address: string, reservedPort: number): string[] {
  const keyFile = join(folder, 'master.key')
  if (!existsSync(keyFile)) writeFileSync(keyFile, randomBytes(32).toString('base64'), { mode: 0o600 })
  const firstPort = reservedPort - PORT_DISTANCE
  return [
    ...serviceProperties(address),
    'milena.service.password.cost=4',
    `milena.encryption.key.file=${keyFile}`,
    `milena.instances.ports=${firstPort}-${firstPort + 19}`,
  ]
}

const kafkaAt = (bootstrap: string, config = {}) =>
  kafkaOf({ connect_address: '' }, { brokers: bootstrap.split(','), ...config })

const bodiesOf = (received: Json[]): string[] => received.map(({ message }) => message.body)

/** What a check has to know. It survives JSON. */
interface Written {
  /** The administrator's, from the release. */
  readonly token: string
  readonly projectId: string
  userId: string
  queue: string
  group: string
  delayedQueue: string
  instance: string
  authority: string
  dataKey: Json
  kmsKeyId: string
  /** By path: what the release has responded to a GET. */
  readonly shown: Record<string, Json>
}

export class ServiceData {
  readonly written: Written
  #api!: Api

  constructor(written: Written) {
    this.written = written
  }

  static async write(address: string, bootstrap: string, brokerCount = 1): Promise<ServiceData> {
    const { token, projectId } = await logIn(address)
    const data = new ServiceData({ token, projectId, shown: {} } as Written)
    data.#turnTo(address)
    await data.#writeIdentity()
    await data.#writeQueues()
    await data.#writeEncrypted(bootstrap)
    await data.#writeInstance(brokerCount)
    for (const path of data.#paths()) data.written.shown[path] = await data.#api.ok('GET', path)
    return data
  }

  #turnTo(address: string): void {
    this.#api = new Api(`http://${address}`, this.written.token, this.written.projectId)
  }

  async #writeIdentity(): Promise<void> {
    const api = this.#api
    await api.ok('POST', '/v3/projects', { project: { name: 'billing', description: 'a second project' } })
    this.written.userId = (await api.ok('POST', '/v3/users', { user: { name: 'worker', password: PASSWORD } })).user.id
    await api.ok('PUT', `/v3/projects/{p}/users/${this.written.userId}/roles/user`)
    await api.ok('POST', '/v3.0/OS-CREDENTIAL/credentials', { credential: { user_id: this.written.userId } })
  }

  /** Of the messages `done`, `dead` and `waiting`, the first is acknowledged and the second is a dead letter. */
  async #writeQueues(): Promise<void> {
    const api = this.#api
    const definition = { name: 'jobs', queue_mode: 'FIFO', redrive_policy: 'enable', max_consume_count: 1 }
    const { id } = await api.ok('POST', '/queues', definition)
    this.written.queue = `/queues/${id}`
    const { groups } = await api.ok('POST', `${this.written.queue}/groups`, { groups: [{ name: 'workers' }] })
    this.written.group = `${this.written.queue}/groups/${groups[0].id}`
    const policies = [{ effect: 'Deny', users: ['worker'], actions: ['DMS:ProduceMessages'] }]
    await api.ok('PUT', `${this.written.queue}/policies`, { policies })
    await api.ok('POST', `/queue/${id}/tags/action`, { action: 'create', tags: [{ key: 'team', value: 'shop' }] })
    for (const [body, status] of Object.entries({ done: 'success', dead: 'fail' })) {
      await api.ok('POST', `${this.written.queue}/messages`, { messages: [{ body }] })
      const [{ handler }] = await this.#receive(`${this.written.group}/messages`)
      await api.ok('POST', `${this.written.group}/ack`, { message: [{ handler, status }] })
    }
    await api.ok('POST', `${this.written.queue}/messages`, { messages: [{ body: 'waiting' }] })
    await eventually('the dead letter is stored', async () => {
      const { groups } = await api.ok('GET', `${this.written.queue}/groups?include_deadletter=true`)
      return groups[0].available_deadletters === 1
    })
    this.written.delayedQueue = `/queues/${(await api.ok('POST', '/queues', { name: 'later' })).id}`
    await api.ok('POST', `${this.written.delayedQueue}/messages`, {
      messages: [{ body: 'not due', delay_time: HOUR_MS }],
    })
    await eventually('the delayed message is counted', async () => {
      return (await api.ok('GET', `${this.written.delayedQueue}/delayed`)).count === 1
    })
  }

  async #writeEncrypted(bootstrap: string): Promise<void> {
    const configEntries = [{ name: 'milena.encryption.enable', value: 'true' }]
    const topics = [{ topic: 'secrets', numPartitions: 1, configEntries }]
    await connected(kafkaAt(bootstrap).admin(), (admin) => admin.createTopics({ topics, waitForLeaders: false }))
    await produce(kafkaAt(bootstrap), 'secrets', [SECRET])
    this.written.kmsKeyId = (await this.#kms('create-key', { key_alias: 'orders' })).key_info.key_id
    this.written.dataKey = await this.#kms('create-datakey', { key_id: this.written.kmsKeyId, datakey_length: '256' })
  }

  async #writeInstance(brokerCount: number): Promise<void> {
    const order = {
      name: 'dedicated',
      broker_num: brokerCount,
      storage_space: 10,
      access_user: 'root',
      password: PASSWORD,
    }
    const encryption = { disk_encrypted_enable: true, disk_encrypted_key: this.written.kmsKeyId }
    this.written.instance = `/instances/${(await this.#api.create({ ...order, ...encryption })).instance_id}`
    this.written.authority = await this.#api.ok('GET', `${this.written.instance}/certificate`)
    await createTopic(await this.#instanceClient(), 'orders')
    await produce(await this.#instanceClient(), 'orders', [SECRET])
  }

  #paths(): string[] {
    return [
      ...['/v3/projects', '/v3/users', '/v3/role_assignments'],
      `/v3.0/OS-CREDENTIAL/credentials?user_id=${this.written.userId}`,
      ...[
        this.written.queue,
        `${this.written.queue}/policies`,
        `${this.written.queue}/groups?include_deadletter=true`,
        '/queue/tags',
      ],
      ...[this.written.delayedQueue, `${this.written.delayedQueue}/delayed`, this.written.instance],
    ]
  }

  /** Changes nothing, so it can be repeated at each node. */
  async check(address: string, bootstrap: string): Promise<void> {
    this.#turnTo(address)
    for (const [path, shown] of Object.entries(this.written.shown)) {
      await eventually(
        `GET ${path} shows what the release has shown`,
        async () => {
          assert.deepEqual(sameFields(await this.#api.ok('GET', path), shown), sameFields(shown, shown))
          return true
        },
        { limitMs: 30_000 },
      )
    }
    const worker = await this.#logInAsWorker()
    assert.equal((await worker.call('GET', this.written.queue)).status, 200)
    assert.equal(
      (await worker.call('POST', `${this.written.queue}/messages`, { messages: [{ body: 'denied' }] })).status,
      403,
    )
    const { cipher_text, plain_text } = this.written.dataKey
    const request = { key_id: this.written.kmsKeyId, cipher_text, datakey_cipher_length: '32' }
    assert.equal((await this.#kms('decrypt-datakey', request)).data_key, plain_text)
    sameLines(await consume(kafkaAt(bootstrap), 'secrets'), [SECRET])
    sameLines(await consume(await this.#instanceClient(), 'orders'), [SECRET])
  }

  /** Goes on where the release has stopped. */
  async resume(address: string, bootstrap: string): Promise<void> {
    this.#turnTo(address)
    const api = this.#api
    assert.deepEqual(bodiesOf(await this.#receive(`${this.written.group}/messages`)), ['waiting'])
    assert.deepEqual(bodiesOf(await this.#receive(`${this.written.group}/deadletters`)), ['dead'])
    const { groups } = await api.ok('POST', `${this.written.delayedQueue}/groups`, { groups: [{ name: 'workers' }] })
    await api.ok('POST', `${this.written.delayedQueue}/messages`, { messages: [{ body: 'due', delay_time: 1 }] })
    assert.deepEqual(bodiesOf(await this.#receive(`${this.written.delayedQueue}/groups/${groups[0].id}/messages`)), [
      'due',
    ])
    for (const [kafka, topic] of [
      [kafkaAt(bootstrap), 'secrets'],
      [await this.#instanceClient(), 'orders'],
    ] as const) {
      await produce(kafka, topic, [SECRET])
      sameLines(await consume(kafka, topic), [SECRET, SECRET])
    }
    const audit = (...words: string[]) =>
      run(process.execPath, [commandOf(CURRENT), 'audit', ...words, '-b', bootstrap])
    await audit('verify')
    expect(await audit('list', '--json', '--limit', '1000'), /billing/)
  }

  #receive(path: string): Promise<Json[]> {
    return eventually(`GET ${path} delivers`, async () => {
      const received = await this.#api.ok('GET', `${path}?max_msgs=10&time_wait=1`)
      return received.length > 0 && received
    })
  }

  #kms(action: string, body: object): Promise<Json> {
    return this.#api.ok('POST', `/v1.0/{p}/kms/${action}`, body)
  }

  async #logInAsWorker(): Promise<Api> {
    const { url, projectId } = this.#api
    const identity = { methods: ['password'], password: { user: { id: this.written.userId, password: PASSWORD } } }
    const body = JSON.stringify({ auth: { identity, scope: { project: { id: projectId } } } })
    const response = await fetch(`${url}/v3/auth/tokens`, { method: 'POST', body })
    assert.equal(response.status, 201, await response.text())
    return new Api(url, response.headers.get('x-subject-token')!, projectId)
  }

  /** Trusts the CA certificate that the release has given out. */
  async #instanceClient() {
    const { kafka_private_connect_address: bootstrap } = await this.#api.ok('GET', this.written.instance)
    const sasl = { mechanism: 'plain', username: 'root', password: PASSWORD }
    return kafkaAt(bootstrap, { ssl: { ca: this.written.authority }, sasl })
  }
}

/** `value` without the fields that `model` lacks, because later code may add some, and without the volatile ones. */
function sameFields(value: Json, model: Json): Json {
  if ([value, model].some((one) => typeof one !== 'object' || one === null)) return value
  if (Array.isArray(value)) return value.map((item, index) => sameFields(item, model[index]))
  const names = Object.keys(model).filter((name) => !VOLATILE.test(name))
  return Object.fromEntries(names.map((name) => [name, sameFields(value[name], model[name])]))
}
