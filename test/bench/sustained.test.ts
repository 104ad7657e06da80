import t from 'tap'
import { machine } from '../../bench/machine.ts'
import type { Figures } from '../../bench/statistics.ts'
import { bottleneckOf, figuresBetween, type Sample } from '../../bench/sustained/figures.ts'
import { sustainedTable } from '../../bench/sustained/table.ts'
import { writesOf } from '../../bench/sustained/volume.ts'
import { benchmarkSections } from '../../scripts/doc-generators/benchmarks.ts'

const first: Sample = {
  seconds: 5,
  producedRecords: 1000,
  consumedRecords: 500,
  writes: [
    { bytes: 1e6, operations: 100 },
    { bytes: 2e6, operations: 200 },
  ],
  brokerCpuSeconds: 7,
  busySeconds: 50,
}

const figuresOf = (produced: number, written: number, busyShare: number): Figures => ({
  'produced MB/s': produced,
  'consumed MB/s': produced,
  'disk MB/s': written,
  'disk bytes/byte': written / produced,
  'disk operations/s': 500,
  'CPU s/GB': 4,
  'machine busy share': busyShare,
})

function caseOf(name: string, kafka: Figures, milena: Figures) {
  const runs = [
    { name, kind: 'kafka', round: 1, figures: kafka },
    { name, kind: 'milena', round: 1, figures: milena },
  ] as const
  return { [name]: { machine: { ...machine(), kafka: '4.4.0' }, seconds: 40, scale: 1, runs } }
}

const stored = {
  ...caseOf('one/b16k', figuresOf(120, 120, 0.6), figuresOf(60, 120, 0.7)),
  ...caseOf('one/b256k', figuresOf(120, 120, 0.4), figuresOf(120, 120, 0.4)),
  ...caseOf('three/b256k', figuresOf(30, 30, 0.99), figuresOf(60, 120, 0.8)),
}

t.test("a device's statistics give its written bytes and operations, without its reads", async (t) => {
  const stat = '     213        0     4394       11     5001       17   204800     9000        0      120     9011\n'
  t.strictSame(writesOf(stat), { bytes: 104_857_600, operations: 5001 })
})

t.test("a round's figures count only what happened between its samples, on the average volume", async (t) => {
  const writes = [
    { bytes: 1e6 + 1.024e9, operations: 10_100 },
    { bytes: 2e6 + 2.048e9, operations: 30_200 },
  ]
  const counts = { producedRecords: 1_001_000, consumedRecords: 500_500 }
  t.strictSame(figuresBetween(first, { seconds: 13, ...counts, writes, brokerCpuSeconds: 15, busySeconds: 56 }), {
    'produced MB/s': 128,
    'consumed MB/s': 64,
    'disk MB/s': 192,
    'disk bytes/byte': 1.5,
    'disk operations/s': 2500,
    'CPU s/GB': 7.8125,
    'machine busy share': 0.75,
  })
})

t.test('a round without an acknowledged record has no figures', async (t) => {
  t.throws(() => figuresBetween(first, { ...first, seconds: 13 }), /no record was acknowledged/)
})

t.test('the CPU is the bottleneck only while the disk has room', async (t) => {
  const bottleneck = (figures: Figures) => bottleneckOf((name) => figures[name]!)
  t.equal(bottleneck(figuresOf(60, 115, 0.99)), 'disk throughput')
  t.equal(bottleneck({ ...figuresOf(60, 60, 0.99), 'disk operations/s': 2900 }), 'disk operations')
  t.equal(bottleneck(figuresOf(60, 110, 0.95)), 'CPU')
  t.equal(bottleneck(figuresOf(60, 110, 0.85)), 'waiting')
})

t.test('the table has a row for each broker, and says which cases are not measured', async (t) => {
  const { rows } = sustainedTable(stored)
  t.strictSame(rows[0], ['1', '16 KiB', 'Kafka', '120', '', '120', '1.0', '500', '4.0', 'disk throughput'])
  t.strictSame(rows[1], ['1', '16 KiB', 'Milena', '60', '0.50', '60', '2.0', '500', '4.0', 'disk throughput'])
  t.strictSame(rows[5], ['3', '16 KiB', 'Milena', 'not measured', '', '', '', '', '', ''])
})

t.test('the README gives the price of the fsync once it is measured', async (t) => {
  const { summary } = benchmarkSections({
    ...caseOf('smallBatches', figuresOf(120, 120, 0.6), figuresOf(60, 120, 0.7)),
    ...caseOf('largeBatches', figuresOf(120, 120, 0.4), figuresOf(120, 120, 0.4)),
  }).readme
  t.match(summary, '| Throughput with batches of 16 KiB | 1 | 120 MB/s | 60 MB/s |')
  t.match(summary, '| Failover after kill -9 | 3 | not measured | not measured |')
  t.match(summary, '| 1 | BullMQ: not measured | not measured |')
  t.match(summary, "50 % of Kafka's throughput with small batches, and 100 % with large ones")
  t.notMatch(benchmarkSections({}).readme.summary, /price|MB\/s/)
})
