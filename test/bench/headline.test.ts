import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { roundsOf, stableDigits, stableRatio } from '../../bench/compare/digits.ts'
import type { Run } from '../../bench/goals.ts'
import { machine } from '../../bench/machine.ts'
import { readCases, storeCase } from '../../bench/stored-cases.ts'

const runsOf = (name: string, kafka: number, milena: number): Run[] => [
  { name, kind: 'kafka', round: 1, figures: { 'MB/s': kafka, 'CPU s/GB': 1 } },
  { name, kind: 'milena', round: 1, figures: { 'MB/s': milena, 'CPU s/GB': 1 } },
]

t.test('a figure has fewer digits the more its rounds differ', async (t) => {
  t.equal(stableDigits([73.1, 73.6, 74]), '74')
  t.equal(stableDigits([55, 73.6, 80]), '70')
  t.equal(stableDigits([1, 7.3, 900]), '7')
  t.equal(stableDigits([6272]), '6,300')
  t.equal(stableDigits([1.9, 2.01, 2.2]), '2.0')
  t.equal(stableRatio({ kafka: [100, 150, 100], milena: [123, 160, 141] }), '1.4 (1.1 to 1.4)')
})

t.test('a ratio whose rounds disagree about the winner has a range that includes 1', async (t) => {
  t.equal(stableRatio({ kafka: [100, 200, 100], milena: [123, 160, 141] }), '1.4 (0.8 to 1.4)')
  t.equal(stableRatio({ kafka: [100, 100], milena: [100, 100] }), '1.0')
})

t.test('a case with a failed round has no figure', async (t) => {
  const runs: Run[] = [...runsOf('a', 1, 2), { name: 'a', kind: 'milena', round: 2, error: 'refused' }]
  t.throws(() => roundsOf(runs, 'a', 'MB/s'), /a lacks MB\/s in some rounds/)
})

t.test('a case replaces only its own results', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'milena-headline-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const file = join(directory, 'headline.json')
  const setup = { machine: { ...machine(), kafka: '4.4.0' }, seconds: 30, scale: 1 }
  const store = (name: string, kafka: number, milena: number) =>
    storeCase(file, name, { ...setup, runs: runsOf(name, kafka, milena) })
  store('a', 1, 1)
  store('b', 300, 400)
  store('a', 100, 200)
  const stored = Object.entries(readCases(file)).map(([name, { runs }]) => roundsOf(runs, name, 'MB/s'))
  t.strictSame(stored, [
    { kafka: [100], milena: [200] },
    { kafka: [300], milena: [400] },
  ])
})
