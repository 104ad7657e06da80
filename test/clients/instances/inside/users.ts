// Users and access policies, as a Kafka client meets them.

import assert from 'node:assert/strict'
import { type Kafka, Partitioners } from 'kafkajs'
import { INSTANCE_ERROR } from '../../../../service/api/dms/instances/errors.ts'
import { SERVICE_USER } from '../../../../service/instances/definition.ts'
import { eventually } from '../../../harness/until.ts'
import type { Report } from '../../harness.ts'
import { connected, consume, kafkaOf, PASSWORD, produce } from '../kafka.ts'
import type { Json } from '../service.ts'
import { type Fixture, pick, ROOT_USER } from './fixture.ts'

const DENIED = /Not authorized to access topics/
const ONCE = { retry: { retries: 0 } }
const NEW_PASSWORD = 'Another-pass-2'

/** Resolves to the error with which a consumer stops. */
async function readFailure(kafka: Kafka, topic: string): Promise<string> {
  const retry = { retries: 0, restartOnFailure: async () => false }
  return await connected(kafka.consumer({ groupId: 'refused', retry }), async (consumer) => {
    const events: string[] = []
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      events.push(payload.error.message)
    })
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({ eachMessage: async () => void events.push('it has read a message') })
    return await eventually('the refusal', () => events[0])
  })
}

export async function checkUsers(report: Report, it: Fixture): Promise<void> {
  const logIn = (mechanism: 'plain' | 'scram-sha-512', username: string, password: string) => {
    const sasl = mechanism === 'plain' ? { mechanism, username, password } : { mechanism, username, password }
    return connected(kafkaOf(it.instance, { sasl, ...ONCE }).admin(), (admin) => admin.describeCluster())
  }
  const policies = async () => (await it.ok('GET', 'v1:/topics/guarded/accesspolicy')).policies
  await it.ok('POST', '/topics', { id: 'guarded', partition: 1 })

  await report.check('a new user logs in by PLAIN and by SCRAM, until its password is reset', async () => {
    await it.ok('POST', '/users', { user_name: 'b.oth', user_passwd: NEW_PASSWORD, user_desc: 'Ours' })
    for (const mechanism of ['plain', 'scram-sha-512'] as const) await logIn(mechanism, 'b.oth', NEW_PASSWORD)
    await it.ok('PUT', '/users/b.oth', { new_password: PASSWORD })
    for (const mechanism of ['plain', 'scram-sha-512'] as const) {
      await logIn(mechanism, 'b.oth', PASSWORD)
      await assert.rejects(logIn(mechanism, 'b.oth', NEW_PASSWORD), /authentication failed/i)
    }
    await assert.rejects(logIn('plain', 'nobody', PASSWORD), /authentication failed/i)
    const { users } = await it.ok('GET', '/users')
    assert.deepEqual(
      users.map((user: Json) => pick(user, 'user_name', 'user_desc', 'default_app')),
      [
        [ROOT_USER, '', true],
        ['b.oth', 'Ours', false],
      ],
    )
  })

  await report.check('bad users are refused, and the initial one stays', async () => {
    for (const name of [SERVICE_USER, ROOT_USER, 'b.oth', '*', 'a,b=c', 'abc', undefined]) {
      await it.fails(INSTANCE_ERROR.userName, 'POST', '/users', { user_name: name, user_passwd: PASSWORD })
    }
    for (const password of ['Ab1', 'onlyletters', 'Name-1234', undefined]) {
      await it.fails(INSTANCE_ERROR.password, 'POST', '/users', { user_name: 'Name-1234', user_passwd: password })
    }
    await it.fails(INSTANCE_ERROR.unknownResource, 'PUT', `/users/${SERVICE_USER}`, { new_password: PASSWORD })
    await it.fails(INSTANCE_ERROR.password, 'PUT', '/users/b.oth', {})
    await it.fails(INSTANCE_ERROR.userName, 'PUT', '/users', { action: 'delete', users: ['b.oth', ROOT_USER] })
    await it.fails(INSTANCE_ERROR.unknownResource, 'PUT', '/users', { action: 'delete', users: ['b.oth', 'nobody'] })
    await it.fails(INSTANCE_ERROR.action, 'PUT', '/users', { action: 'create', users: ['b.oth'] })
    assert.equal((await it.ok('GET', '/users')).users.length, 2)
  })

  await report.check('policies read back in the order in which they were written', async () => {
    await it.createUsers('writer', 'reader', 'stranger')
    await it.setPolicies('guarded', { stranger: 'all', reader: 'all' })
    await it.setPolicies('guarded', { writer: 'pub', 'b.oth': 'all', reader: 'sub' })
    const bad = (user_name: string, access_policy: string, name = 'guarded') => ({
      topics: [{ name, policies: [{ user_name, access_policy }] }],
    })
    await it.fails(INSTANCE_ERROR.userName, 'POST', 'v1:/topics/accesspolicy', bad('*', 'all'))
    await it.fails(INSTANCE_ERROR.userName, 'POST', 'v1:/topics/accesspolicy', bad(ROOT_USER, 'sub'))
    await it.fails(INSTANCE_ERROR.parameter, 'POST', 'v1:/topics/accesspolicy', bad('writer', 'admin'))
    await it.fails(INSTANCE_ERROR.topicName, 'POST', 'v1:/topics/accesspolicy', bad('writer', 'all', '*'))
    await it.fails(INSTANCE_ERROR.unknownResource, 'POST', 'v1:/topics/accesspolicy', bad('writer', 'all', 'missing'))
    assert.deepEqual(await policies(), [
      { user_name: 'writer', access_policy: 'pub', owner: false },
      { user_name: 'b.oth', access_policy: 'all', owner: false },
      { user_name: 'reader', access_policy: 'sub', owner: false },
    ])
  })

  await report.check('pub, sub and all allow and refuse, with groups, idempotence and transactions', async () => {
    const createPartitioner = Partitioners.DefaultPartitioner
    const send = (value: string) => ({ topic: 'guarded', messages: [{ value }] })
    await connected(it.kafka('writer').producer({ idempotent: true, createPartitioner }), (one) => one.send(send('a')))
    await connected(it.kafka('writer').producer({ transactionalId: 'mine', createPartitioner }), async (producer) => {
      const transaction = await producer.transaction()
      await transaction.send(send('b'))
      await transaction.commit()
    })
    await produce(it.kafka('b.oth'), 'guarded', ['c'])
    for (const user of ['reader', 'stranger']) await assert.rejects(produce(it.kafka(user), 'guarded', ['no']), DENIED)
    assert.match(await readFailure(it.kafka('writer'), 'guarded'), DENIED)
    await assert.rejects(readFailure(it.kafka('stranger'), 'guarded'), DENIED)
    for (const user of ['reader', 'b.oth'])
      assert.deepEqual(await consume(it.kafka(user), 'guarded', 3), ['a', 'b', 'c'])
    await assert.rejects(connected(it.kafka('b.oth').admin(), (admin) => admin.deleteTopics({ topics: ['guarded'] })))
  })

  await report.check('deleting the last user with a policy opens the topic to nobody', async () => {
    await it.ok('PUT', '/users', { action: 'delete', users: ['writer', 'reader', 'b.oth'] })
    await assert.rejects(logIn('plain', 'writer', PASSWORD), /authentication failed/i)
    await it.createUsers('writer')
    assert.deepEqual(await policies(), [])
    for (const user of ['writer', 'stranger']) await assert.rejects(produce(it.kafka(user), 'guarded', ['no']), DENIED)
    await it.setPolicies('guarded', {})
    await produce(it.kafka('stranger'), 'guarded', ['open'])
  })

  await report.check("a new topic does not inherit a deleted one's policies", async () => {
    await it.setPolicies('guarded', { writer: 'pub' })
    await it.ok('POST', '/topics/delete', { topics: ['guarded'] })
    await it.ok('POST', '/topics', { id: 'guarded', partition: 1 })
    assert.deepEqual(await policies(), [])
  })

  await report.check('an instance has at most 20 further users', async () => {
    const users = Array.from({ length: 18 }, (_, index) => `user${index}`)
    await it.createUsers(...users)
    await it.fails(INSTANCE_ERROR.quota, 'POST', '/users', { user_name: 'surplus', user_passwd: PASSWORD })
    await it.ok('PUT', '/users', { action: 'delete', users })
  })
}
