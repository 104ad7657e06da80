// Turns on TLS and logins in a running cluster under load, as docs/guides/security.md says. Node 1 is only a
// controller, nodes 2 and 3 have both roles, and node 4 is only a broker.

import assert from 'node:assert/strict'
import { VoterClient } from '../../../broker/controller/backends/voters/voter-client.ts'
import { scramClient } from '../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import { Authority, clientOptions, pemProperties } from '../../harness/certificates.ts'
import { eventually } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { refuse } from '../harness.ts'
import { Load } from './load.ts'
import { host, type Site, sparePort, WAIT } from './site.ts'

const IDS = [1, 2, 3, 4]
const VOTER_IDS = [1, 2, 3]
const BROKER_IDS = [2, 3, 4]
const PASSWORD = 'node-secret'
const JAAS = `org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="${PASSWORD}";`
const authority = new Authority()
const votersPorts = await reservePorts(IDS.length + 1)
const votersPort = (id: number) => votersPorts + id
const tls = () => clientOptions(authority)
const sasl = (password = PASSWORD) => scramClient(host, SCRAM_HASHES[0]!, { user: 'node', password })
const LOGIN = {
  ssl: { ca: [authority.certificate] },
  sasl: { mechanism: 'scram-sha-256', username: 'node', password: PASSWORD },
}

/** The properties of a node after each round. */
function roundsOf(site: Site, id: number) {
  const isBroker = BROKER_IDS.includes(id)
  const byRole = (broker: string, voter: string) => [isBroker ? broker : [], VOTER_IDS.includes(id) ? voter : []].flat()
  const open = byRole(`INSIDE://127.0.0.1:${site.clientPort(id)}`, `CONTROLLER://127.0.0.1:${site.controllerPort(id)}`)
  const secured = byRole(`SECURE://127.0.0.1:${sparePort(id)}`, `VOTERS://127.0.0.1:${votersPort(id)}`).join()
  const opened = {
    ...pemProperties(authority.issue(`CN=node-${id}`)),
    listeners: `${open},${secured}`,
    'listener.security.protocol.map': 'INSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT,SECURE:SASL_SSL,VOTERS:SASL_SSL',
    'controller.listener.names': 'CONTROLLER,VOTERS',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'sasl.jaas.config': JAAS,
  }
  const used = {
    ...opened,
    'controller.listener.names': 'VOTERS,CONTROLLER',
    'controller.quorum.voters': VOTER_IDS.map((one) => `${one}@127.0.0.1:${votersPort(one)}`).join(),
    'inter.broker.listener.name': isBroker ? 'SECURE' : undefined,
    'sasl.mechanism.controller.protocol': 'SCRAM-SHA-256',
    'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
  }
  const closed = { ...used, listeners: secured, 'controller.listener.names': 'VOTERS' }
  const authorizer = 'org.apache.kafka.metadata.authorizer.StandardAuthorizer'
  return {
    opened,
    used,
    closed,
    guarded: { ...closed, 'authorizer.class.name': authorizer, 'super.users': 'User:node' },
  }
}

export const securing = (site: Site) => {
  site.brokerIds = BROKER_IDS
  const load = new Load(site)
  const roll = async (round: keyof ReturnType<typeof roundsOf>) => {
    for (const id of IDS) {
      await site.stop('SIGTERM', id)
      const node = site.launch(id, roundsOf(site, id)[round])
      await site.ready(id)
      refuse(node.output, /Without effect|nodes connect with/)
      await site.write(`${round}-${id}`)
      await site.checkWhole()
      await load.checkGoesOn()
    }
  }
  const voterAt = (port: number, security: object) =>
    new VoterClient(
      { host, listeners: { toControllers: '' }, peerSecurity: () => security },
      { host: '127.0.0.1', port },
    )
  const checkListeners = async () => {
    const { id } = (await voterAt(site.controllerPort(1), {}).describe()).bootstraps[0]!
    for (const security of [{}, { tls }, { tls, sasl: sasl('wrong') }]) {
      await assert.rejects(voterAt(votersPort(1), security).describe())
      await assert.rejects(voterAt(votersPort(1), security).openTunnel(1, id, false))
    }
    const open = () => voterAt(votersPort(1), { tls, sasl: sasl() }).openTunnel(1, id, false)
    ;(await eventually('a tunnel', open, WAIT)).destroy()
  }

  return {
    'a first round opens the secured listeners': async () => {
      await site.start(...IDS)
      await load.createTopic()
      const bootstrap = ['--bootstrap', `127.0.0.1:${site.clientPort(2)}`]
      await site.command([...bootstrap, 'users', 'create', 'node'], { input: PASSWORD })
      await load.start(BROKER_IDS.map(site.clientPort))
      await roll('opened')
    },
    'each controller listener has its own security, and gives tools an address of its own kind': async () => {
      await checkListeners()
      const request = { includeClusterAuthorizedOperations: false, endpointType: 2, includeFencedBrokers: false }
      const portsAt = async (port: number, security = {}) =>
        (await site.send(port, 'DescribeCluster', request, security)).brokers.map((one) => one.port)
      assert.deepEqual(await portsAt(site.controllerPort(1)), VOTER_IDS.map(site.controllerPort))
      assert.deepEqual(await portsAt(votersPort(1), { tls, sasl: sasl() }), [votersPort(1)])
    },
    'a second round makes the nodes use them': () => roll('used'),
    'a third round closes the open ones, a fourth adds the authorizer, and no write has failed or is lost':
      async () => {
        await load.stop()
        await load.start(BROKER_IDS.map(sparePort), LOGIN)
        const { clientPort } = site
        Object.assign(site, { clientPort: sparePort, login: LOGIN })
        await roll('closed')
        await roll('guarded')
        await load.stop()
        await load.checkNoneIsLost()
        await assert.rejects(voterAt(site.controllerPort(1), {}).describe(), /ECONNREFUSED/)
        site.clientPort = clientPort
      },
    'a further listener keeps its security while the voter has no metadata': async () => {
      await site.stop('SIGKILL', ...IDS)
      site.launch(1, roundsOf(site, 1).opened)
      await eventually('voter 1 responds', () => voterAt(site.controllerPort(1), {}).describe(), WAIT)
      await checkListeners()
      await site.stop('SIGKILL', 1)
      site.wipe(1)
      await site.launch(1, roundsOf(site, 1).opened).printed(/waiting to join the voters/)
      assert.equal((await voterAt(votersPort(1), { tls, sasl: sasl() }).describe()).nodeId, 1)
      await assert.rejects(voterAt(votersPort(1), { tls, sasl: sasl('wrong') }).describe(), /login failed/)
    },
  }
}
