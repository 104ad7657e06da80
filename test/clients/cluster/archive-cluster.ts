// Three unpacked archives, with no program on their PATH, that run from a secured Kafka configuration: TLS and a login
// on both listeners, ACLs, and users that kafka-storage has put into the directories. Kafka's tools check them.

import assert from 'node:assert/strict'
import { globSync, mkdirSync, readlinkSync, realpathSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Authority } from '../../harness/certificates.ts'
import { retried } from '../../harness/until.ts'
import { expect, type Report, type RunOptions, run, sameLines } from '../harness.ts'
import { KafkaTools } from '../java/kafka.ts'
import { PORTS, type PowerCluster, type Site, voterProperties } from './power-clusters.ts'
import { MonitoredNode, TEST_PROPERTIES } from './servers.ts'

const CLUSTER_ID = 'MilenaPeerKafkaBrokerA'
const MODULES = { PLAIN: 'plain.PlainLoginModule', 'SCRAM-SHA-256': 'scram.ScramLoginModule' }
/** Controllers log in to each other before there is any metadata, so their user is in the settings. */
const USERS = { admin: 'SCRAM-SHA-256', alice: 'SCRAM-SHA-256', controller: 'PLAIN' } as const
const RECORDS = ['payment 1', 'payment 2', 'payment 3']

type User = keyof typeof USERS
/** Runs a command line of one of Kafka's tools. */
type Shell = (user: User, line: string, options?: RunOptions) => Promise<string>

const passwordOf = (user: string) => `${user}-secret`
const loginOf = (user: User) =>
  `org.apache.kafka.common.security.${MODULES[USERS[user]]} required username="${user}" password="${passwordOf(user)}"`

const SECURITY = [
  'inter.broker.listener.name=SASL_SSL',
  'sasl.enabled.mechanisms=SCRAM-SHA-256',
  'sasl.mechanism.inter.broker.protocol=SCRAM-SHA-256',
  `listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=${loginOf('admin')};`,
  'sasl.mechanism.controller.protocol=PLAIN',
  'listener.name.controller.sasl.enabled.mechanisms=PLAIN',
  `listener.name.controller.plain.sasl.jaas.config=${loginOf('controller')} \\`,
  `  user_controller="${passwordOf('controller')}";`,
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users=User:admin;User:controller',
]

const homeOf = ({ root }: Site, id: number) => join(root, `host${id}`)
const configOf = (site: Site, id: number) => join(homeOf(site, id), 'server.properties')
const caFileOf = ({ root }: Site) => join(root, 'ca.pem')
const trustOf = (site: Site) => ['ssl.truststore.type=PEM', `ssl.truststore.location=${caFileOf(site)}`]

export async function archiveCluster(site: Site, releaseFolder: string): Promise<PowerCluster> {
  const [archive] = globSync(join(releaseFolder, `milena-*-linux-${process.arch}.tar.gz`))
  assert.ok(archive, `${releaseFolder} has no archive for this machine`)
  const authority = new Authority()
  writeFileSync(caFileOf(site), authority.certificate)
  const nodes = await Promise.all(site.machines.map((_, index) => install(site, index + 1, archive, authority)))
  const tools = await KafkaTools.resolve()
  const shell = shellOf(site, tools)
  return {
    nodes,
    credentials: { caFile: caFileOf(site), username: 'admin', password: passwordOf('admin') },
    async format({ id }) {
      const users = ['admin', 'alice'].map((user) => `SCRAM-SHA-256=[name=${user},password=${passwordOf(user)}]`)
      const words = ['--cluster-id', CLUSTER_ID, ...users.flatMap((user) => ['--add-scram', user])]
      await tools.run('kafka-storage', ['format', '--config', configOf(site, id), ...words])
    },
    async checkBefore(report) {
      await report.check('each node runs the Node and the etcd of its archive', () => checkPrograms(site, nodes))
      await report.check("Kafka's tools create a topic and ACLs, and produce", () => createState(shell))
      await checkState(report, shell, 'before')
    },
    checkAfter: (report) => checkState(report, shell, 'after'),
  }
}

async function install(site: Site, id: number, archive: string, authority: Authority): Promise<MonitoredNode> {
  const { root, machines } = site
  const [home, machine] = [homeOf(site, id), machines[id - 1]!]
  mkdirSync(home)
  await run('tar', ['-xzf', archive, '-C', home, '--strip-components=1'])
  const { key, chain } = authority.issue(`CN=node${id}`, { hosts: [machine.address] })
  writeFileSync(join(home, 'node.pem'), key + chain, { mode: 0o600 })
  const properties = [
    `node.id=${id}`,
    `log.dirs=${join(root, `node${id}`, 'data')}`,
    ...voterProperties(site, machine, 'SASL_SSL'),
    'ssl.keystore.type=PEM',
    `ssl.keystore.location=${join(home, 'node.pem')}`,
    ...trustOf(site),
    ...SECURITY,
    ...TEST_PROPERTIES,
    ...site.properties,
  ]
  writeFileSync(configOf(site, id), properties.join('\n'), { mode: 0o600 })
  const environment = ['env', '-i', `PATH=${join(home, 'empty')}`, `HOME=${home}`, ...site.environment]
  const command = [...environment, join(home, 'bin/milena'), 'serve', configOf(site, id)]
  return new MonitoredNode({ ...PORTS, root, id, machine, command })
}

/** The user `controller` calls the controller listeners, and the others call the brokers. */
function shellOf(site: Site, tools: KafkaTools): Shell {
  return (user, line, options) => {
    const config = join(site.root, `${user}.properties`)
    const login = ['security.protocol=SASL_SSL', `sasl.mechanism=${USERS[user]}`, `sasl.jaas.config=${loginOf(user)};`]
    writeFileSync(config, [...login, ...trustOf(site)].join('\n'))
    const [role, port] = user === 'controller' ? ['controller', PORTS.controllerPort] : ['server', PORTS.port]
    const addresses = site.machines.map(({ address }) => `${address}:${port}`).join()
    const [tool, ...words] = line.split(' ')
    return tools.run(tool!, [`--bootstrap-${role}`, addresses, '--command-config', config, ...words], options)
  }
}

function checkPrograms(site: Site, nodes: readonly MonitoredNode[]): void {
  for (const { id, pids } of nodes) {
    const programs = new Set(pids.map((pid) => readlinkSync(`/proc/${pid}/exe`)))
    const own = ['node', 'etcd'].map((name) => join(homeOf(site, id), 'node/bin', name))
    assert.deepEqual(programs, new Set([...own, '/bin/sh'].map((path) => realpathSync(path))))
  }
}

async function createState(shell: Shell): Promise<void> {
  expect(await shell('admin', 'kafka-topics --create --topic payments --partitions 3'), /Created topic payments/)
  await shell('admin', 'kafka-acls --add --allow-principal User:alice --producer --consumer --topic payments --group *')
  await shell('alice', 'kafka-console-producer --topic payments --sync', { input: `${RECORDS.join('\n')}\n` })
}

async function checkState(report: Report, shell: Shell, when: 'before' | 'after'): Promise<void> {
  await report.check(`Kafka's tools find the topic, its records and the ACLs ${when} the faults`, async () => {
    expect(await shell('admin', 'kafka-topics --describe'), /Topic: payments.*PartitionCount: 3\s+ReplicationFactor: 3/)
    const read = await shell('alice', 'kafka-console-consumer --topic payments --from-beginning --max-messages 3')
    sameLines(read.match(/^payment .*/gm) ?? [], RECORDS)
    expect(await shell('admin', 'kafka-acls --list --topic payments'), /User:alice.*operation=WRITE.*ALLOW/)
    expect(await shell('alice', 'kafka-topics --create --topic other', { exitCode: 1 }), /Authorization failed/i)
  })
  for (const [user, listener] of [
    ['admin', 'a broker'],
    ['controller', 'a controller'],
  ] as const) {
    await report.check(`kafka-metadata-quorum finds three voters at ${listener} ${when} the faults`, async () => {
      const status = await shell(user, 'kafka-metadata-quorum describe --status')
      expect(status, new RegExp(`^ClusterId:\\s+${CLUSTER_ID}$`, 'm'), /^LeaderId:\s+[123]$/m, /Observers:\s+\[\]$/m)
      sameLines(status.match(/(?<="id": )\d+/g) ?? [], ['1', '2', '3'])
      await retried(async () => {
        const table = await shell(user, 'kafka-metadata-quorum describe --replication')
        const withoutLag = [...table.matchAll(/^\d\s+\S+\s+\d+\s+0\s.*\s(\w+)\s*$/gm)].map(([, role]) => role)
        assert.deepEqual(withoutLag, ['Leader', 'Follower', 'Follower'], table)
      })
    })
  }
}
