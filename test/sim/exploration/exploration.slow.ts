// The product's rules hold within larger bounds.

import t from 'tap'
import { explore } from './search.ts'
import { FAULTS } from './step.ts'
import { exploreInWorker } from './worker.ts'

t.setTimeout(1_200_000)

t.test('two records and one fault lose nothing and need no operator', async (t) => {
  t.equal(explore({ records: 2, faults: 1, kinds: FAULTS }).violation, null)
})

t.test('two replicas with min.insync.replicas=1 lose nothing, and either serves alone', async (t) => {
  t.equal((await exploreInWorker({ records: 2, faults: 2, kinds: FAULTS, isPair: true })).violation, null)
})

t.test('two replicas with min.insync.replicas=2 lose nothing, and need no operator once both run', async (t) => {
  const bounds = { records: 2, faults: 2, kinds: FAULTS, isPair: true, needsBoth: true }
  t.equal((await exploreInWorker(bounds)).violation, null)
})

t.test('a record that all replicas have fsynced survives a disk that loses it silently', async (t) => {
  const kinds = ['power failure', 'silent loss of shared records'] as const
  t.equal(explore({ records: 1, faults: 3, kinds }).violation, null)
})

t.test('a record that two replicas have is lost if one loses it silently, and the other starts late', async (t) => {
  const kinds = ['power failure', 'silent loss of any records'] as const
  const prelude = ['1 proposes to drop [3] from the ISR', 'the controller decides on the proposal of 1']
  const { violation } = explore({ records: 1, faults: 2, kinds, prelude })
  t.match(violation?.text, /leads without an acknowledged record/)
})
