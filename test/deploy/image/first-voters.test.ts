// How the image prepares a container for a dynamic quorum. The container is a temporary directory.

import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { readFormat } from '../../../broker/controller/backends/start/format.ts'
import { readBeginning } from '../../../broker/controller/backends/voters/intent.ts'
import { snapshotBatches, snapshotFileName } from '../../../broker/controller/log/snapshot-file.ts'
import { ContainerFiles } from '../../../deploy/image/container-files.ts'
import { formatDirectories } from '../../../deploy/image/format.ts'
import { planStart } from '../../../deploy/image/plan.ts'
import { realHost } from '../../../host/real/host.ts'
import { readMetaProperties } from '../../../storage/directory/meta-properties.ts'

const directory = mkdtempSync(join(tmpdir(), 'milena-first-voters-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))
const host = realHost({ logLevel: 'error' })

const DATA = '/var/lib/milena/data'
const SAVED = '/etc/confluent/docker/first-voters'
const DISKS = ['MilenaPeerDirectory01A', 'MilenaPeerDirectory02A']
const NODE = {
  KAFKA_CFG_NODE_ID: '2',
  KAFKA_CFG_PROCESS_ROLES: 'broker,controller',
  KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'a:9093',
}
const INITIAL = { ...NODE, KAFKA_INITIAL_CONTROLLERS: `1@a:9093:${DISKS[0]},2@b:9094:${DISKS[1]}`, CLUSTER_ID: 'ours' }

async function start(environment, files = {}) {
  const root = mkdtempSync(join(directory, 'root-'))
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(root + path), { recursive: true })
    writeFileSync(root + path, text)
  }
  const container = new ContainerFiles(root)
  const { settings, nodeOptions } = planStart([], { MILENA_MEMORY_LIMIT: '1g', ...environment }, container)
  await formatDirectories(host, settings, container)
  const votersIn = (path = DATA) =>
    readFormat(host.disk, root + path)?.voters.map(({ voterId, endpoints }) => `${voterId}@${endpoints[0].port}`)
  const identityOf = (path = DATA) => readMetaProperties(host.disk, root + path)
  return { root, settings, nodeOptions, votersIn, identityOf }
}

t.test('new directories are formatted for the initial controllers', async (t) => {
  const { settings, votersIn, identityOf } = await start({ ...INITIAL, KAFKA_CFG_METADATA_LOG_DIR: '/metadata' })
  t.strictSame(votersIn('/metadata'), ['1@9093', '2@9094'])
  t.strictSame(identityOf('/metadata'), { clusterId: 'ours', nodeId: 2, directoryId: DISKS[1] })
  t.equal(identityOf().clusterId, 'ours')
  t.not(identityOf().directoryId, DISKS[1])
  t.equal(settings.get('listeners'), 'PLAINTEXT://:9092,CONTROLLER://:9094')
  t.ok(settings.hiddenVariables.includes('KAFKA_INITIAL_CONTROLLERS'))
})

t.test("the options of kafka-storage format count, with that program's cluster id", async (t) => {
  const standalone = await start(NODE, { [SAVED]: 'given\n--standalone\n' })
  t.strictSame([standalone.votersIn(), standalone.identityOf().clusterId], [['2@9093'], 'given'])
  t.strictSame((await start(NODE, { [SAVED]: 'given\n--no-initial-controllers\n' })).votersIn(), [])
})

t.test('nothing is formatted beside other files, for a broker, or for static voters', async (t) => {
  for (const file of ['events-0/0.log', '__cluster_metadata-0/0.log', 'milena-quorum/voter.json']) {
    t.equal((await start(INITIAL, { [`${DATA}/${file}`]: '' })).identityOf(), null, file)
  }
  for (const more of [
    { KAFKA_CFG_PROCESS_ROLES: 'broker' },
    { KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: '1@a:9093,2@b:9093' },
    { KAFKA_CFG_CONTROLLER_QUORUM_VOTERS: '2@b:9093', KAFKA_INITIAL_CONTROLLERS: '2@b:9093:two' },
  ]) {
    t.notOk(existsSync((await start({ ...INITIAL, ...more })).root + DATA))
  }
  const interrupted = { [`${DATA}/__cluster_metadata-0/${snapshotFileName({ endOffset: 0, epoch: 0 })}.tmp`]: '' }
  t.strictSame((await start(INITIAL, interrupted)).votersIn(), ['1@9093', '2@9094'])
})

t.test('a list that cannot be used is refused', async (t) => {
  const withList = (list: string) => start({ ...INITIAL, KAFKA_INITIAL_CONTROLLERS: list })
  await t.rejects(withList('1@a:9093'), /'1@a:9093' is not ID@HOST:PORT:DIRECTORY/)
  await t.rejects(withList(`1@a:99999:${DISKS[0]}`), /is not ID@HOST:PORT:DIRECTORY/)
  await t.rejects(withList(`1@a:1:${DISKS[0]},1@b:1:${DISKS[1]}`), /names node 1 twice/)
  await t.rejects(start({ ...INITIAL, CLUSTER_ID: '' }), /set CLUSTER_ID/)
})

t.test("a controller whose only bootstrap server is another node gets a voter's listener and memory", async (t) => {
  const joining = await start({ ...NODE, KAFKA_CFG_CONTROLLER_QUORUM_BOOTSTRAP_SERVERS: 'a:29093' })
  t.equal(joining.settings.get('listeners'), 'PLAINTEXT://:9092,CONTROLLER://:29093')
  t.strictSame(joining.nodeOptions, ['--max-old-space-size=360'])
  for (const more of [{ HOSTNAME: 'a' }, { KAFKA_CFG_NODE_ID: '1' }]) {
    const single = await start({ ...NODE, ...more })
    t.strictSame(
      [single.settings.get('listeners'), ...single.nodeOptions],
      ['PLAINTEXT://:9092', '--max-old-space-size=384'],
    )
  }
})

t.test('the first voters are also read from a snapshot without feature levels, as Kafka 4.0 writes it', async (t) => {
  const { root } = await start(INITIAL)
  const batches = snapshotBatches([], 0, 0, 0, readFormat(host.disk, root + DATA))
  const name = snapshotFileName({ endOffset: 0, epoch: 0 })
  writeFileSync(`${root}${DATA}/__cluster_metadata-0/${name}`, Buffer.concat([...batches]))
  const properties = { 'node.id': '2', 'log.dirs': root + DATA }
  t.strictSame((await readBeginning({ host, config: new BrokerConfig(properties), properties })).formattedIds, [1, 2])
})
