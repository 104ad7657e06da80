// The Compose files in deploy/compose/.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { expect, refuse } from '../../clients/harness.ts'
import { retried, until } from '../../harness/until.ts'
import { buildRelease } from '../../release/builds.ts'
import { IMAGES, type Project, readCompose, type Services, shell } from '../compose.ts'
import { repository } from '../image.ts'
import { type Context, expectRecords, kcat, logIn, produce } from './suite.ts'

const NODES = ['milena1', 'milena2', 'milena3']
const HOST = 'localhost:9092,localhost:9093,localhost:9094'
const PASSWORD = 'a password for the test'
const variables = [`KAFKA_MILENA_SERVICE_ADMIN_PASSWORD=${PASSWORD}`]

const fileOf = (name: string, root = repository) => join(root, 'deploy/compose', name)
const read = (name: string) => readCompose(fileOf(name))

/** The tests run commands in it. */
const application = { command: ['sh', '-c', 'sleep 900'], healthcheck: { test: ['CMD', 'id'] } }

const inApplication = (project: Project, command: string) => shell(project.container('application'), command)

export async function single({ report, createProject }: Context): Promise<void> {
  await report.check(
    'the Compose files publish ports on loopback only, and hide the controller listeners',
    async () => {
      const services = { ...(await read('single.yaml')), ...(await read('cluster.yaml')) }
      const hosts = Object.values(services).flatMap(({ ports = [] }) => ports.map((port) => port.host_ip))
      assert.deepEqual([...new Set(hosts)], ['127.0.0.1'])
      for (const name of NODES) {
        const { environment, networks } = services[name]!
        const [, host] = /CONTROLLER:\/\/(\w+):/.exec(environment!['KAFKA_LISTENERS']!) ?? []
        assert.deepEqual([networks!['metadata']?.aliases, networks!['default']?.aliases], [[host], undefined])
      }
    },
  )
  const project = await createProject({ file: fileOf('single.yaml'), services: { application } })
  if (!(await report.check('single.yaml becomes healthy', () => project.up('milena', 'application')))) return
  const milena = project.container('milena')
  await report.check('single.yaml serves the host and other containers', async () => {
    await produce('localhost:9092', 'from the host')
    await inApplication(project, 'echo from a container | milena produce letters -b milena:19092')
    await expectRecords('localhost:9092', ['from the host', 'from a container'])
  })
  await report.check(
    'the host reaches a dedicated instance, which stops with its node and returns with it',
    async () => {
      await retried(() => shell(milena, 'milena login < data/milena-admin-password'))
      const created = await shell(milena, 'milena instances create shop --open --storage 1 --auto-create-topics')
      const [address = ''] = /localhost:94\d\d/.exec(created) ?? assert.fail(created)
      await produce(address, 'in the instance')
      assert.equal(await milena.stop(), 0, milena.output)
      await project.up('milena')
      expect(await shell(project.container('milena'), 'cat data-instances/*/broker.log'), /^milena has stopped$/m)
      await expectRecords(address, ['in the instance'])
    },
  )
}

export async function cluster({ report, createProject }: Context): Promise<void> {
  const project = await createProject({ file: fileOf('cluster.yaml'), services: { application }, variables })
  const up = () => project.up(...NODES)
  if (!(await report.check('cluster.yaml becomes healthy', up))) return
  await report.check('it serves the host and other containers, with three replicas', async () => {
    await project.up('application')
    await produce(HOST, 'from the host')
    await inApplication(project, 'echo from a container | milena produce letters -b milena2:19092')
    await expectRecords(HOST, ['from the host', 'from a container'])
    const metadata = await kcat(HOST, [], ['-L', '-t', 'letters'])
    expect(metadata, /broker 1 at localhost:9092/, /broker 2 at localhost:9093/, /broker 3 at localhost:9094/)
    expect(metadata, /replicas: \d,\d,\d,/)
  })
  await report.check('up --wait returns, and an application cannot reach the controller listeners', async () => {
    await project.compose('up', '--wait', '--no-recreate')
    const addressOf = (name: string) => `node -e 'dns.lookup("${name}", (_, address) => console.log(address))'`
    const voter = await shell(project.container('milena2'), addressOf('voter1'))
    const connect = (target: string) =>
      `node -e 'net.connect(9093, "${target}", () => process.exit(0)); setTimeout(() => process.exit(1), 3000)'`
    await shell(project.container('milena2'), connect(voter))
    for (const target of [voter, 'voter1', 'milena1']) await assert.rejects(inApplication(project, connect(target)))
  })
  await report.check("Kafka's health checks pass, although the other brokers' addresses lead nowhere", async () => {
    const ask = (command: string) => shell(project.container('milena2'), `${command} --bootstrap-server localhost:9092`)
    expect(await ask('kafka-broker-api-versions'), /^localhost:9094 \(id: 3 rack: null isFenced: false\)/m)
    expect(await ask('kafka-cluster.sh cluster-id'), /^Cluster ID: [\w-]{22}$/)
    expect(await ask('kafka-cluster.sh list-endpoints'), /^ID +HOST /, /^2 +localhost +9093 +null +unfenced +broker/m)
    expect(await ask('kafka-metadata-quorum describe --status'), /^LeaderId: +[123]$/m)
    expect(await ask('kafka-topics --list'), /^letters$/m)
  })
  await report.check('every node has the console, with the chosen password', async () => {
    for (const port of [9292, 9293, 9294]) await retried(async () => assert.equal(await logIn(port, PASSWORD), 201))
  })
  await report.check("it takes records after the loss of a partition's leader", async () => {
    const [, leader] = /leader (\d)/.exec(await kcat(HOST, [], ['-L', '-t', 'letters'])) ?? []
    await project.container(`milena${leader}`).kill()
    await produce(HOST, 'after the loss')
    await project.up(`milena${leader}`)
  })
  await report.check('all of it stops cleanly, and new containers have every record', async () => {
    const nodes = NODES.map((name) => project.container(name))
    await until('every start is complete', () => nodes.every(({ output }) => output.includes(' ready in ')))
    assert.deepEqual(await Promise.all(nodes.map((node) => node.stop())), [0, 0, 0])
    for (const { output } of nodes) refuse(output, /lost with this container/)
    await up()
    await expectRecords(HOST, ['from the host', 'from a container', 'after the loss'])
  })
}

/** This machine's etcd stands in for etcd's image. */
const etcd1 = {
  image: IMAGES.etcd,
  command: ['etcd', '--listen-client-urls=http://0.0.0.0:2379', '--advertise-client-urls=http://etcd1:2379'],
  networks: ['metadata'],
  healthcheck: { test: ['CMD', 'etcdctl', 'endpoint', 'health'] },
}
const ON_ETCD = {
  KAFKA_CONTROLLER_QUORUM_VOTERS: null,
  KAFKA_LISTENERS: 'DOCKER://:19092,HOST://:9092',
  KAFKA_MILENA_ETCD_ENDPOINTS: 'http://etcd1:2379',
}

export async function earlierVolumes({ report, createProject }: Context): Promise<void> {
  /** The latest release's file and image. All files have one project name, and so the same volumes. */
  async function earlierProject(environment: object, more: Services): Promise<Project> {
    const nodes = Object.fromEntries(NODES.map((name) => [name, { image: IMAGES.earlier, environment }]))
    const file = fileOf('cluster.yaml', await buildRelease('latest'))
    return await createProject({ file, services: { ...nodes, ...more }, variables })
  }
  const [onEtcd, onVoters] = [await earlierProject(ON_ETCD, { etcd1 }), await earlierProject({}, {})]
  const project = await createProject({ file: fileOf('cluster.yaml'), variables })
  const inNode = (one: Project, command: string) => shell(one.container('milena2'), command)

  /** Resolves to the address of a dedicated instance. */
  async function fill(earlier: Project): Promise<string> {
    await earlier.up(...NODES)
    await produce(HOST, 'before')
    await retried(() => inNode(earlier, `echo ${PASSWORD} | milena login`))
    const created = await inNode(earlier, 'milena instances create shop --storage 3 --brokers 3 --auto-create-topics')
    const [instance] = /milena\d:\d+/.exec(created) ?? assert.fail(created)
    await inNode(earlier, `echo kept | milena produce letters -b ${instance}`)
    return instance
  }

  async function assertKept(instance: string): Promise<void> {
    for (const name of NODES) await project.healthy(name)
    await project.compose('up', '--wait', '--no-recreate', '--remove-orphans')
    refuse(await onEtcd.compose('ps', '--all', '--services'), /etcd/)
    await produce(HOST, 'after')
    await expectRecords(HOST, ['before', 'after'])
    await retried(async () => assert.equal(await logIn(9293, PASSWORD), 201))
    const consume = `milena consume letters --until end -b ${instance}`
    await retried(async () => expect(await inNode(project, consume), /kept/))
  }

  await report.check('cluster.yaml takes over the volumes of nodes on a separate etcd, with an instance', async () => {
    await onEtcd.up('etcd1')
    const instance = await fill(onEtcd)
    await project.start(...NODES)
    await retried(() => inNode(project, 'milena cluster move-from-etcd --etcd http://etcd1:2379'))
    await assertKept(instance)
  })
  await report.check("it replaces the latest release's voters one by one", async () => {
    await onEtcd.down()
    const instance = await fill(onVoters)
    for (const name of NODES) await project.up(name)
    await assertKept(instance)
  })
}
