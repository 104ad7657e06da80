// npm run bench -- backups: what backups lose and cost at their defaults. These are counts and waits that no hardware
// changes, so three simulated nodes run for an hour of virtual time.

import { BROKER } from '../../broker/api/local-client/local-client.ts'
import { loadTiering } from '../../broker/assembly/tiering.ts'
import { loadBalancer } from '../../broker/controller/balance/upkeep.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { Nodes, WITH_KEY } from '../../test/harness/nodes.ts'
import { markdown } from '../table.ts'

const IDS = [1, 2, 3]
const TOPIC = 'events'
const BUSY_SECONDS = 600
/** Long enough to include one search for orphans. */
const IDLE_MS = 3_900_000
const RECORDS_PER_SECOND = 120

async function clusterWith(partitions: number) {
  const properties = { ...WITH_KEY, 'milena.backup.enable': 'true', 'milena.remote.url': 'https://store/bucket/prefix' }
  const nodes = await Nodes.start(IDS.length, properties)
  const { simulation } = nodes
  const client = nodes.localClient(1).as(BROKER)
  await simulation.complete(createTopic(client, { name: TOPIC, partitions, replicationFactor: 1 }))
  const value = simulation.random.fill(new Uint8Array(1024))
  const records = Array.from({ length: RECORDS_PER_SECOND }, (_, at) => ({
    partition: at % partitions,
    key: null,
    value,
  }))
  const produce = () => simulation.complete(produceRecords(client, TOPIC, records))
  await produce()
  await simulation.run(120_000)
  return { simulation, produce, brokers: IDS.map((id) => nodes.services(id)) }
}

const sum = (values: readonly number[]): number => values.reduce((all, value) => all + value, 0)

async function idleRequests(partitions: number): Promise<number> {
  const { simulation } = await clusterWith(partitions)
  const count = () => sum(Object.values(simulation.bucket.counts))
  const before = count()
  await simulation.run(IDLE_MS)
  return count() - before
}

async function busy() {
  const { simulation, produce, brokers } = await clusterWith(12)
  let lostMs = 0
  for (let second = 0; second < BUSY_SECONDS; second++) {
    await produce()
    await simulation.run(1000)
    lostMs = Math.max(lostMs, ...brokers.map(({ tiering }) => tiering!.snapshotAgeMs ?? 0))
  }
  await simulation.run(60_000)
  const partitions = brokers
    .flatMap(({ replicas }) => [...replicas.partitions()])
    .filter(({ topic }) => topic === TOPIC)
  const uploaded = sum(brokers.map(({ tiering }) => tiering!.counts.putSize))
  return { lostMs, ratio: uploaded / sum(partitions.map(({ bytesIn }) => bytesIn)) }
}

export async function backups(): Promise<void> {
  await Promise.all([loadTiering(), loadBalancer()])
  const { lostMs, ratio } = await busy()
  const rows = [
    ['Seconds that a disaster loses, at most', lostMs / 1000],
    ['Bytes uploaded ÷ produced, at 120 KiB per second in 12 partitions', ratio],
    [
      'Requests of an idle cluster, with 120 partitions ÷ with 12',
      (await idleRequests(120)) / (await idleRequests(12)),
    ],
  ]
  process.stdout.write(markdown({ title: 'Backups', columns: ['case', 'measured'], rows }))
}
