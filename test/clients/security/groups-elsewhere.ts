// ACLs of groups on a node's further core, and on a broker whose controller is Kafka's.
//
//   node --conditions=milena-source test/clients/security/groups-elsewhere.ts

import assert from 'node:assert/strict'
import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { oauthBearerClient } from '../../../client/connection/sasl/client.ts'
import { realHost } from '../../../host/real/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { IdentityProvider } from '../../harness/identity-provider.ts'
import { eventually } from '../../harness/until.ts'
import { type Broker, reservePorts, startBroker } from '../brokers.ts'
import { Report } from '../harness.ts'
import { allowing, createAs, denying, READS_GROUPS } from './group-cluster.ts'

const { NONE, CLUSTER_AUTHORIZATION_FAILED, TOPIC_AUTHORIZATION_FAILED } = ErrorCode
const ACLS = [`authorizer.class.name=${STANDARD_AUTHORIZER}`, 'super.users=User:ANONYMOUS']
const report = new Report('groups')
const provider = await IdentityProvider.start()
const brokers: Broker[] = []
const connect = (port: number, sasl?) => new PeerClient(realHost(), { host: '127.0.0.1', port }, 'test', { sasl })
let topicCount = 0

/** The listener with logins is two ports above the open one. */
async function start(more: readonly string[]) {
  const port = await reservePorts(4)
  const settings = [
    `listeners=PLAINTEXT://127.0.0.1:${port},SASL_PLAINTEXT://127.0.0.1:${port + 2}`,
    'sasl.enabled.mechanisms=OAUTHBEARER',
    ...Object.entries(provider.properties).map((pair) => pair.join('=')),
  ]
  brokers.push(await startBroker('milena', [...settings, ...ACLS, ...more]))
  const grant = async (...creations) => (await connect(port).send('CreateAcls', { creations })).results[0]!
  const create = (user: string, groups: string[], core = 0) => {
    const sasl = oauthBearerClient(async () => provider.keys[0]!.token(user, { groups }))
    return createAs(connect(port + 2 + core, sasl), `dev-${++topicCount}`)
  }
  const untilCreated = (...args: Parameters<typeof create>) =>
    eventually('the topic is created', async () => (await create(...args)).errorCode === NONE)
  return { grant, create, untilCreated }
}

const OF_IAN = allowing('User:ian', 'create', 'topic', 'dev-*')
const OF_INTERNS = denying('Group:interns', 'create', 'topic', 'dev-*')

try {
  await report.check('a further core applies them, and forwards the groups', async () => {
    const { grant, create, untilCreated } = await start([READS_GROUPS, 'milena.cores=2', 'milena.cores.port.step=1'])
    await grant(OF_IAN, OF_INTERNS, allowing('Group:dev', 'create', 'topic', 'dev-*'))
    await untilCreated('ada', ['dev'], 1)
    assert.equal((await create('ian', ['interns'], 1)).errorCode, TOPIC_AUTHORIZATION_FAILED)
  })

  await report.check("Kafka's controller serves a client without groups, and no client with groups", async () => {
    const kafka = await startBroker('kafka', ACLS)
    brokers.push(kafka)
    const role = ['node.id=2', 'process.roles=broker', `controller.quorum.bootstrap.servers=${kafka.controller}`]
    const { grant, create, untilCreated } = await start([
      READS_GROUPS,
      'controller.listener.names=CONTROLLER',
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
      ...role,
    ])
    assert.equal((await grant(OF_IAN)).errorCode, NONE)
    await untilCreated('ian', [])
    const { errorCode, errorMessage } = await create('ian', ['interns'])
    assert.equal(errorCode, CLUSTER_AUTHORIZATION_FAILED, errorMessage)
    assert.match((await grant(OF_INTERNS)).errorMessage, /Broker 1 would ignore the denial of a group/)
  })
} finally {
  for (const broker of brokers.toReversed()) await broker.dispose(false)
  provider.close()
}
process.stdout.write(`${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
