// A tunnel to a voter's etcd member lasts as long as the right that has opened it. test/clients/voters/secured.ts shows
// the same with real processes.

import t from 'tap'
import { VoterDispatch } from '../../../broker/api/voter-dispatch.ts'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { OpenTunnel, VOTER_CLIENT_ID } from '../../../broker/controller/backends/voters/calls.ts'
import { Tunnels } from '../../../broker/controller/backends/voters/tunnels.ts'
import { MetadataDelta } from '../../../broker/metadata/delta.ts'
import { MetadataImage } from '../../../broker/metadata/image.ts'
import { newRecord } from '../../../broker/metadata/records.ts'
import { requestOf } from '../../../broker/network/peers/private-calls.ts'
import { Authorizer } from '../../../broker/security/acl/authorizer.ts'
import { NO_AUDIT } from '../../../broker/security/audit/audit.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { CLUSTER_NAME } from '../../../protocol/acl.ts'
import { encodeRequest } from '../../harness/frames.ts'
import { seed } from '../../host/implementations.ts'
import { allow, SECURED } from '../security/secured.ts'

function imageWith(operation: 'clusterAction' | 'describe'): MetadataImage {
  const acl = allow(operation, 'cluster', CLUSTER_NAME)
  const delta = new MetadataDelta(MetadataImage.empty)
  const id = '1AAAAAAAAAAAAAAAAAAAAA'
  delta.apply(newRecord('AccessControlEntryRecord', 33, { ...acl, patternType: acl.resourcePatternType, id }))
  return delta.finish(1, 0, 0)
}

/** Opens a tunnel as `alice`. `closed` lists the ends that have seen their connections close. */
async function openTunnel(isPeer: boolean) {
  const simulation = simulate(seed)
  const { host } = simulation.node('voter')
  const closed: string[] = []
  const connectTo = async (end: string, port: number) => {
    const address = { host: 'voter', port }
    const events = { onBytes() {}, onDrain() {}, onClose: () => void closed.push(end) }
    await host.network.listen(address, (connection) => connection.start(events))
    return await host.network.connect(address)
  }
  const remote = await simulation.complete(connectTo('caller', 9093))
  const metadata = { image: imageWith('clusterAction') }
  const authorizer = new Authorizer(new BrokerConfig(SECURED), metadata)
  const [login, early] = [{ isLoggedIn: true, admits: () => true }, { isRevoked: false }]
  const dispatch = new VoterDispatch({
    host,
    voter: { tunnels: new Tunnels(host), connect: () => connectTo('member', 2379) },
    sasl: { authenticator: () => login },
    servedApis: [],
    access: () => ({ authorizer, audit: NO_AUDIT, metadata }),
    early: () => early,
  })
  const request = requestOf(OpenTunnel, { toId: 1, quorumId: 'quorum', isPeer })
  const peer = { connectionId: 1, host: '127.0.0.1', port: 1, listener: 'C', certificatePrincipal: 'User:alice' }
  const slot = { connection: { release: () => remote }, reply: () => closed.push('refused') }
  dispatch.dispatch(encodeRequest('MilenaCall', 0, request, VOTER_CLIENT_ID).subarray(4), peer, slot)
  return { simulation, closed, metadata, login, early }
}

const WITHDRAWALS = {
  'its ACL is deleted': ({ metadata }) => Object.assign(metadata, { image: imageWith('describe') }),
  'its login ends': ({ login }) => Object.assign(login, { isLoggedIn: false }),
  'the logins from before the metadata are revoked': ({ early }) => Object.assign(early, { isRevoked: true }),
}

for (const [reason, withdraw] of Object.entries(WITHDRAWALS)) {
  t.test(`a tunnel closes when ${reason}`, async (t) => {
    for (const isPeer of [false, true]) {
      const tunnel = await openTunnel(isPeer)
      await tunnel.simulation.run(10_000)
      t.strictSame(tunnel.closed, [])
      withdraw(tunnel)
      await tunnel.simulation.run(1000)
      t.strictSame(tunnel.closed.sort(), ['caller', 'member'])
    }
  })
}
