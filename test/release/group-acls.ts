// ACLs of groups during an upgrade of three voters from release 0.7, which ignores groups, and on the way back.

import assert from 'node:assert/strict'
import { createTopic } from '../../client/admin/topics.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { logIn } from '../clients/dms/session.ts'
import { expect, Report, run } from '../clients/harness.ts'
import {
  allowing,
  createAs,
  creationOf,
  denying,
  groupCluster,
  IDS,
  READS_GROUPS,
} from '../clients/security/group-cluster.ts'
import { eventually, retried } from '../harness/until.ts'
import { buildRelease, CURRENT, commandOf } from './builds.ts'

const released = [commandOf(await buildRelease('seventh'))]
const report = new Report('groups beside 0.7')
const cluster = await groupCluster()
const { admin, rest } = cluster
const controllerId = async () => {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  return (await admin.send('DescribeQuorum', { topics })).topics[0]!.partitions[0]!.leaderId
}
let topicCount = 0
const create = async (id: number, user: string, groups: string[]) =>
  createAs(await cluster.logIn(id, user, groups), `dev-${++topicCount}`)
const untilCreated = (...args: Parameters<typeof create>) =>
  eventually('the topic is created', async () => (await create(...args)).errorCode === ErrorCode.NONE)
const sendNote = (id: number, token: string) =>
  rest(id, token, 'POST', '/milena/v1/topics/notes/messages', { value: 'note' })

try {
  await Promise.all(IDS.map((id) => cluster.start(id, [], released)))
  await retried(() => createTopic(admin, { name: 'everywhere', replicationFactor: 3 }))
  const oldId = await controllerId()
  const [newId, otherId] = IDS.filter((id) => id !== oldId)
  const notes = {
    name: 'notes',
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds: [oldId] }],
    configs: [],
  }
  await admin.send('CreateTopics', { ...creationOf('notes'), topics: [notes] })
  await cluster.grant(
    allowing('User:ian', 'create', 'topic', 'dev-*'),
    allowing('Group:dev', 'create', 'topic', 'dev-*'),
    allowing('User:grace', 'all', 'topic', 'notes'),
    allowing('RestUser:grace', 'all', 'topic', 'notes'),
  )
  const session = await retried(() => cluster.signOn(oldId, 'grace', ['staff']))

  await report.check(
    'without the claim, an upgraded node forwards as before, and the command refuses a group',
    async () => {
      await cluster.start(newId, [])
      await untilCreated(newId, 'ian', ['interns'])
      const words = `acls create --principal Group:dev --deny -o all -t notes -b ${cluster.addressOf(newId, 'NODES')}`
      expect(await run(process.execPath, [commandOf(CURRENT), ...words.split(' ')], { exitCode: 2 }), /matches nobody/)
      await eventually('the message is sent', async () => (await sendNote(newId, session)).status < 300)
    },
  )

  await report.check('with it, nothing goes to a node that would ignore the groups', async () => {
    await cluster.start(newId, [READS_GROUPS])
    await untilCreated(newId, 'ian', [])
    assert.notEqual(await controllerId(), newId)
    const { errorCode, errorMessage } = await create(newId, 'ian', ['interns'])
    assert.equal(errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    assert.match(errorMessage, /cannot apply the ACLs of this client's groups/)
    const { token } = await logIn(cluster.addressOf(newId, 'service'))
    await eventually("a local user's message is sent", async () => (await sendNote(newId, token)).status < 300)
    const refused = await sendNote(newId, session)
    assert.equal(refused.status, 403)
    assert.match(refused.body.error_msg, /cannot apply the ACLs of groups until it is upgraded/)
    await assert.rejects(cluster.signOn(newId, 'grace', ['staff']), /once all nodes have been upgraded/)
    const creations = [
      allowing('Group:dev', 'read', 'topic', 'notes'),
      denying('Group:interns', 'read', 'topic', 'notes'),
    ]
    const { results } = await cluster.connect(newId, 'NODES').send('CreateAcls', { creations })
    for (const result of results) assert.match(result.errorMessage, /would ignore the denial of a group/)
  })

  await report.check('groups work once all nodes are upgraded', async () => {
    for (const id of [otherId, oldId]) await cluster.start(id, [READS_GROUPS])
    await retried(() => cluster.grant(denying('Group:interns', 'create', 'topic', 'dev-*')))
    for (const id of IDS) {
      await untilCreated(id, 'ada', ['dev'])
      assert.equal((await create(id, 'ian', ['interns'])).errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
    }
    await retried(() => cluster.signOn(newId, 'grace', ['staff']))
  })

  await report.check('a node goes back to 0.7, which reads the stored user', async () => {
    await cluster.start(oldId, [], released)
    await eventually('the message is sent', async () => (await sendNote(oldId, session)).status < 300)
    const { token } = await logIn(cluster.addressOf(newId, 'service'))
    await eventually('the ignored denial is a problem', async () =>
      /group_denials_ignored/.test(JSON.stringify((await rest(newId, token, 'GET', '/milena/v1/problems')).body)),
    )
  })
} finally {
  await cluster.stop()
}
process.stdout.write(`${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
