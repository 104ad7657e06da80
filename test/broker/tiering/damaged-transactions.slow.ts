// The reads and uploads of a tiered partition whose damage may hide the outcome of a transaction.

import t from 'tap'
import { ErrorCode, errorName } from '../../../protocol/error-codes.ts'
import { batchOf } from '../../harness/broker.ts'
import { LATE_SCRUB, withConstants } from '../../harness/constants.ts'
import { dropDamage, fileAt, HELD, PROPERTIES, problemOf, RELEASED, WAIT_MS } from './damage-settings.ts'
import { TieredCluster, TOPIC } from './harness.ts'

const PRODUCER = { producerId: 7n, producerEpoch: 0 }

async function mark(cluster: TieredCluster, transactionResult: boolean) {
  const topics = [{ name: TOPIC, partitionIndexes: [0] }]
  const markers = [{ ...PRODUCER, transactionResult, topics, coordinatorEpoch: 0 }]
  const response = await (await cluster.client()).request('WriteTxnMarkers', 1, { markers })
  const { errorCode } = response.markers[0]!.topics[0]!.partitions[0]!
  if (errorCode !== ErrorCode.NONE) throw new Error(`marker: ${errorName(errorCode)}`)
}

/**
 * Each letter of `script` takes one offset: `p` is a plain record, `t` a transactional one, `A` aborts and `C` commits.
 * A space begins a segment. The nodes are stopped afterwards, and nothing is uploaded.
 */
async function written(script: string, replicas = [1], size = 1000) {
  const cluster = await TieredCluster.start(HELD, replicas, PROPERTIES)
  const client = await cluster.client()
  let baseSequence = 0
  for (const step of script) {
    if (step === ' ') await cluster.run(2000)
    else if (step === 'A' || step === 'C') await mark(cluster, step === 'C')
    else {
      const producer = step === 't' ? { ...PRODUCER, transactional: true, baseSequence: baseSequence++ } : {}
      const records = batchOf([step.repeat(size)], { ...producer, timestamp: cluster.nodes.node(1).wallClockMs() })
      const topicData = [{ name: TOPIC, partitionData: [{ index: 0, records }] }]
      await client.request('Produce', 9, { transactionalId: 'a', acks: -1, timeoutMs: 10_000, topicData })
    }
  }
  await cluster.run(2000)
  for (const id of replicas.toReversed()) await cluster.nodes.stop(id)
  return { cluster, disk: cluster.nodes.node(1).disk }
}

async function release(cluster: TieredCluster, ids = [1]) {
  for (const id of ids) await cluster.restart(id, PROPERTIES)
  await cluster.configure(RELEASED)
}

/** One letter for each offset, as a consumer of committed records finds it: `-` is hidden, and `!` an error. */
async function seen(cluster: TieredCluster, script: string): Promise<string> {
  const client = await cluster.client()
  let result = ''
  for (const [offset, step] of [...script.replaceAll(' ', '')].entries()) {
    const { errorCode, abortedTransactions } = await client.fetch(TOPIC, offset, { isolationLevel: 1 })
    const isHidden = step === 't' && abortedTransactions?.some(({ firstOffset }) => firstOffset <= offset)
    result += errorCode !== ErrorCode.NONE ? '!' : isHidden ? '-' : step
  }
  return result
}

const LOST_MARKER = 'ptp Ap tC p'

t.test('an aborted record is not uploaded as committed while the segment with its marker is missing', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const { cluster, disk } = await written(LOST_MARKER, [1, 2])
  disk.unlink(fileAt(3))
  await release(cluster)
  await cluster.run(60_000)
  t.equal(cluster.manifest?.endOffset, 1)
  t.match(problemOf(cluster), /damaged offsets 3 to 4 \(they may hold the marker/)
  await cluster.restart(2, PROPERTIES)
  await cluster.evicted()
  t.equal(await seen(cluster, LOST_MARKER), 'p-pAptCp')
})

t.test('a read before the damage finds that the marker of its transaction may be lost', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const { cluster, disk } = await written(LOST_MARKER)
  disk.unlink(fileAt(3))
  await cluster.restart(1, PROPERTIES)
  await cluster.until(() => cluster.partition?.isLeader === true)
  t.equal(cluster.partition!.log.damage.length, 0)
  await (await cluster.client()).fetch(TOPIC, 0)
  t.equal(cluster.partition!.log.damage[0]?.damage.offset, 3)
})

const LOST_OUTCOMES = {
  'its segment is missing': ['ptp Ap tC p', (disk) => disk.unlink(fileAt(3)), 'p!p!!tCp'],
  'recovery has passed its missing segment': [
    'ptp Ap tC p',
    (disk) => {
      for (const suffix of ['log', 'txnindex']) disk.unlink(fileAt(3, suffix))
      for (const offset of [0, 3, 5, 7]) disk.unlink(fileAt(offset, 'index'))
    },
    'p!p!!tCp',
  ],
  'it is damaged, and the index is lost': [
    'pt pA tC p',
    (disk) => {
      disk.flipBit(fileAt(2), 1070 + 70, 0)
      disk.unlink(fileAt(2, 'txnindex'))
    },
    'p!p!tCp',
  ],
  'it is unreadable, and the index is lost': [
    'pt Ap tC p',
    (disk) => {
      disk.makeUnreadable(fileAt(2), 0)
      disk.unlink(fileAt(2, 'txnindex'))
    },
    'p!!!tCp',
  ],
} as const
for (const [name, [script, damage, expected]] of Object.entries(LOST_OUTCOMES)) {
  t.test(`a local read does not take an abort for the next commit when ${name}`, async (t) => {
    using _ = withConstants(LATE_SCRUB)
    const { cluster, disk } = await written(script)
    damage(disk)
    await cluster.restart(1, PROPERTIES)
    await cluster.until(() => cluster.partition?.isLeader === true)
    const client = await cluster.client()
    const offsets = async (isolationLevel: number) =>
      (await client.fetch(TOPIC, 0, { isolationLevel })).read.map(({ offset }) => Number(offset))
    t.notOk((await offsets(1)).includes(1))
    // A read at the damage has the segment scanned.
    await seen(cluster, script)
    t.equal(await seen(cluster, script), expected)
    t.strictSame(await offsets(1), [0])
    t.ok((await offsets(0)).includes(1), 'a read of uncommitted records is not held back')
  })
}

t.test('a local read before the damage has it repaired, and then learns of the abort', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const { cluster, disk } = await written(LOST_MARKER, [1, 2])
  disk.unlink(fileAt(3))
  await cluster.restart(1, PROPERTIES)
  await cluster.until(() => cluster.partition?.isLeader === true)
  const read = async () => (await cluster.client()).fetch(TOPIC, 1, { isolationLevel: 1 })
  t.equal((await read()).errorCode, ErrorCode.CORRUPT_MESSAGE)
  await cluster.restart(2, PROPERTIES)
  await cluster.until(() => cluster.partition?.log.damage.length === 0, 60_000)
  t.match(await read(), { errorCode: ErrorCode.NONE, abortedTransactions: [{ firstOffset: 1n }] })
})

t.test('a transaction whose marker no replica has waits for the operator, and costs no other record', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const { cluster, disk } = await written(LOST_MARKER)
  disk.unlink(fileAt(3))
  await release(cluster)
  await cluster.run(WAIT_MS + 30_000)
  t.equal(cluster.manifest?.endOffset, 1)
  t.strictSame(await dropDamage(cluster), [[3, 5]])
  await cluster.evicted()
  t.equal(await seen(cluster, LOST_MARKER), 'p-pAptCp')
})

for (const [isPassing, expected] of [
  [false, 'p-pppppptCp'],
  [true, 'ptpppppptCp'],
] as const) {
  t.test(
    `an unreadable sector within a transaction costs ${isPassing ? 'nothing if it passes' : 'its start'}`,
    async (t) => {
      using _ = withConstants(LATE_SCRUB)
      const script = 'pt pppppptC p'
      const { cluster, disk } = await written(script, [1], 100_000)
      disk.makeUnreadable(fileAt(2), 250_000)
      await release(cluster)
      await cluster.run(60_000)
      if (isPassing) disk.file(fileAt(2)).unreadablePositions.length = 0
      t.equal((await dropDamage(cluster)).length, isPassing ? 0 : 1)
      await cluster.evicted()
      t.equal(await seen(cluster, script), expected)
    },
  )
}

t.test('a transaction that a lost marker leaves open raises the alarm, whose command frees the uploads', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const script = 'ptCpp'
  const { cluster, disk } = await written(script)
  // Without its index and its snapshot, the segment is replayed at the start.
  disk.flipBit(fileAt(0), 2 * 1070 + 70, 0)
  for (const path of [fileAt(0, 'index'), fileAt(5, 'snapshot')]) disk.unlink(path)
  await release(cluster)
  await cluster.until(() => problemOf(cluster) !== '', 2 * WAIT_MS)
  t.match(problemOf(cluster), /milena topics abort-transaction events --partition 0$/)
  t.equal(cluster.manifest?.endOffset, 1)
  await mark(cluster, false)
  await cluster.until(() => /drop-damage/.test(problemOf(cluster)))
  t.strictSame(await dropDamage(cluster), [[2, 3]])
  await cluster.until(() => cluster.manifest?.endOffset === 6, 2 * WAIT_MS)
  await cluster.evicted()
  t.equal(await seen(cluster, script), 'p-Cpp')
})

const DAMAGES = {
  'a damaged batch': (disk) => disk.flipBit(fileAt(0), 1500, 0),
  'an unreadable sector': (disk) => disk.makeUnreadable(fileAt(0), 1500),
}
for (const [name, damage] of Object.entries(DAMAGES)) {
  t.test(`a segment with ${name} and an unreadable transaction index is repaired from a replica`, async (t) => {
    using _ = withConstants(LATE_SCRUB)
    const script = 'tpAtC p'
    const { cluster, disk } = await written(script, [1, 2])
    damage(disk)
    disk.makeUnreadable(fileAt(0, 'txnindex'), 0)
    await release(cluster, [1, 2])
    await cluster.evicted()
    t.equal(await seen(cluster, script), '-pAtCp')
    t.equal(cluster.leaderId, 1)
  })
}

t.test('an unreadable transaction index is rebuilt around damage at which no transaction is open', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const script = 'pptAtC p'
  const { cluster, disk } = await written(script)
  DAMAGES['a damaged batch'](disk)
  disk.makeUnreadable(fileAt(0, 'txnindex'), 0)
  await release(cluster)
  await cluster.run(WAIT_MS - 60_000)
  await cluster.evicted()
  t.equal(await seen(cluster, script), 'p!-AtCp')
})

t.test(
  'an unreadable transaction index that may have the only trace of an abort is left to the operator',
  async (t) => {
    using _ = withConstants(LATE_SCRUB)
    const script = 'tptAtA p'
    const { cluster, disk } = await written(script)
    DAMAGES['a damaged batch'](disk)
    disk.makeUnreadable(fileAt(0, 'txnindex'), 0)
    await release(cluster)
    await cluster.run(WAIT_MS + 30_000)
    t.equal(cluster.manifest?.endOffset, 0)
    t.not(problemOf(cluster), '')
    t.match(cluster.nodes.log(1), /a transaction index cannot be read or rebuilt .*0\.txnindex .*drop-damage/)
    t.strictSame(await dropDamage(cluster), [[1, 2]])
    await cluster.evicted()
    t.equal(await seen(cluster, script), '-p-A-Ap')
  },
)

t.test('drop-damage hides no uploaded record that is in no restore point yet', async (t) => {
  using _ = withConstants(LATE_SCRUB)
  const { cluster, disk } = await written('tC ppp p')
  disk.flipBit(fileAt(2), 1500, 0)
  await cluster.restart(1, PROPERTIES)
  await cluster.configure({ ...RELEASED, 'local.retention.ms': '-1' })
  await cluster.until(() => cluster.manifest?.endOffset === 3)
  await cluster.nodes.stop(1)
  disk.unlink(fileAt(2))
  await cluster.restart(1, PROPERTIES)
  await cluster.run(20_000)
  t.strictSame(await dropDamage(cluster), [[3, 5]])
  t.equal((await (await cluster.client()).fetch(TOPIC, 2)).read[0]?.offset, 2)
})
