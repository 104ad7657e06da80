// A cluster with TLS, logins and an authorizer grows to five voters under load, and then replaces its first machines.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { AnnounceVoter } from '../../../broker/controller/backends/voters/calls.ts'
import { VoterClient } from '../../../broker/controller/backends/voters/voter-client.ts'
import { requestOf } from '../../../broker/network/peers/private-calls.ts'
import { scramClient } from '../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Authority, clientOptions, pemProperties } from '../../harness/certificates.ts'
import { eventually } from '../../harness/until.ts'
import { expect } from '../harness.ts'
import { serversOf, votersOf } from './dynamic-site.ts'
import { Load } from './load.ts'
import { host, type Site, sparePort, WAIT } from './site.ts'

const IDS = [1, 2, 3, 4, 5, 6, 7]
/** Their rights on the cluster: `operator` has Alter, and `viewer` has Describe. */
const USERS = ['node', 'operator', 'viewer']
const authority = new Authority()

const jaasOf = (user: string) =>
  `org.apache.kafka.common.security.scram.ScramLoginModule required username="${user}" password="${user}-secret";`
const securityOf = (user: string) => ({
  tls: () => clientOptions(authority),
  sasl: scramClient(host, SCRAM_HASHES[0]!, { user, password: `${user}-secret` }),
})

/** The words with which a command logs in. */
function loginOf(site: Site, user: string): string[] {
  const [caFile, file] = [join(site.root, 'ca.pem'), join(site.root, `${user}.properties`)]
  const tls = ['security.protocol=SASL_SSL', 'ssl.truststore.type=PEM', `ssl.truststore.location=${caFile}`]
  writeFileSync(caFile, authority.certificate)
  writeFileSync(file, [...tls, 'sasl.mechanism=SCRAM-SHA-256', `sasl.jaas.config=${jaasOf(user)}`].join('\n'))
  return ['--command-config', file]
}

const securedSettings = (id: number) => ({
  ...pemProperties(authority.issue(`CN=node-${id}`)),
  'listener.security.protocol.map': 'INSIDE:SASL_SSL,CONTROLLER:SASL_SSL',
  'sasl.enabled.mechanisms': 'SCRAM-SHA-256',
  'sasl.mechanism.controller.protocol': 'SCRAM-SHA-256',
  'sasl.mechanism.inter.broker.protocol': 'SCRAM-SHA-256',
  'sasl.jaas.config': jaasOf('node'),
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:node',
  'milena.scram.bootstrap.users': USERS.map((name) => `SCRAM-SHA-256=[name=${name},password=${name}-secret]`).join(),
})

export const newMachines = (site: Site) => {
  let serverIds = [1, 2, 3]
  site.voterIds = IDS
  site.brokerIds = IDS
  site.settings = (id) => ({ ...securedSettings(id), ...serversOf(site, serverIds) })
  site.login = {
    ssl: { ca: [authority.certificate] },
    sasl: { mechanism: 'scram-sha-256', username: 'node', password: 'node-secret' },
  }
  const [asNode, asOperator] = [votersOf(site, loginOf(site, 'node')), votersOf(site, loginOf(site, 'operator'))]
  const load = new Load(site)
  const listed = async (id: number) => (await asNode.list()).controllers.find((one) => one.id === id)
  const keyOf = async (voterId: number) => {
    const voterDirectoryId = await eventually('its directory', async () => (await listed(voterId)).directory_id, WAIT)
    return { clusterId: null, voterId, voterDirectoryId }
  }
  const elsewhere = [{ name: 'CONTROLLER', host: '127.0.0.1', port: sparePort(8) }]
  const addition = async (id: number) => ({ ...(await keyOf(id)), timeoutMs: 20_000, listeners: elsewhere })
  const firstPorts = [site.clientPort(1), ...[1, 2, 3].map(site.controllerPort)]
  const retire = async (id: number, successorId: number, voterIds: number[]) => {
    await site.start(successorId)
    await asOperator.command('add', successorId)
    await asNode.cli('cluster', 'drain', id, '--yes')
    await asOperator.command('remove', id, '--yes')
    await site.stop('SIGTERM', id)
    await asNode.cli('cluster', 'unregister', id, '--yes')
    await asNode.are(...voterIds)
    await load.checkGoesOn()
  }

  return {
    'a secured cluster begins from bootstrap servers, and a fourth node observes it': async () => {
      await site.start(1, 2, 3)
      await site.write('first')
      await load.createTopic()
      await load.start(IDS.map(site.clientPort), site.login)
      await asNode.cli('acls', 'add', '--principal', 'User:operator', '--operation', 'Alter', '--cluster')
      await asNode.cli('acls', 'add', '--principal', 'User:viewer', '--operation', 'Describe', '--cluster')
      await site.start(4)
    },
    'a principal without Alter can neither add nor remove a voter, at a broker or at a controller': async () => {
      const requests = { AddRaftVoter: await addition(4), RemoveRaftVoter: await keyOf(3) }
      for (const port of firstPorts) {
        for (const [name, request] of Object.entries(requests)) {
          const { errorCode } = await site.send(port, name, request, securityOf('viewer'))
          assert.equal(errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED, `${name} at port ${port}`)
        }
      }
      await asNode.are(1, 2, 3)
    },
    'a principal with Alter but without ClusterAction can neither announce a node nor move a voter': async () => {
      const clientAs = (user: string) =>
        new VoterClient(
          { host, listeners: { toControllers: '' }, peerSecurity: () => securityOf(user) },
          { host: '127.0.0.1', port: site.controllerPort(1) },
        )
      const quorumId = (await clientAs('node').describe()).bootstraps[0]!.id
      const { voterDirectoryId: directoryId } = await keyOf(3)
      for (const nodeId of [3, 8]) {
        const place = { nodeId, processId: 'any', quorumId, directoryId, endpoints: elsewhere }
        const announcement = { ...place, wantsToJoin: true, hindrance: null }
        await assert.rejects(clientAs('operator').announce(announcement), /denies ClusterAction/)
        for (const port of firstPorts) {
          const request = requestOf(AnnounceVoter, announcement)
          const { errorCode } = await site.send(port, 'MilenaCall', request, securityOf('operator'))
          assert.equal(errorCode, ErrorCode.CLUSTER_AUTHORIZATION_FAILED)
        }
      }
      const add = async (request) =>
        (await site.send(site.clientPort(1), 'AddRaftVoter', request, securityOf('operator'))).errorMessage
      expect(await add(await addition(3)), /already part of the set of voters/)
      expect(await add({ ...(await addition(3)), voterId: 8 }), /no such node has connected/)
      assert.equal((await listed(3)).address, `127.0.0.1:${site.controllerPort(3)}`)
      assert.equal(await listed(8), undefined)
    },
    'a principal with Alter takes the cluster from three voters to five': async () => {
      await site.start(5)
      for (const id of [4, 5]) await asOperator.command('add', id)
      await asNode.are(1, 2, 3, 4, 5)
      await load.checkGoesOn()
    },
    'a new machine takes over from the first, which is drained, removed and unregistered': () =>
      retire(1, 6, [2, 3, 4, 5, 6]),
    'another takes over from the second, although one of its bootstrap servers has gone': () =>
      retire(2, 7, [3, 4, 5, 6, 7]),
    'the third is killed, and an empty node with its id takes its place at other addresses': async () => {
      await site.stop('SIGKILL', 3)
      site.wipe(3)
      const { clientPort, controllerPort } = site
      site.clientPort = (id) => (id === 3 ? sparePort(1) : clientPort(id))
      site.controllerPort = (id) => (id === 3 ? sparePort(2) : controllerPort(id))
      serverIds = [3, 4, 5]
      await site.start(3)
      await asNode.are(3, 4, 5, 6, 7)
      assert.equal((await listed(3)).address, `127.0.0.1:${sparePort(2)}`)
      await load.checkGoesOn()
    },
    'no write has failed or is lost, and the new machines serve without two of them': async () => {
      await load.stop()
      await load.checkNoneIsLost()
      await site.checkWhole()
      await site.stop('SIGKILL', 4, 5)
      await site.write('last')
    },
  }
}
