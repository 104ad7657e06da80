import t from 'tap'
import { measureClient } from '../../../bench/compare/clients.ts'
import { comparisonTable } from '../../../bench/compare/table.ts'
import type { Run } from '../../../bench/goals.ts'
import { machine } from '../../../bench/machine.ts'

/** The first measured row, from Kafka's figure to the disk's limit. */
function rowOf(name: string, kafka: number, milena: number, disk: number, ...more: Run[]) {
  const runs: Run[] = [
    { name, kind: 'kafka', round: 1, figures: { 'MB/s': kafka } },
    { name, kind: 'milena', round: 1, figures: { 'MB/s': milena, 'disk MB/s': disk } },
    ...more,
  ]
  return comparisonTable({ machine: { ...machine(), kafka: '4.4.0' }, seconds: 1, scale: 1, runs }).rows[1]?.slice(2, 8)
}

t.test('a row is judged by its ratio, or by the disk where only Milena fsyncs', async (t) => {
  const name = 'one/produce/java/defaults'
  t.strictSame(rowOf(name, 100, 120, 900), ['100', '120', '1.20', '≥ 1 ✓', '≥ 1.5 ✗', '900'])
  t.strictSame(rowOf(name, 100, 80, 300), ['100', '80', '0.800', '≥ 1 ✗', '≥ 1.5 ✗', '300'])
  const replicated = rowOf('three/produce/java/defaults', 100, 80, 300)
  t.strictSame(replicated, ['100', '80', '0.800', '≥ 0.8 × disk ✓', '≥ 2 ✗', '100'])
  t.strictSame(rowOf('one/produce/java/fsync', 100, 200, 200), ['100', '200', '2', '≥ 3 ✗', '≥ 8 ✗', '200'])
})

t.test('one failed round fails the row', async (t) => {
  const name = 'one/produce/java/defaults'
  const row = rowOf(name, 100, 200, 200, { name, kind: 'milena', round: 2, error: 'refused' })
  t.strictSame(row, ['100', 'failed', '–', '≥ 1 ?', '≥ 1.5 ?', ''])
})

t.test('a client is measured after its warm-up, and fails the case by ending', async (t) => {
  const phases = { warmUp: { seconds: 1, records: 1e9 }, end: { seconds: 2, records: 1e9 } }
  const client = (script: string) => measureClient(['sh', '-c', script], [], phases)
  const progress = "printf 'progress %s\\n' '0 0' '5000 10' '6000 1000' '8000 1000' '10000 5000'"
  t.equal((await client(`${progress}; exec sleep 60`))['MB/s'], 1.024)
  await t.rejects(client("echo 'progress 0 10'; echo refused; exit 1"), /code 1: refused/)
})
