// Separate controllers, whose listener has TLS, SCRAM and an authorizer. Their files say nothing of the brokers' own.

import assert from 'node:assert/strict'
import { DescribeVoter, VOTER_CLIENT_ID } from '../../../broker/controller/backends/voters/calls.ts'
import { VoterClient } from '../../../broker/controller/backends/voters/voter-client.ts'
import { requestOf } from '../../../broker/network/peers/private-calls.ts'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { scramClient } from '../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Authority, clientOptions, pemProperties } from '../../harness/certificates.ts'
import { eventually, retried } from '../../harness/until.ts'
import { expect, refuse } from '../harness.ts'
import { host, type Site, sparePort, WAIT } from './site.ts'

const authority = new Authority()
const JAAS = 'org.apache.kafka.common.security.scram.ScramLoginModule required username="node" password="node-secret";'
const CLUSTER_ACTION = {
  resourceType: 4,
  resourceName: 'kafka-cluster',
  resourcePatternType: 3,
  principal: 'User:app',
  host: '*',
  operation: 9,
  permissionType: 3,
}
const tls = () => clientOptions(authority)
const sasl = (user: string, password = `${user}-secret`) => scramClient(host, SCRAM_HASHES[0]!, { user, password })

function secure(site: Site): void {
  site.brokerIds = [4, 5, 6]
  site.login = { sasl: { mechanism: 'scram-sha-256', username: 'node', password: 'node-secret' } }
  const users = ['node', 'app'].map((name) => `SCRAM-SHA-256=[name=${name},password=${name}-secret]`)
  site.settings = (id) => ({
    ...pemProperties(authority.issue(`CN=node-${id}`)),
    'listener.security.protocol.map': 'INSIDE:SASL_PLAINTEXT,CONTROLLER:SASL_SSL',
    'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
    'sasl.mechanism.controller.protocol': 'SCRAM-SHA-256',
    'listener.name.controller.scram-sha-256.sasl.jaas.config': JAAS,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': 'User:node',
    ...(site.brokerIds.includes(id)
      ? {
          'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
          'listener.name.inside.scram-sha-256.sasl.jaas.config': JAAS,
        }
      : { 'milena.scram.bootstrap.users': users.join(), 'milena.http.listeners': `http://127.0.0.1:${sparePort(id)}` }),
  })
}

/** The leader hands over only if the controller, which cannot log in at any broker, gets a call through to it. */
async function checkHandOver(site: Site): Promise<void> {
  await site.write('handed-over')
  await site.checkWhole()
  const { topics } = await site.admin((admin) => admin.fetchTopicMetadata({ topics: ['handed-over'] }))
  await site.stop('SIGTERM', topics[0].partitions[0].leader)
  await site.write('afterwards')
  for (const { output } of site.nodes.values()) refuse(output, /acks=1 records may be lost/)
}

export const secured = (site: Site) => {
  secure(site)
  const address = { host: '127.0.0.1', port: site.controllerPort(1) }
  const as = (login) =>
    new VoterClient({ host, listeners: { toControllers: '' }, peerSecurity: () => ({ tls, sasl: login }) }, address)
  const quorumId = async () => (await as(sasl('node')).describe()).bootstraps[0]!.id
  const get = async (id: number, path: string) => (await fetch(`http://127.0.0.1:${sparePort(id)}${path}`)).text()
  /** Opens a tunnel as `app`, reads from etcd through it, and expects `withdraw` to close it. */
  const closesAfter = async (withdraw: () => Promise<unknown>) => {
    await site.admin((admin) => admin.createAcls({ acl: [CLUSTER_ACTION] }))
    const open = async () => host.http.clientOn(await as(sasl('app')).openTunnel(1, await quorumId(), false))
    const etcd = await retried(open, WAIT)
    assert.equal((await etcd.post('/v3/maintenance/status', { Host: 'localhost' }, '{}', 10_000)).status, 200)
    await withdraw()
    await eventually('the tunnel closes', () => !etcd.isOpen, WAIT)
  }

  return {
    "before it has metadata, a voter admits only the nodes' own login": async () => {
      await site.launch(1).printed(/needs all voters/)
      assert.equal((await as(sasl('node')).describe()).nodeId, 1)
      for (const login of [sasl('app'), sasl('node', 'wrong')])
        await assert.rejects(as(login).describe(), /login failed/)
      await assert.rejects(as(undefined).describe(), /closed|ECONNRESET/)
      expect(await get(1, '/readyz'), /waiting for the other voters: voter 2 at/)
    },
    'clients see only the brokers, whose internal topics get three replicas': async () => {
      await site.start(2, 3, 4, 5, 6)
      await site.write('first')
      const { brokers } = await site.admin((admin) => admin.describeCluster())
      assert.deepEqual(brokers.map(({ nodeId }) => nodeId).sort(), [4, 5, 6])
      await site.admin((admin) => admin.describeGroups(['any']))
      const { topics } = await site.admin((admin) => admin.fetchTopicMetadata({ topics: ['__consumer_offsets'] }))
      assert.equal(topics[0].partitions[0].replicas.length, 3)
    },
    'a client without ClusterAction cannot reach etcd': async () => {
      await site.ready(1)
      const id = await quorumId()
      for (const isPeer of [false, true]) {
        await assert.rejects(as(sasl('app')).openTunnel(1, id, isPeer), /denies ClusterAction/)
        await assert.rejects(as(undefined).openTunnel(1, id, isPeer), /closed|ECONNRESET/)
      }
      await assert.rejects(as(sasl('app')).describe(), /denies ClusterAction/)
      const request = requestOf(DescribeVoter, {})
      const ordinary = await site.send(address.port, 'MilenaCall', request, { tls, sasl: sasl('app') })
      assert.equal(ordinary.errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
      const atBroker = new PeerClient(host, { ...address, port: site.clientPort(4) }, VOTER_CLIENT_ID, {
        sasl: sasl('app'),
      })
      assert.equal((await atBroker.send('MilenaCall', request)).errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
    },
    'a tunnel that is meant for another voter or another quorum is refused': async () => {
      await assert.rejects(as(sasl('node')).openTunnel(2, await quorumId(), true), /voter 1 responds/)
      await assert.rejects(as(sasl('node')).openTunnel(1, 'other', false), /another quorum/)
    },
    'a tunnel ends with the ACL that has allowed it': () =>
      closesAfter(() => site.admin((admin) => admin.deleteAcls({ filters: [CLUSTER_ACTION] }))),
    'a tunnel ends with its user': () => {
      const request = { deletions: [{ name: 'app', mechanism: 1 }], upsertions: [] }
      return closesAfter(() =>
        site.send(site.clientPort(4), 'AlterUserScramCredentials', request, { sasl: sasl('node') }),
      )
    },
    'another voter takes over from a controller that is killed': async () => {
      await eventually('voter 1 is ready', async () => (await get(1, '/readyz')) === 'ready\n', WAIT)
      const leader = async () => /raftmetrics_current_leader (\d+)/.exec(await get(1, '/metrics'))?.[1]
      await site.stop('SIGKILL', Number(await eventually('a controller', leader, WAIT)))
      await site.write('second')
    },
    'a voter that starts alone does not admit a deleted user, even if its own file names that user': async () => {
      await site.stop('SIGTERM', ...site.voterIds.filter((id) => site.nodes.get(id)!.running))
      await site.start(...site.voterIds)
      await site.stop('SIGTERM', ...site.voterIds)
      site.launch(1, { 'listener.name.controller.scram-sha-256.sasl.jaas.config': JAAS.replaceAll('"node', '"app') })
      await retried(quorumId, WAIT)
      await assert.rejects(as(sasl('app')).describe(), /login failed/)
      await site.stop('SIGTERM', 1)
    },
    'a tunnel from before the metadata was loaded ends then': async () => {
      site.launch(1)
      const tunnel = await retried(async () => as(sasl('node')).openTunnel(1, await quorumId(), true), WAIT)
      const member = host.http.clientOn(tunnel)
      const isServed = () =>
        member.post('/version', { Host: 'localhost' }, '', 10_000).then(
          () => true,
          () => false,
        )
      assert.ok(await isServed())
      const closed = eventually('the tunnel closes', async () => !(await isServed()), WAIT)
      await Promise.all([closed, site.start(2, 3)])
    },
    'a broker hands its partitions over': () => checkHandOver(site),
  }
}

export const oneController = (site: Site) => {
  secure(site)
  site.voterIds = [1]
  return {
    'a single node with process.roles=controller needs no etcd': async () => {
      await site.start(1, 4, 5, 6)
      assert.equal(site.memberPid(1), undefined)
      await checkHandOver(site)
    },
  }
}
