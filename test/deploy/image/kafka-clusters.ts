// The kinds of Compose files that run a KRaft cluster with Apache's, Confluent's or Bitnami's image.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { expect, refuse } from '../../clients/harness.ts'
import { retried } from '../../harness/until.ts'
import { type Project, type Service, type Services, shell } from '../compose.ts'
import { writeFiles } from './kafka-images.ts'
import { type Context, expectRecords, kcat, produce } from './suite.ts'

type Variables = Record<string, string>

const VOTERS = [1, 2, 3]
const COMBINED = [4, 5, 6]
const CLUSTER_ID = 'MilenaPeerKafkaBrokerA'
const HOST = 'localhost:9004'
const nameOf = (id: number) => `node${id}`
const quorum = (ids: number[]) => ids.map((id) => `${id}@${nameOf(id)}:9093`).join()
const prefixed = (prefix: string, variables: Variables) =>
  Object.fromEntries(Object.entries(variables).map(([name, value]) => [prefix + name, value]))

/** Each has a volume at `data`, and publishes its port 9092 as 9000 plus its id. */
function nodes(ids: number[], data: string, describe: (id: number) => Service): Services {
  const entries = ids.map((id) => {
    const { volumes = [], ...service } = describe(id)
    const ports = [`${9000 + id}:9092`]
    const own = { type: 'volume', source: nameOf(id), target: data }
    return [nameOf(id), { ...service, hostname: nameOf(id), ports, volumes: [own, ...volumes] }]
  })
  return Object.fromEntries(entries)
}

/** Without the image's prefix. As in many files, a controller has the name of a listener that only brokers open. */
function settings(id: number, roles: string, voterIds: number[], protocol: string): Variables {
  const isBroker = roles.includes('broker')
  return {
    NODE_ID: String(id),
    PROCESS_ROLES: roles,
    CONTROLLER_QUORUM_VOTERS: quorum(voterIds),
    CONTROLLER_LISTENER_NAMES: 'CONTROLLER',
    INTER_BROKER_LISTENER_NAME: 'INTERNAL',
    OFFSETS_TOPIC_REPLICATION_FACTOR: '1',
    TRANSACTION_STATE_LOG_REPLICATION_FACTOR: '1',
    TRANSACTION_STATE_LOG_MIN_ISR: '1',
    SHARE_COORDINATOR_STATE_TOPIC_REPLICATION_FACTOR: '1',
    SHARE_COORDINATOR_STATE_TOPIC_MIN_ISR: '1',
    LISTENERS: [isBroker ? 'INTERNAL://:19092,HOST://:9092' : [], voterIds.includes(id) ? 'CONTROLLER://:9093' : []]
      .flat()
      .join(),
    LISTENER_SECURITY_PROTOCOL_MAP: `INTERNAL:${protocol},HOST:${protocol},CONTROLLER:${protocol}`,
    ...(isBroker && { ADVERTISED_LISTENERS: `INTERNAL://${nameOf(id)}:19092,HOST://localhost:${9000 + id}` }),
  }
}

async function expectService(brokerCount: number, client: readonly string[] = []): Promise<void> {
  await produce(HOST, 'served', client)
  await expectRecords(HOST, ['served'], client)
  expect(await kcat(HOST, client, ['-L']), new RegExp(` ${brokerCount} brokers:`))
}

/** The command needs the node's directory and login, which only the image's own settings name. */
async function expectRecovery(project: Project, name: string): Promise<void> {
  expect(await shell(project.container(name), 'milena metadata recover --dry-run'), /Nothing needs to be recovered/)
}

export async function kafkaClusters(context: Context): Promise<void> {
  for (const kind of [separateControllers, combinedWithTls, mixedWithLogins]) await (await kind(context)).down()
}

export async function dynamicQuorums(context: Context): Promise<void> {
  for (const kind of [initialControllers, formattedByScripts, onlyBootstrapServers]) await (await kind(context)).down()
}

/** As `settings`, for a combined node of a dynamic quorum. */
function dynamicSettings(id: number, serverIds: number[]): Variables {
  const { CONTROLLER_QUORUM_VOTERS: _, ...others } = settings(id, 'broker,controller', [id], 'PLAINTEXT')
  return { ...others, CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: serverIds.map((one) => `${nameOf(one)}:9093`).join() }
}

async function expectVoters(project: Project, ...patterns: RegExp[]): Promise<void> {
  const list = () => shell(project.container('node4'), 'milena cluster voters -b node4:19092')
  await retried(async () => expect(await list(), ...patterns), { limitMs: 60_000 })
}

async function initialControllers({ report, createProject }: Context): Promise<Project> {
  const diskOf = (id: number) => `MilenaPeerDirectory0${id}A`
  const services = nodes(COMBINED, '/bitnami/kafka', (id) => ({
    environment: {
      ...prefixed('KAFKA_CFG_', dynamicSettings(id, [4])),
      KAFKA_INITIAL_CONTROLLERS: COMBINED.map((one) => `${one}@${nameOf(one)}:9093:${diskOf(one)}`).join(),
      KAFKA_CLUSTER_ID: CLUSTER_ID,
    },
  }))
  const project = await createProject({ services })
  await report.check("Bitnami's initial controllers vote with their directory ids, and start again", async () => {
    const voters = COMBINED.map((id) => new RegExp(`${id} +${nameOf(id)}:9093 +(leader|follower) +${diskOf(id)}`))
    await project.up(...Object.keys(services))
    await expectVoters(project, ...voters)
    await expectService(3)
    for (const name of Object.keys(services)) await project.container(name).kill()
    await project.up(...Object.keys(services))
    await expectVoters(project, ...voters)
    await expectRecords(HOST, ['served'])
  })
  return project
}

async function formattedByScripts({ report, createProject }: Context): Promise<Project> {
  const services = nodes([4, 5], '/var/lib/kafka/data', (id) => {
    const option = id === 4 ? '--standalone' : '--no-initial-controllers'
    const format = `kafka-storage format --cluster-id=${CLUSTER_ID} -c /etc/kafka/kafka.properties ${option}`
    return {
      environment: prefixed('KAFKA_', { ...dynamicSettings(id, [4, 5]), CONTROLLER_QUORUM_AUTO_JOIN_ENABLE: 'true' }),
      read_only: false,
      command: ['bash', '-c', `${format} && exec /etc/confluent/docker/run`],
    }
  })
  const project = await createProject({ services })
  await report.check('a script formats one node as the first voter, and the other joins it', async () => {
    await project.up(...Object.keys(services))
    await expectVoters(project, /4 +node4:9093 +(leader|follower)/, /5 +node5:9093 +(leader|follower)/)
    expect(project.container('node5').output, /this node is being added/, new RegExp(`cluster ${CLUSTER_ID},`))
    await expectService(2)
  })
  return project
}

async function onlyBootstrapServers({ report, createProject }: Context): Promise<Project> {
  const services = nodes(COMBINED, '/var/lib/kafka/data', (id) => {
    const given = dynamicSettings(id, COMBINED)
    const LISTENERS = given.LISTENERS!.replaceAll('://:', '://0.0.0.0:')
    return { environment: { ...prefixed('KAFKA_', { ...given, LISTENERS }), CLUSTER_ID } }
  })
  const project = await createProject({ services })
  await report.check("Apache's nodes with bootstrap servers and wildcard listeners form one cluster", async () => {
    await project.up(...Object.keys(services))
    await expectVoters(project, ...COMBINED.map((id) => new RegExp(`${id} +${nameOf(id)}:9093 +(leader|follower)`)))
    await expectService(3)
  })
  return project
}

async function separateControllers({ report, createProject }: Context): Promise<Project> {
  const test = ['CMD', 'kafka-metadata-quorum.sh', '--bootstrap-controller', 'localhost:9093', 'describe', '--status']
  const project = await createProject({
    services: nodes([...VOTERS, 4, 5], '/var/lib/kafka/data', (id) => ({
      environment: prefixed('KAFKA_', settings(id, id < 4 ? 'controller' : 'broker', VOTERS, 'PLAINTEXT')),
      ...(id < 4 && { healthcheck: { test } }),
    })),
  })
  const milena = async (words: string) => {
    const { stdout, stderr } = await project.container('node4').exec(`milena ${words} -b node4:19092`.split(' '))
    return stdout + stderr
  }
  const causes = async () => (await milena('problems')).match(/^(CRITICAL|WARNING) \w+/gm) ?? []
  await report.check('controllers become healthy before their brokers start, and nothing is listed', async () => {
    await project.up(...VOTERS.map(nameOf))
    await project.up('node4', 'node5')
    await expectService(2)
    await shell(project.container('node4'), 'milena topics create lonely --partitions 2 --replicas 1 -b node4:19092')
    refuse(await milena('problems'), /voter|quorum|controller|etcd/)
    expect(await milena('cluster can-stop 2'), /can stop/)
    expect(
      await milena('cluster can-stop 4'),
      /will refuse writes until it is back:\n( {2}.*\n)+.*\n.*cluster replicate/,
    )
    const review = await milena('doctor --production')
    expect(review, /3 voters keep it/, /controller at node2:9093.*neither a login nor encryption/)
    refuse(review, /etcd/)
  })
  await report.check('a dead controller is listed, and keeps another from stopping', async () => {
    await project.container('node1').kill()
    await retried(async () => assert.ok((await causes()).includes('WARNING voter_down')))
    refuse(await milena('problems'), /etcd/)
    expect(await milena('cluster describe'), /^Voters: 1 \(down\), /m)
    expect(await milena('cluster can-stop 2'), /the voters would have no majority/)
  })
  await report.check('the loss of the majority is one problem, until the controllers are back', async () => {
    await project.container('node2').kill()
    const isOfMetadata = (cause: string) => /voter|quorum|controller|reach/.test(cause)
    await retried(async () => assert.deepEqual((await causes()).filter(isOfMetadata), ['CRITICAL quorum_unavailable']))
    refuse(await milena('problems'), /(?<!separate )etcd/)
    expect(await milena('cluster can-stop 3'), /quorum does not respond/)
    await project.up('node1', 'node2')
    await retried(async () => assert.deepEqual((await causes()).filter(isOfMetadata), []))
  })
  return project
}

async function combinedWithTls({ report, directory, createProject }: Context): Promise<Project> {
  const files = join(directory, 'cluster-files')
  writeFiles(files)
  const ids = [4, 5, 6]
  const tls = prefixed('SSL_', {
    KEYSTORE_FILENAME: 'kafka.keystore.jks',
    TRUSTSTORE_FILENAME: 'kafka.truststore.jks',
    KEYSTORE_CREDENTIALS: 'password',
    KEY_CREDENTIALS: 'password',
    TRUSTSTORE_CREDENTIALS: 'password',
    CLIENT_AUTH: 'required',
    ENDPOINT_IDENTIFICATION_ALGORITHM: '',
  })
  const project = await createProject({
    services: nodes(ids, '/tmp/kraft-combined-logs', (id) => ({
      environment: prefixed('KAFKA_', { ...settings(id, 'broker,controller', ids, 'SSL'), ...tls }),
      volumes: [{ type: 'bind', source: join(files, 'secrets'), target: '/etc/kafka/secrets', read_only: true }],
      healthcheck: { test: ['CMD', 'nc', '-z', 'localhost', '9092'] },
    })),
  })
  await report.check('combined nodes with TLS start, also if each waits for the port of the one before', async () => {
    for (const id of ids) await project.up(nameOf(id))
    for (const id of ids) await retried(() => shell(project.container(nameOf(id)), 'milena-health'))
    await expectService(3, [
      'security.protocol=SSL',
      `ssl.ca.location=${files}/secrets/kafka.truststore.pem`,
      `ssl.certificate.location=${files}/client.pem`,
      `ssl.key.location=${files}/client.key`,
    ])
    await expectRecovery(project, 'node5')
  })
  return project
}

async function mixedWithLogins({ report, createProject }: Context): Promise<Project> {
  const roles: Variables = { 0: 'controller', 1: 'controller,broker', 4: 'broker' }
  const mechanisms = prefixed('SASL_MECHANISM_', { CONTROLLER_PROTOCOL: 'PLAIN', INTER_BROKER_PROTOCOL: 'PLAIN' })
  const services = nodes([0, 1, 4], '/bitnami/kafka', (id) => ({
    environment: {
      ...prefixed('KAFKA_CFG_', { ...settings(id, roles[id]!, [0, 1], 'SASL_PLAINTEXT'), ...mechanisms }),
      KAFKA_CLIENT_USERS: 'ada',
      KAFKA_CLIENT_PASSWORDS: 'first-secret',
      KAFKA_INTER_BROKER_PASSWORD: 'second-secret',
      KAFKA_CONTROLLER_PASSWORD: 'third-secret',
    },
  }))
  const project = await createProject({ services })
  await report.check("nodes of all three roles log in with Bitnami's variables", async () => {
    await project.up(...Object.keys(services))
    const login = ['sasl.mechanism=SCRAM-SHA-256', 'sasl.username=ada', 'sasl.password=first-secret']
    await expectService(2, ['security.protocol=SASL_PLAINTEXT', ...login])
    await expectRecovery(project, 'node4')
  })
  return project
}
