// ACLs of groups on three voters, with a real identity provider, Java's and Python's clients, and kafka-acls.
// After the checks of those clients, which may ask any node, node 3 lacks the property that names the claim.
//
//   node --conditions=milena-source test/clients/security/groups.ts

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { decodeEnvelopedResponse, encodeEnvelope } from '../../../broker/metadata/envelope.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { oauthBearerClient } from '../../../client/connection/sasl/client.ts'
import { realHost } from '../../../host/real/host.ts'
import { apis } from '../../../protocol/apis.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Authority } from '../../harness/certificates.ts'
import { Child } from '../../harness/child.ts'
import { authenticate } from '../../harness/sasl-client.ts'
import { eventually, retried } from '../../harness/until.ts'
import { WireClient } from '../../harness/wire-client.ts'
import { milenaCommand } from '../built.ts'
import { logIn } from '../dms/session.ts'
import { expect, Report, run } from '../harness.ts'
import { python } from '../python/suite.ts'
import { type Login, TOPIC, write } from './cases.ts'
import { java, OTHER_CLIENTS } from './clients.ts'
import { allowing, createAs, creationOf, denying, groupCluster, IDS, READS_GROUPS } from './group-cluster.ts'

const { NONE, TOPIC_AUTHORIZATION_FAILED: DENIED } = ErrorCode
const report = new Report('groups')
const cluster = await groupCluster()
const { admin, directory, provider, rest, tokenOf } = cluster
const trusted = write(directory, 'authority.pem', new Authority().certificate)
const milena = (words: string, exitCode = 0) =>
  run(
    process.execPath,
    [
      ...milenaCommand(join(import.meta.dirname, '..', '..', '..')),
      ...words.split(' '),
      '-b',
      cluster.addressOf(1, 'NODES'),
    ],
    { exitCode },
  )

/** Creates a topic whose only replica is on that node. */
async function place(name: string, id: number): Promise<void> {
  const topic = {
    name,
    numPartitions: -1,
    replicationFactor: -1,
    assignments: [{ partitionIndex: 0, brokerIds: [id] }],
    configs: [],
  }
  const { topics } = await admin.send('CreateTopics', { ...creationOf(name), topics: [topic] })
  assert.equal(topics[0]!.errorCode, NONE)
}

function loginOf(name: string, isValid: boolean, credential: Partial<Login>): Login {
  return {
    name,
    isValid,
    protocol: 'SASL_PLAINTEXT',
    port: cluster.portOf(1, 'CLIENTS'),
    trusted,
    count: 1,
    timeoutMs: 60_000,
    ...credential,
  }
}

async function oauthLogin(name: string, isValid: boolean, ...token: Parameters<typeof tokenOf>): Promise<Login> {
  return loginOf(name, isValid, { mechanism: 'OAUTHBEARER', password: write(directory, name, await tokenOf(...token)) })
}

async function delegationLogin(name: string, isValid: boolean, user: string, groups: string[]): Promise<Login> {
  const client = await cluster.logIn(1, user, groups)
  const { errorCode, tokenId, hmac } = await client.send('CreateDelegationToken', { renewers: [], maxLifetimeMs: -1n })
  assert.equal(errorCode, NONE)
  return loginOf(name, isValid, {
    mechanism: 'SCRAM-SHA-512',
    user: tokenId,
    password: Buffer.from(hmac).toString('base64'),
    isToken: true,
  })
}

async function scoped(token: string, projectId: string): Promise<string> {
  const auth = { identity: { methods: ['token'], token: { id: token } }, scope: { project: { id: projectId } } }
  return (await rest(1, '', 'POST', '/v3/auth/tokens', { auth })).headers.get('X-Subject-Token')!
}

function expectOutcomes(output: string, logins: readonly Login[]): void {
  for (const { name, isValid } of logins) {
    expect(output, new RegExp(isValid ? `^accepted ${name}$` : `^refused ${name} .*authorization`, 'im'))
  }
}

try {
  await Promise.all(IDS.map((id) => cluster.start(id, [READS_GROUPS])))
  await retried(() => createTopic(admin, { name: 'everywhere', replicationFactor: 3 }))
  await place(TOPIC, 1)
  await cluster.grant(allowing('User:ian', 'write', 'topic', TOPIC), allowing('User:olga', 'write', 'topic', TOPIC))
  const logins = [
    await oauthLogin('member', true, 'ada', ['sales', 'dev']),
    await oauthLogin('former-member', false, 'ada', ['sales']),
    await oauthLogin('denied-member', false, 'ian', ['dev', 'interns']),
    await oauthLogin('user-without-groups', true, 'ian', []),
    await oauthLogin('token-without-the-claim', false, 'ian', undefined),
    await oauthLogin('too-many-groups', false, 'olga', ['dev'], { _claim_names: { groups: 'elsewhere' } }),
    await oauthLogin('named-like-the-group', false, 'nora', [], { preferred_username: 'Group:dev' }),
  ]

  await report.check("kafka-acls manages the ACLs of groups, and they decide for Java's client", async () => {
    const acls = [
      'org.apache.kafka.tools.AclCommand',
      '--bootstrap-server',
      cluster.addressOf(1, 'NODES'),
      '--topic',
      TOPIC,
    ]
    const tools = [
      [...acls, '--add', '--allow-principal', 'Group:dev', '--deny-principal', 'Group:interns', '--operation', 'Write'],
      [...acls, '--list'],
    ]
    const all = [
      ...logins,
      await delegationLogin('delegated-by-a-member', false, 'ada', ['dev']),
      await delegationLogin('delegated-by-a-denied-member', false, 'ian', ['interns']),
    ]
    const output = await java(tools, all)
    expect(output, /principal=Group:interns, host=\*, operation=WRITE, permissionType=DENY/)
    expectOutcomes(output, all)
  })

  await report.check("they decide for Python's client", async () => {
    expectOutcomes(await OTHER_CLIENTS[0]!.attempt(logins, directory), logins)
  })

  await report.check('a running producer loses its rights with its next token', async () => {
    await tokenOf('brief', ['dev'], { seconds: 5 })
    const args = [
      join(import.meta.dirname, 'next-token.py'),
      cluster.addressOf(1, 'CLIENTS'),
      `${provider.issuer}/token`,
      TOPIC,
    ]
    const producer = new Child(await python(), args)
    await producer.printed(/^accepted/)
    await tokenOf('brief', [], { seconds: 5 })
    await producer.printed(/^refused TOPIC_AUTHORIZATION_FAILED/)
  })

  await report.check('a re-authentication replaces the groups, also for an idle fetch session', async () => {
    await place('idle', 1)
    await cluster.grant(allowing('Group:dev', 'read', 'topic', 'idle'))
    const client = new WireClient(
      await realHost().network.connect({ host: '127.0.0.1', port: cluster.portOf(1, 'CLIENTS') }),
      'test',
    )
    const renew = async (groups: string[]) =>
      assert.equal(
        (
          await authenticate(
            { request: client.send.bind(client) },
            oauthBearerClient(() => tokenOf('ada', groups)),
          )
        ).errorCode,
        NONE,
      )
    const fetch = (more: object) => client.send('Fetch', 12, { maxWaitMs: 0, minBytes: 1, topics: [], ...more })
    await renew(['dev'])
    const topics = [{ topic: 'idle', partitions: [{ partition: 0, fetchOffset: 0n, partitionMaxBytes: 1024 }] }]
    const { sessionId, responses } = await fetch({ sessionEpoch: 0, topics })
    assert.equal(responses[0].partitions[0].errorCode, NONE)
    for (const sessionEpoch of [1, 2]) assert.deepEqual((await fetch({ sessionId, sessionEpoch })).responses, [])
    await renew([])
    assert.equal((await fetch({ sessionId, sessionEpoch: 3 })).responses[0].partitions[0].errorCode, DENIED)
    client.close()
  })

  await cluster.start(3, [])
  await report.check(
    'forwarded requests have the rights of groups, and a node without the claim fails closed',
    async () => {
      await cluster.grant(
        allowing('Group:dev', 'create', 'topic', 'dev-*'),
        allowing('User:ian', 'create', 'topic', 'dev-*'),
        denying('Group:interns', 'create', 'topic', 'dev-*'),
      )
      for (const id of IDS) {
        const codeOf = async (user: string, groups: string[]) =>
          (await createAs(await cluster.logIn(id, user, groups), `dev-${user}-${id}`)).errorCode
        assert.equal(await codeOf('ian', ['interns']), DENIED)
        assert.equal(await codeOf('ian', []), id === 3 ? DENIED : NONE)
        assert.equal(await codeOf('ada', ['dev']), id === 3 ? DENIED : NONE)
      }
    },
  )

  await report.check('the controller itself applies a denial, and only a node can state groups', async () => {
    const { maxVersion: apiVersion } = apis.CreateTopics
    const envelopeOf = (groups: string[] | null) =>
      encodeEnvelope(apis.CreateTopics, creationOf('dev-forwarded'), {
        apiVersion,
        clientId: null,
        clientHost: '127.0.0.1',
        principal: 'User:ian',
        groups,
      })
    const codeOf = async (groups: string[] | null) => {
      const replies = await Promise.all(
        IDS.map((id) => cluster.connect(id, 'CONTROLLER').send('Envelope', envelopeOf(groups))),
      )
      const { responseData } = replies.find(({ errorCode }) => errorCode === NONE)!
      return decodeEnvelopedResponse(apis.CreateTopics, apiVersion, responseData).topics[0].errorCode
    }
    assert.deepEqual([await codeOf(['Group:interns']), await codeOf(null), await codeOf([])], [DENIED, DENIED, NONE])
    await assert.rejects((await cluster.logIn(1, 'ian', ['interns'])).send('Envelope', envelopeOf([])), /Envelope/)
  })

  await report.check('the registry applies them to a bearer token', async () => {
    const register = async (user: string, groups: string[]) => {
      const headers = { authorization: `Bearer ${await tokenOf(user, groups)}`, 'Content-Type': 'application/json' }
      const url = `http://${cluster.addressOf(1, 'registry')}/subjects/${TOPIC}-value/versions`
      return (await fetch(url, { method: 'POST', headers, body: JSON.stringify({ schema: '"string"' }) })).status
    }
    await eventually('a member registers a schema', async () => (await register('ada', ['dev'])) === 200)
    assert.deepEqual([await register('ada', []), await register('ian', ['interns'])], [403, 403])
  })

  await report.check('single sign-on has them at every node, until the next login', async () => {
    await place('notes', 2)
    await cluster.grant(
      allowing('Group:dev', 'all', 'topic', 'notes'),
      denying('Group:interns', 'write', 'topic', 'notes'),
    )
    const token = await retried(() => cluster.signOn(1, 'grace', ['staff', 'dev']))
    const send = async (id: number) =>
      await rest(id, token, 'POST', '/milena/v1/topics/notes/messages', { value: 'note' })
    for (const id of IDS) {
      const sent = await send(id)
      assert.ok(sent.status < 300, JSON.stringify(sent.body))
    }
    assert.deepEqual((await rest(3, token, 'GET', '/milena/v1/session')).body.groups, ['Group:staff', 'Group:dev'])
    await cluster.signOn(1, 'grace', ['staff', 'dev', 'interns'])
    for (const id of IDS) await eventually('the denial holds', async () => (await send(id)).status === 403)
  })

  await report.check('a waiting receive gets nothing once a later login has a denied group', async () => {
    const { projectId, token: ofAdmin } = await logIn(cluster.addressOf(1, 'service'))
    const queues = `/v2/${projectId}/queues`
    const queue = `${queues}/${(await rest(1, ofAdmin, 'POST', queues, { name: 'secrets' })).body.id}`
    await rest(1, ofAdmin, 'POST', `${queue}/groups`, { groups: [{ name: 'readers' }] })
    await cluster.grant(denying('Group:leavers', 'read', 'topic', '*'))
    const token = await scoped(await cluster.signOn(1, 'lena', ['staff', 'dev']), projectId)
    const receive = (as: string, seconds: number) =>
      rest(1, as, 'GET', `${queue}/groups/readers/messages?time_wait=${seconds}`)
    const send = (body: string) => rest(1, ofAdmin, 'POST', `${queue}/messages`, { messages: [{ body }] })
    const receiveDuringLogin = async (groups: string[], body: string) => {
      const waiting = receive(token, 60)
      // This later call waits for a second, so the first one has begun to wait when it ends.
      await receive(ofAdmin, 1)
      await cluster.signOn(1, 'lena', groups)
      await send(body)
      return await waiting
    }
    await eventually('the group is ready', async () => (await receive(token, 1)).status === 200)
    expect(JSON.stringify((await receiveDuringLogin(['dev', 'staff'], 'public')).body), /public/)
    const refused = await receiveDuringLogin(['staff', 'leavers'], 'secret')
    assert.equal(refused.status, 503, JSON.stringify(refused.body))
    assert.equal((await receive(token, 1)).status, 403)
    expect(JSON.stringify((await receive(ofAdmin, 60)).body), /secret/)
  })

  await report.check("a schedule stops when its owner's group is denied", async () => {
    const { projectId, token: ofAdmin } = await logIn(cluster.addressOf(1, 'service'))
    const queues = `/v2/${projectId}/queues`
    const { id } = (await rest(1, ofAdmin, 'POST', queues, { name: 'jobs' })).body
    const token = await scoped(await cluster.signOn(1, 'hugo', ['staff', 'contractors']), projectId)
    const path = `${queues}/${id}/schedules/tick`
    const created = await rest(1, token, 'PUT', path, { cron: '@hourly', message: { body: 'tick' } })
    assert.ok(created.status < 300, JSON.stringify(created.body))
    await cluster.grant(denying('Group:contractors', 'write', 'topic', '*'))
    await eventually('the schedule is refused', async () =>
      /an ACL forbids the owner hugo/.test(JSON.stringify((await rest(1, ofAdmin, 'GET', path)).body)),
    )
  })

  await report.check('the command line, the resource file and the audit log know groups', async () => {
    expect(await milena('acls create --principal Group:sales --operation read --topic leads'), /Created 1 ACL/)
    const acl = { principal: 'Group:support', operations: ['read'], resource_type: 'topic', resource_name: 'leads' }
    await milena(`apply ${write(directory, 'resources.yaml', JSON.stringify({ version: 1, acls: [acl] }))}`)
    expect(await milena('acls list --topic leads'), /Group:sales +allow +read/, /Group:support +allow +read/)
    const events = JSON.parse(await milena('audit list --json --user ian'))
    expect(
      JSON.stringify(events),
      /"groups":\["Group:interns"\]/,
      /"reason":"unknown groups"/,
      /"principal":"Group:interns"/,
    )
  })

  await report.check(
    "a token in Keycloak's shape has the rights and denials of its paths, or of no group",
    async () => {
      const codeOf = async (user: string, groups: string[] | undefined, name: string) =>
        (await createAs(await cluster.logIn(1, user, groups), name)).errorCode
      assert.equal(await codeOf('ada', ['/dev'], 'dev-path'), NONE)
      assert.equal(await codeOf('ian', ['/staff/interns'], 'dev-nested'), DENIED)
      assert.equal(await codeOf('ian', undefined, 'dev-missing'), DENIED)
      expect(await milena('clients --refused'), /groups are unknown because its token has no usable claim groups/)
      await cluster.start(1, [READS_GROUPS, 'milena.acl.groups.claim.optional=true'])
      await eventually('the topic is created', async () => (await codeOf('ian', undefined, 'dev-missing')) === NONE)
    },
  )

  await report.check('a denial outlasts the claim, and no further one is accepted', async () => {
    for (const id of [1, 2]) await cluster.start(id, [])
    assert.equal((await createAs(await cluster.logIn(1, 'ian', ['interns']), 'dev-late')).errorCode, DENIED)
    const refused = () => milena('acls create --force --deny --principal Group:late -o read -t leads', 1)
    expect(await retried(refused), /A group cannot be denied until/)
  })
} finally {
  await cluster.stop()
}
process.stdout.write(`${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
