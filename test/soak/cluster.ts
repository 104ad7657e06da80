// The servers of the soak test: three secured voters with their bucket, and a plain node to mirror.

import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { replicationDefaults } from '../../broker/config/local-cluster.ts'
import { deleteGroupOffsets, setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { parseBootstrap } from '../../client/connection/bootstrap.ts'
import { WireClient } from '../../client/connection/wire-client.ts'
import type { SaslLogin } from '../../client/connection/wire-security.ts'
import { realHost } from '../../host/real/host.ts'
import { reservePorts } from '../clients/brokers.ts'
import { milenaCommand } from '../clients/built.ts'
import type { Access, Credentials } from '../clients/cluster/access.ts'
import type { Machine } from '../clients/cluster/network.ts'
import { loopbackVoters, MilenaNode, untilInSync } from '../clients/cluster/servers.ts'
import { ADMIN_PASSWORD } from '../clients/dms/session.ts'
import { ADDRESS, KEYS, startSeaweed } from '../clients/tiering/seaweed.ts'
import { Authority, pemProperties } from '../harness/certificates.ts'
import { retried } from '../harness/until.ts'

export const BUCKET = { 'milena.remote.url': `http://${ADDRESS}/soak/cluster`, ...KEYS }
export const host = realHost({ logLevel: 'error' })
const EMPTY_TOPIC = 'empty'
const MECHANISM = 'SCRAM-SHA-256'

/** What is usually kept for days is kept for about a minute, and caches are small, so that the warm-up is short. */
const SHORT_LIVES = {
  'log.retention.ms': 60_000,
  'log.roll.ms': 20_000,
  'log.retention.check.interval.ms': 10_000,
  'log.segment.delete.delay.ms': 1000,
  'log.cleaner.backoff.ms': 5000,
  'log.cleaner.delete.retention.ms': 30_000,
  'offsets.retention.minutes': 1,
  'offsets.retention.check.interval.ms': 10_000,
  'producer.id.expiration.ms': 60_000,
  'transactional.id.expiration.ms': 60_000,
  'transaction.remove.expired.transaction.cleanup.interval.ms': 10_000,
  'transaction.abort.timed.out.transaction.cleanup.interval.ms': 2000,
  'share.coordinator.cold.partition.snapshot.interval.ms': 20_000,
  'share.coordinator.snapshot.update.records.per.snapshot': 20,
  'share.coordinator.state.topic.prune.interval.ms': 10_000,
  'max.incremental.fetch.session.cache.slots': 30,
  'metadata.log.max.snapshot.interval.ms': 30_000,
  'milena.tail.cache.max.bytes': 1024 * 1024,
  'milena.journal.size': 4 * 1024 * 1024,
}
const SHORT_LIVES_OF_CLUSTER = {
  'delegation.token.expiry.time.ms': 60_000,
  'delegation.token.expiry.check.interval.ms': 10_000,
  'remote.log.manager.task.interval.ms': 10_000,
  'milena.backup.retention.ms': 60_000,
  'milena.service.token.lifetime.ms': 120_000,
  'milena.service.metrics.period.ms': 5000,
  'connections.max.reauth.ms': 120_000,
}

const wordsOf = (properties: object) => Object.entries(properties).map(([name, value]) => `${name}=${value}`)
const withEnvironment = (variables: object): Machine => ({
  address: '127.0.0.1',
  prefix: ['env', ...wordsOf(variables)],
})

export const probeFileOf = (directory: string): string => `${directory}.memory`

export class SoakCluster {
  readonly nodes: readonly MilenaNode[]
  readonly source: MilenaNode
  readonly serviceUrls: readonly string[]
  /** The certificate of the authority, in PEM. */
  readonly authority: string
  readonly keyFile: string
  readonly asAdmin: Required<Access>
  /** Both keep their connections for the whole run. */
  readonly admin: WireClient
  readonly sourceAdmin: WireClient

  static async start(root: string): Promise<SoakCluster> {
    const cluster = new SoakCluster(root, await reservePorts(10), await reservePorts(3), await loopbackVoters())
    await startSeaweed(join(root, 'seaweed'), 'soak')
    await Promise.all([...cluster.nodes, cluster.source].map((node) => node.start()))
    await untilInSync(cluster.nodes)
    await createTopic(cluster.admin, { name: EMPTY_TOPIC, partitions: 1 })
    return cluster
  }

  private constructor(root: string, port: number, servicePort: number, voters: readonly string[]) {
    const authority = new Authority()
    const admin = { caFile: join(root, 'authority.pem'), username: 'admin', password: ADMIN_PASSWORD }
    writeFileSync(admin.caFile, authority.certificate)
    this.authority = authority.certificate
    this.keyFile = join(root, 'master.key')
    this.serviceUrls = [0, 1, 2].map((index) => `https://127.0.0.1:${servicePort + index}`)

    // V8 keeps the pages of its young generation after a collection. By default they are up to 128 MiB.
    const probe = ['--max-semi-space-size=8', '--expose-gc', '--import', join(import.meta.dirname, 'probe.ts')]
    const milena = [...probe, ...milenaCommand(join(import.meta.dirname, '..', '..'))]
    const nodeOf = (index: number, protocol: string, properties: object) => {
      const id = index + 1
      const machine = withEnvironment({ MILENA_SOAK_PROBE: probeFileOf(join(root, `node${id}`)) })
      const place = { id, machine, port: port + index, httpPort: port + 4 + index }
      return new MilenaNode({
        milena,
        root,
        protocol,
        voters: id <= voters.length ? voters : undefined,
        properties: wordsOf({ ...SHORT_LIVES, ...properties }),
        ...place,
      })
    }
    const shared = {
      ...SHORT_LIVES_OF_CLUSTER,
      ...BUCKET,
      ...securityProperties(this.keyFile, authority, admin),
      'milena.backup.enable': true,
      'remote.log.storage.system.enable': true,
      'auto.create.topics.enable': false,
      // The workloads expect no failover, also on a busy machine.
      'broker.session.timeout.ms': 18_000,
      'milena.stall.timeout.ms': 30_000,
    }
    this.nodes = this.serviceUrls.map((url, index) =>
      nodeOf(index, 'SASL_SSL', { ...shared, 'milena.service.listeners': url }),
    )
    this.source = nodeOf(
      3,
      'PLAINTEXT',
      Object.fromEntries(Object.keys(replicationDefaults(3)).map((name) => [name, 1])),
    )
    this.asAdmin = { addresses: this.nodes.map(({ address }) => address), credentials: admin }
    this.admin = this.connect({ user: admin.username, password: admin.password })
    this.sourceAdmin = new WireClient(host, { bootstrap: parseBootstrap(this.source.address)! })
  }

  connect(login: Omit<Extract<SaslLogin, { user: string }>, 'mechanism'>): WireClient {
    return new WireClient(host, {
      bootstrap: parseBootstrap(this.asAdmin.addresses.join())!,
      security: { tls: { trusted: [this.authority] }, sasl: { mechanism: MECHANISM, ...login } },
    })
  }

  /** Leaves the group to expire with an offset in an empty topic, because records would wait for it in `topic`. */
  async abandonGroup(id: string, topic: string): Promise<void> {
    const group = { id, type: 'classic' } as const
    // This fails until its last member has left.
    await retried(() => setGroupOffsets(this.admin, group, [{ topic: EMPTY_TOPIC, partition: 0, offset: 0n }]))
    await deleteGroupOffsets(this.admin, group, [topic])
  }

  /** Resolves to a line for each server that had ended by itself. */
  async stop(): Promise<string[]> {
    const servers = [...this.nodes, this.source]
    await Promise.all(servers.map((server) => server.kill()))
    return servers.flatMap(({ unexpectedEnds }) => unexpectedEnds)
  }
}

function securityProperties(keyFile: string, authority: Authority, { username, password }: Credentials) {
  writeFileSync(keyFile, randomBytes(32).toString('base64'), { mode: 0o600 })
  const module = 'org.apache.kafka.common.security.scram.ScramLoginModule'
  const login = `${module} required username="${username}" password="${password}";`
  return {
    ...pemProperties(authority.issue('CN=node')),
    'security.inter.broker.protocol': 'SASL_SSL',
    'sasl.enabled.mechanisms': MECHANISM,
    'sasl.mechanism.inter.broker.protocol': MECHANISM,
    'listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config': login,
    'sasl.mechanism.controller.protocol': MECHANISM,
    'listener.name.controller.scram-sha-256.sasl.jaas.config': login,
    'milena.scram.bootstrap.users': `${MECHANISM}=[name=${username},password=${password}]`,
    'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    'super.users': `User:${username}`,
    'delegation.token.secret.key': randomBytes(16).toString('hex'),
    'milena.encryption.key.file': keyFile,
    'milena.encryption.enable': true,
    'milena.service.admin.password': password,
    // At its real cost, the hash of each new user's password would be most of the load.
    'milena.service.password.cost': 4,
  }
}
