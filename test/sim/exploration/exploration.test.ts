// The smallest bounds. exploration.slow.ts has larger ones, and weaken-rules.ts shows that the checks can fail.

import { readFileSync } from 'node:fs'
import t from 'tap'
import { mutate } from '../cluster/mutations.ts'
import { explore } from './search.ts'
import { FAULTS } from './step.ts'
import { WEAKENED_RULES } from './weakened-rules.ts'

t.test('one record and one fault of any kind lose nothing and need no operator, in any order', async (t) => {
  const { stateCounts, violation } = explore({ records: 1, faults: 1, kinds: FAULTS })
  t.equal(violation, null)
  t.ok(stateCounts[1] > 10_000, `${stateCounts[1]} states follow a fault`)
})

t.test('the change of each weakened rule still applies to the source', async (t) => {
  for (const [rule, { patches }] of Object.entries(WEAKENED_RULES)) {
    for (const patch of patches) {
      const source = readFileSync(new URL(`../../../${patch.file}`, import.meta.url), 'utf8')
      t.not(mutate(source, patch), source, rule)
    }
  }
})
