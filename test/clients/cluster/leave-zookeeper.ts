// The whole way from ZooKeeper to voters. Kafka 3.9 migrates two brokers to a KRaft controller (KIP-866). While Java
// clients run, Milena replaces the brokers in place, Kafka takes one back, and the metadata moves to voters.
//
//   node --conditions=milena-source test/clients/cluster/leave-zookeeper.ts

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { until } from '../../harness/until.ts'
import { expect, run } from '../harness.ts'
import { OldKafka, oldKafkaJars } from '../java/old-kafka.ts'
import * as site from './kraft-site.ts'

const CONTROLLER = 0
const BROKERS = [1, 2]
const NODES = [CONTROLLER, ...BROKERS]
const VOTERS = `controller.quorum.voters=${CONTROLLER}@${site.controllerAddress(CONTROLLER)}`
const MIGRATING = 'zookeeper.metadata.migration.enable=true'
const kafka = site.kafkaOf(`${await oldKafkaJars('3.9.1')}/*`)
const brokerProperties = (id: number) => [`listeners=${site.brokerListeners(id)}`, ...site.commonProperties(id, 2)]
let old: OldKafka
let clients: site.Clients
let before: unknown[]

function configureController(...more: string[]): void {
  const own = ['process.roles=controller', VOTERS, `listeners=CONTROLLER://${site.controllerAddress(CONTROLLER)}`]
  site.configure(CONTROLLER, [...own, ...site.commonProperties(CONTROLLER, 2), ...more])
}

async function assertRefusedUntouched(advice: RegExp): Promise<void> {
  const files = () => run('find', [join(site.root, 'node1'), '-printf', '%p %m %s %T@\\n'])
  const listed = await files()
  expect(await site.command(['serve', site.configOf(1)], 2), advice)
  configureVoter(1)
  expect(await site.move(1, ['--yes'], 1), advice)
  configureBroker(1)
  assert.equal(await files(), listed)
}

async function replace(id: number, start: (id: number) => Promise<void>): Promise<void> {
  await site.stop(id)
  await start(id)
  await site.untilInSync()
  await clients.untilProgress()
}

/** The brokers become voters beside the controller. */
function configureVoter(id: number): void {
  const voters = NODES.map((voter) => `${voter}@${site.controllerAddress(voter)}`)
  const listeners = [
    ...(id === CONTROLLER ? [] : [site.brokerListeners(id)]),
    `CONTROLLER://${site.controllerAddress(id)}`,
  ]
  site.configure(id, [
    `process.roles=${id === CONTROLLER ? 'controller' : 'broker,controller'}`,
    `controller.quorum.voters=${voters}`,
    `listeners=${listeners}`,
    ...site.commonProperties(id, 2),
  ])
}

async function moveToVoters(): Promise<void> {
  await Promise.all(BROKERS.map((id) => site.stop(id)))
  await site.stop(CONTROLLER)
  for (const id of NODES) configureVoter(id)
  await Promise.all(NODES.map((id) => site.move(id, ['--yes'])))
  await Promise.all(NODES.map((id) => site.startMilena(id)))
}

function configureBroker(id: number): void {
  site.configure(id, [
    'process.roles=broker',
    VOTERS,
    'log.message.downconversion.enable=true',
    ...brokerProperties(id),
  ])
}

await site.runSteps('leaving ZooKeeper', {
  async 'a directory that was never migrated is refused untouched'() {
    const authorizer = 'authorizer.class.name=kafka.security.authorizer.AclAuthorizer'
    const properties = (id: number) => [...brokerProperties(id), authorizer]
    old = await OldKafka.start('3.9.1', site.root, { brokerCount: BROKERS.length, properties })
    await site.createState()
    await site.admin('configs set --topic plain message.format.version=2.8 message.timestamp.difference.max.ms=9000000')
    before = await site.describeState()
    for (const id of BROKERS) {
      await old.kill(id, 'SIGTERM')
      configureBroker(id)
    }
    await assertRefusedUntouched(/migrate the cluster to KRaft with Kafka 3\.9 first/)
  },
  async 'a directory whose migration is unfinished is refused untouched'() {
    configureController(MIGRATING, `zookeeper.connect=127.0.0.1:${old.zooKeeperPort}`)
    await kafka.format(CONTROLLER, `--cluster-id=${before[0]}`)
    await kafka.start(CONTROLLER)
    await Promise.all(BROKERS.map((id) => old.restart(id, [MIGRATING, VOTERS, 'controller.listener.names=CONTROLLER'])))
    await until('the metadata is in KRaft', () => site.logOf(CONTROLLER).includes('to DUAL_WRITE'))
    for (const id of BROKERS) await old.kill(id, 'SIGTERM')
    await assertRefusedUntouched(/has not finished its migration from ZooKeeper/)
  },
  async 'Kafka finishes the migration'() {
    await Promise.all(BROKERS.map(kafka.start))
    await site.stop(CONTROLLER)
    await old.close()
    configureController()
    await kafka.start(CONTROLLER)
    await site.untilInSync()
    clients = await site.Clients.start()
  },
  'Milena takes over the directory of broker 1': () => replace(1, site.startMilena),
  'Milena takes over the directory of broker 2': () => replace(2, site.startMilena),
  async "Milena forwards changes to 3.9's controller"() {
    await site.admin('topics create under-kafka --replicas 1')
    await site.admin('cluster replicate --factor 2')
    expect(await site.upgradeFeatures('--feature=metadata.version=30', 1), /Invalid update version/)
    await site.admin('topics alter under-kafka --partitions 2 --config retention.ms=86400000')
    await site.admin('topics delete under-kafka')
    assert.deepEqual(await site.describeState(), before)
  },
  'Kafka takes back the directory of broker 2': () => replace(2, kafka.start),
  'the metadata moves, and no client fails': () => clients.measure(moveToVoters),
  async 'Kafka no longer opens a directory that has moved'() {
    await replace(1, async (id) => {
      await kafka.assertRefusesToStart(id)
      await site.startMilena(id)
    })
  },
  async "the features rise from 3.9's levels, and a topic with removed configs can be changed"() {
    await site.admin('configs set --topic plain retention.ms=86400000')
    await site.upgradeFeatures('--release-version=4.3')
    await site.admin('topics create later')
  },
  async 'ids, offsets, users, ACLs, quotas, records and the open transaction have stayed'() {
    assert.deepEqual(await site.describeState(), before)
    await clients.verify()
  },
})
