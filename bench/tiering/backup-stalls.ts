// npm run bench -- backup-stalls: how long a restore point holds the requests of a real node with 200,000 committed
// offsets and 1,200 partitions. It counts the CPU time of the node's main thread during each request.
// It needs an idle machine, because the node goes on with the point while this process waits for a core.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { callBackups } from '../../client/admin/backups.ts'
import { setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { createTopic } from '../../client/admin/topics.ts'
import { produceRecords } from '../../client/records/producer.ts'
import { startBroker } from '../../test/clients/brokers.ts'
import { sideAt } from '../../test/clients/mirror/clusters.ts'
import { markdown } from '../table.ts'
import { connect } from './node.ts'

const POINT_COUNT = 5
const upTo = (length: number) => Array.from({ length }, (_, index) => index)

export async function backupStalls(): Promise<void> {
  const bucket = mkdtempSync(join(tmpdir(), 'milena-bucket-'))
  const key = `encryption.key=${Buffer.alloc(32, 1).toString('base64')}`
  const settings = ['backup.enable=true', key, 'backup.interval.ms=3600000', `remote.url=${pathToFileURL(bucket)}`]
  const broker = await startBroker(
    'milena',
    settings.map((setting) => `milena.${setting}`),
  )
  const { client } = sideAt(broker.bootstrap)
  const probe = await connect(broker)
  const cpuMs = () =>
    Number.parseInt(readFileSync(`/proc/${broker.pid}/task/${broker.pid}/schedstat`, 'utf8'), 10) / 1e6
  const longestStall = async (): Promise<number> => {
    let [isTaken, longestMs] = [false, 0]
    const watch = async (): Promise<void> => {
      while (!isTaken) {
        const beforeMs = cpuMs()
        await probe.send('ApiVersions', 0, {})
        longestMs = Math.max(longestMs, cpuMs() - beforeMs)
      }
    }
    await Promise.all([watch(), callBackups(client, 'take').finally(() => (isTaken = true))])
    return longestMs
  }
  const records = upTo(1200).map((partition) => ({ partition, key: null, value: Buffer.alloc(200) }))
  const produce = () => produceRecords(client, 'wide', records)
  const commit = async (round: number): Promise<void> => {
    const offsets = upTo(200).map((partition) => ({ topic: 'events', partition, offset: BigInt(round) }))
    for (const group of upTo(1000)) await setGroupOffsets(client, { id: `group-${group}`, type: 'classic' }, offsets)
  }
  const changes = { 'Every offset': commit, 'Every partition': produce, Nothing: async () => {} }
  try {
    await createTopic(client, { name: 'events', partitions: 200 })
    await createTopic(client, { name: 'wide', partitions: records.length })
    const rows = []
    for (const [name, change] of Object.entries(changes)) {
      const stalls: number[] = []
      for (const round of upTo(POINT_COUNT)) {
        await change(round)
        stalls.push(await longestStall())
      }
      rows.push([name, stalls.toSorted((a, b) => a - b)[POINT_COUNT >> 1]!, Math.max(...stalls)])
    }
    const columns = ['what has changed', 'median point', 'worst point']
    process.stdout.write(markdown({ title: 'The longest stall by a restore point, in ms', columns, rows }))
  } finally {
    client.close()
    probe.close()
    await broker.dispose(false)
    rmSync(bucket, { recursive: true })
  }
}
