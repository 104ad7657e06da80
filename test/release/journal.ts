// The latest release and then this checkout run on one data directory, and each turn ends with a real power failure
// under load. So this checkout replays the release's journal, and its own. Needs root, Python and loop devices.
//
//   unshare --mount node --conditions=milena-source test/release/journal.ts [xfs|ext4]
//
// With a file system, this checkout takes all turns, and the load keeps the disk at its limit.
// Without its own mounts, another test's namespace could copy the disk's, and keep it shut down at the next mount.

import assert from 'node:assert/strict'
import { globSync, mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { readRecords } from '../../protocol/records/record.ts'
import { countSplitLogs } from '../clients/cluster/batch-ends.ts'
import { PowerDisk } from '../clients/cluster/power-disk.ts'
import { until } from '../harness/until.ts'
import { build, buildRelease, CURRENT, serve, stop } from './builds.ts'
import { Client } from './client.ts'

const limited = process.argv[2]
const TOPIC = 'orders'
const PARTITIONS = 8
const TURNS = limited ? 3 : 6
const RELEASED_TURNS = limited ? 0 : 3
/** Records that share a sector's page, that cross pages, and that together go to the thread pool. */
const VALUE_SIZES = [10, 700, 10, 5000, 30_000, 30_000]
/** The journal's files have 4 MiB each, so a turn overwrites earlier generations. */
const SETTINGS = ['milena.journal.after.syncs=0', 'milena.journal.size=8388608']
const RECORDS_PER_TURN = limited ? 5000 : 1500
const PRODUCERS_PER_PARTITION = limited ? 4 : 1

const [released] = await Promise.all([limited ? CURRENT : buildRelease('latest'), build(CURRENT)])
const root = mkdtempSync(join(tmpdir(), 'milena-journal-'))
const disk = new PowerDisk(join(root, 'disk'), limited)
const data = join(disk.path, 'data')
/** By partition and offset. */
const acknowledged = Array.from({ length: PARTITIONS }, () => new Map<number, string>())
const journaledCounts = new Map([released, CURRENT].map((checkout) => [checkout, 0]))
let count = 0
let splitCount = 0

async function valuesOf(client: Client, partition: number): Promise<string[]> {
  const values: string[] = []
  for (;;) {
    const partitions = [{ partition, fetchOffset: BigInt(values.length), partitionMaxBytes: 8 << 20 }]
    const request = { maxWaitMs: 0, minBytes: 0, isolationLevel: 0, topics: [{ topic: TOPIC, partitions }] }
    const { records, highWatermark } = (await client.ask('Fetch', 11, request)).responses[0]!.partitions[0]!
    for (const { offset, value } of readRecords(records)) values[offset] = Buffer.from(value!).toString()
    if (values.length >= highWatermark) return values
  }
}

async function assertKept(client: Client): Promise<void> {
  for (const [partition, expected] of acknowledged.entries()) {
    const values = await valuesOf(client, partition)
    for (const [offset, value] of expected) assert.ok(values[offset] === value, `${partition} has lost ${offset}`)
  }
}

/** Ends with the error of the lost connection. */
async function produceForever(port: number, index: number): Promise<never> {
  const client = await Client.connect(port)
  for (let own = 0; ; own++) {
    const value = `<${count++}>`.padEnd(VALUE_SIZES[own % VALUE_SIZES.length]!, 'x')
    acknowledged[index]!.set(await client.produce(TOPIC, [value], { index }), value)
  }
}

/** The partitions whose last acknowledged record is in no segment. */
function countJournaledAlone(): number {
  return acknowledged.filter((values, partition) => {
    const segments = globSync(join(data, `${TOPIC}-${partition}`, '*.log')).map((path) => readFileSync(path))
    return !Buffer.concat(segments).includes([...values.values()].at(-1)!)
  }).length
}

try {
  await disk.create()
  for (let turn = 0; turn <= TURNS; turn++) {
    const checkout = turn < RELEASED_TURNS ? released : CURRENT
    // The release's last turn leaves files that it has written with direct I/O.
    const direct = turn === RELEASED_TURNS - 1 ? ['milena.direct.io.enable=true'] : []
    const broker = await serve(checkout, ['--listen', '127.0.0.1:0', '--data', data, ...SETTINGS, ...direct], root)
    try {
      const client = await Client.connect(broker.port)
      if (turn === 0) await client.createTopic(TOPIC, PARTITIONS)
      else await assertKept(client)
      if (turn === TURNS) break
      const endCount = count + RECORDS_PER_TURN
      const producers = Array.from({ length: PARTITIONS * PRODUCERS_PER_PARTITION }, (_, index) =>
        produceForever(broker.port, index % PARTITIONS),
      )
      await Promise.race([...producers, until('the records are acknowledged', () => count >= endCount)])
      broker.child.kill('SIGSTOP')
      await disk.cutPower()
      await Promise.allSettled([stop(broker, 'SIGKILL'), ...producers])
    } finally {
      await stop(broker, 'SIGKILL')
    }
    await disk.restorePower()
    if (limited) splitCount += countSplitLogs(data, TOPIC)
    journaledCounts.set(checkout, journaledCounts.get(checkout)! + countJournaledAlone())
  }
} finally {
  await disk.unmount()
  rmSync(root, { recursive: true, force: true })
}
const counts = [...journaledCounts.values()]
assert.ok(!counts.includes(0), 'no power failure has left a record in the journal alone')
if (limited) assert.ok(splitCount > 0, 'no power failure has left a log that ends within a batch')
process.stdout.write(
  `journal: ${count} records; logs that the release and this checkout left to the replay: ${counts}; ` +
    `logs that ended within a batch: ${splitCount}\n`,
)
