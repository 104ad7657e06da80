// Three voters of release 0.8 are upgraded while two Kafka logins use a queue through the REST users of their names.
// The one that is linked before the last node's upgrade is never denied, and the other loses the queue afterwards.

import assert from 'node:assert/strict'
import { createTopic } from '../../client/admin/topics.ts'
import { OPERATION } from '../../protocol/acl.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { ADMIN_PASSWORD, logIn } from '../clients/dms/session.ts'
import { expect, Report, run } from '../clients/harness.ts'
import { groupCluster, IDS } from '../clients/security/group-cluster.ts'
import { eventually, retried } from '../harness/until.ts'
import { build, buildRelease, CURRENT, commandOf } from './builds.ts'

const [release] = await Promise.all([buildRelease('latest'), build(CURRENT)])
const report = new Report('links')
const cluster = await groupCluster()

function milena(words: string): Promise<string> {
  const login = { MILENA_USER: 'admin', MILENA_PASSWORD: ADMIN_PASSWORD }
  const env = { ...login, MILENA_SERVICE: `http://${cluster.addressOf(1, 'service')}` }
  const files = { MILENA_PROFILES_FILE: `${cluster.directory}/profiles.json` }
  return run(process.execPath, [commandOf(CURRENT), ...words.split(' ')], { env: { ...env, ...files } })
}

try {
  await Promise.all(IDS.map((id) => cluster.start(id, [], [commandOf(release)])))
  await retried(() => createTopic(cluster.admin, { name: 'everywhere', replicationFactor: 3 }))
  const { projectId, token } = await logIn(cluster.addressOf(1, 'service'))
  const call = async (method: string, path: string, body?: object) =>
    (await cluster.rest(1, token, method, path, body)).body
  const { kafka_topic: name } = await call('POST', `/v2/${projectId}/queues`, { name: 'jobs' })
  for (const user of ['ada', 'ian']) {
    const { id } = (await call('POST', '/v3/users', { user: { name: user } })).user
    await call('PUT', `/v3/projects/${projectId}/users/${id}/roles/user`)
  }
  /** At how many nodes the login may write to the queue. */
  const writableAt = async (user: string) => {
    let count = 0
    for (const id of IDS) {
      const client = await cluster.logIn(id, user, [])
      const request = { topics: [{ name }], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: true }
      const [topic] = (await client.send('Metadata', request)).topics
      if (topic!.errorCode === ErrorCode.NONE && topic!.topicAuthorizedOperations & (1 << OPERATION.write)) count++
      client.close()
    }
    return count
  }
  await eventually('both logins may write', async () => (await writableAt('ada')) + (await writableAt('ian')) === 6)

  await report.check('both keep the queue while a node of 0.8 is left', async () => {
    for (const id of [1, 2]) {
      await cluster.start(id, [])
      assert.deepEqual([await writableAt('ada'), await writableAt('ian')], [3, 3])
    }
    expect(await retried(() => milena('users link ada')), /ada +yes +User:ada/)
  })

  await report.check('only the linked login keeps it after the last upgrade', async () => {
    await cluster.start(3, [])
    const seen = new Set<number>()
    await eventually('the other login is denied', async () => {
      seen.add(await writableAt('ada'))
      return (await writableAt('ian')) === 0
    })
    assert.deepEqual([...seen.add(await writableAt('ada'))], [3])
    expect(await retried(() => milena('users links')), /admin +yes +User:admin/, /ian +no +RestUser:ian/)
  })

  await report.check('unlinking takes it away', async () => {
    await retried(() => milena('users unlink ada --yes'))
    await eventually('the login is denied', async () => (await writableAt('ada')) === 0)
  })
} finally {
  await cluster.stop()
}
process.stdout.write(`${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
