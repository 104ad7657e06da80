// `milena doctor --production` on clusters with faults. test/clients/secured-cluster.ts runs it on one without any.

import { once } from 'node:events'
import { type AddressInfo, createServer as createTcpServer } from 'node:net'
import t from 'tap'
import { Broker, Cluster } from '../../broker/index.ts'
import type { Finding } from '../../cli/doctor/finding.ts'
import { reviewBrokers, reviewDisk, reviewTopics } from '../../cli/doctor/review/placement.ts'
import { reviewListeners } from '../../cli/doctor/review/ports.ts'
import { review } from '../../cli/doctor/review/review.ts'
import { reviewSettings } from '../../cli/doctor/review/settings.ts'
import { parseBootstrap } from '../../client/connection/bootstrap.ts'
import { realHost } from '../../host/real/host.ts'
import { brokerIdOf } from '../../protocol/broker-ids.ts'
import { freePorts } from '../clients/brokers.ts'
import { Authority, pemProperties } from '../harness/certificates.ts'

const DAY_MS = 86_400_000
const examiner = { host: realHost(), security: { tls: undefined, sasl: undefined }, timeoutMs: 60_000 }
const authority = new Authority()
const lasting = (days: number) =>
  authority.issue('CN=broker', { validity: [new Date(0), new Date(Date.now() + days * DAY_MS)] })
const AUTHORIZER = { 'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }

const faultsOf = (findings: readonly Finding[]) =>
  findings.flatMap((one) => (one.status === 'ok' ? [] : `${one.status} ${one.cause}: ${one.subject}`))
const reviewOf = (broker: Broker) => review({ host: '127.0.0.1', port: broker.listeners[0]!.address.port }, examiner)
const brokerIn = (rack: string | null, id: number) => ({ id, host: '127.0.0.1', port: 1, rack, isFenced: false })
const configured = (properties: Record<string, string>) => ({
  ...brokerIn(null, 1),
  configs: new Map(
    Object.entries(properties).map(([name, value]) => [name, { value, source: 'static' as const, isSensitive: false }]),
  ),
})

t.test('finds open listeners, missing ACLs and keys, and certificates that expire', async (t) => {
  const names = ['PLAIN', 'ANYBODY', 'MUTUAL']
  const ports = await freePorts(names.length)
  const properties = {
    listeners: names.map((name, at) => `${name}://127.0.0.1:${ports[at]}`).join(),
    'listener.security.protocol.map': 'PLAIN:PLAINTEXT,ANYBODY:SSL,MUTUAL:SSL',
    'inter.broker.listener.name': 'PLAIN',
    ...pemProperties(lasting(20)),
    ...pemProperties(lasting(3), 'listener.name.mutual.'),
    'listener.name.mutual.ssl.client.auth': 'required',
    ...AUTHORIZER,
    'allow.everyone.if.no.acl.found': 'true',
    'milena.flush.on.acks.all': 'false',
  }
  await using broker = await Broker.start({ properties })
  t.strictSame(faultsOf(await reviewOf(broker)), [
    'warning few-brokers: brokers',
    'warning no-fsync: fsync',
    'problem no-acls: ACLs',
    'problem no-master-key: master key',
    'note no-audit: audit log',
    'note no-metrics: metrics',
    'warning open-listener: listener PLAIN',
    'warning open-listener: listener ANYBODY',
    'warning certificate-expiring: certificate of listener ANYBODY',
    'problem certificate-expiring: certificate of listener MUTUAL',
    'note no-backup: backups',
  ])
})

t.test('finds a single controller, and weak defaults', async (t) => {
  const properties = { 'default.replication.factor': 3, 'min.insync.replicas': 1 }
  await using cluster = await Cluster.start({ nodes: 3, properties })
  const faults = faultsOf(await review(parseBootstrap(cluster.bootstrap)![0], examiner))
  t.strictSame(faults.slice(0, 3), [
    'note few-zones: zones',
    'problem single-controller: metadata',
    'problem min-isr: new topics',
  ])
})

t.test('a default cluster lacks only what its operator has to supply', async (t) => {
  await using cluster = await Cluster.start({ nodes: 3 })
  const faults = faultsOf(await review(parseBootstrap(cluster.bootstrap)![0], examiner))
  // The nodes of this library have one controller. Voters need a program that npm test does without.
  const others = faults.filter((one) => !/^note |single-controller|no-acls|open-listener|no-master-key/.test(one))
  t.strictSame(others, [])
})

t.test('what the user may not see, or the broker does not tell, is unknown', async (t) => {
  await using broker = await Broker.start({ properties: AUTHORIZER })
  const findings = await reviewOf(broker)
  t.strictSame(faultsOf(findings), [
    'warning few-brokers: brokers',
    'unknown not-checked: settings and listeners of broker 1',
    'unknown not-checked: topics that the user may not see',
    'unknown not-checked: disk of broker 1',
  ])
  t.equal(findings.length, 4, 'nothing is called fine')
  t.strictSame(new Set(reviewSettings(configured(AUTHORIZER), 4).map(({ status }) => status)), new Set(['unknown']))
  t.strictSame(faultsOf(await review(undefined, examiner)), ['unknown not-checked: review'])
})

t.test('a port that is open to the network is a problem, and one that cannot be reached is unknown', async (t) => {
  const closing = createTcpServer((socket) => socket.destroy())
  await once(closing.listen(0, '127.0.0.1'), 'listening')
  t.teardown(() => void closing.close())
  const broker = configured({
    listeners: `SASL_PLAINTEXT://:9092,SSL://127.0.0.1:${(closing.address() as AddressInfo).port}`,
    'milena.service.listeners': 'http://0.0.0.0:9292',
    'milena.registry.listeners': 'http://0.0.0.0:8081',
  })
  t.strictSame(faultsOf(await reviewListeners(broker, examiner)), [
    'problem open-listener: listener SASL_PLAINTEXT',
    'unknown not-checked: listener SSL',
    'problem open-listener: REST API',
    'problem open-listener: schema registry',
  ])
})

t.test('only the first core of a node has to serve metrics', async (t) => {
  const metricsOf = (id: number) =>
    reviewSettings({ ...configured({ 'milena.http.listeners': '' }), id }, 1).find((one) => one.subject === 'metrics')
  t.equal(metricsOf(1)?.status, 'note')
  t.equal(metricsOf(brokerIdOf(1, 1))?.status, 'ok')
})

t.test('judges topics, zones and disks', async (t) => {
  const brokers = ['a', 'b', 'c', 'a'].map(brokerIn)
  const causesOf = (partition: object, configs: Record<string, string> = {}) => {
    const whole = { topic: 't', partition: 0, leader: 0, leaderEpoch: 0, offlineReplicas: [] }
    const partitions = [{ ...whole, replicas: [0, 1, 2], isr: [0, 1, 2], ...partition }]
    const entries = Object.entries({ 'min.insync.replicas': '2', ...configs }).map(([name, value]) => ({ name, value }))
    const topic = {
      name: 't',
      id: '',
      isInternal: false,
      replicationFactor: partitions[0]!.replicas.length,
      partitions,
    }
    return faultsOf(reviewTopics([{ ...topic, configs: entries }], brokers)).join()
  }
  t.equal(causesOf({}), '')
  t.equal(causesOf({ replicas: [0, 1] }), 'problem low-replication: topics')
  t.equal(causesOf({ replicas: [0, 1, 3] }), 'warning few-zones: topics')
  t.equal(causesOf({}, { 'min.insync.replicas': '1' }), 'problem min-isr: topics')
  t.equal(causesOf({}, { 'min.insync.replicas': '3' }), 'warning min-isr: topics')
  t.equal(causesOf({}, { 'unclean.leader.election.enable': 'true' }), 'problem unclean-election: topics')
  t.equal(causesOf({}, { 'milena.flush.on.acks.all': 'false' }), 'warning no-fsync: topics')

  t.strictSame(faultsOf(reviewBrokers(brokers)), [])
  t.strictSame(faultsOf(reviewBrokers(['a', 'b', 'a'].map(brokerIn))), ['warning few-zones: zones'])
  const withDown = [...brokers, { ...brokerIn('b', 4), isFenced: true }]
  t.notMatch(JSON.stringify(reviewBrokers(withDown)), 'are up')

  const disk = { brokerId: 1, path: '/data', isOffline: false, totalBytes: 100, replicas: [] }
  const statuses = [25, 24, 10, 9, null].map((usableBytes) => reviewDisk({ ...disk, usableBytes }).status)
  t.strictSame(statuses, ['ok', 'warning', 'warning', 'problem', 'unknown'])

  const listed = [{ name: 'disk_unwritable', findings: [{ subjectType: 'node', subjectId: '1', part: '/data' }] }]
  t.match(JSON.stringify(reviewBrokers(brokers)), 'are up')
  t.notMatch(JSON.stringify([reviewBrokers(brokers, listed), reviewBrokers(brokers, null)]), 'are up')
  t.equal(reviewDisk({ ...disk, usableBytes: 93 }, listed), null, 'a disk without inodes is not ok')
})

t.test('finds metrics that other machines reach on a port in the range of instances', async (t) => {
  const isFound = (url: string, range: string) => {
    const broker = configured({
      'milena.http.listeners': url,
      'milena.instances.ports': range,
      'milena.service.listeners': 'https://:9292',
    })
    return faultsOf(reviewSettings(broker, 1)).includes('warning exposed-metrics: metrics')
  }
  t.ok(isFound('http://:9644', '9400-9799'))
  t.notOk(isFound('http://[::1]:9644', '9400-9799'))
  t.notOk(isFound('http://0.0.0.0:9644', '9400-9639'))
})
