// Every fault at every call of each scenario's operation. There are thousands of cases with a second fault in the
// recovery, of which the seed selects some. DOUBLE_CASES=Infinity runs them all.

import t from 'tap'
import { atEveryCall } from '../sim/every-call.ts'
import { SCENARIOS } from './every-call/scenarios.ts'

const maxDoubleCases = Number(process.env['DOUBLE_CASES'] ?? 75)

t.setTimeout(3_600_000)
for (const [fact, scenario] of SCENARIOS) {
  t.test(fact, { timeout: 3_600_000 }, async (t) => {
    const { calls, cases } = await atEveryCall(scenario, { draws: 2, maxDoubleCases })
    t.pass(`${cases} cases for ${calls} calls`)
  })
}
