// The smallest bounds. exploration.slow.ts has larger ones, and shows that the checks can fail.

import t from 'tap'
import { explore } from './search.ts'
import { FAULTS } from './step.ts'

t.test('one record and one fault of any kind lose nothing and need no operator, in any order', async (t) => {
  const { stateCounts, violation } = explore({ records: 1, faults: 1, kinds: FAULTS })
  t.equal(violation, null)
  t.ok(stateCounts[1] > 10_000, `${stateCounts[1]} states follow a fault`)
})
