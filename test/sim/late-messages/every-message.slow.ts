// A sample of the cases of every scenario. LATE_CASES sets its size, and LATE_CASES=Infinity runs them all.

import t from 'tap'
import { seed } from '../../host/implementations.ts'
import { atEveryMessage } from './every-message.ts'
import { SCENARIOS } from './scenarios.ts'

const size = process.env['LATE_CASES']
const extent = size === undefined ? { maxChanges: 2, maxCases: 8 } : { maxCases: Number(size) }

t.setTimeout(14_400_000)

for (const scenario of SCENARIOS) {
  await t.test(`the scenario ${scenario.name} survives late messages (seed ${seed})`, async (t) => {
    const count = await atEveryMessage(scenario, extent)
    if (process.env['CASE'] === undefined) t.ok(count > 0, `${count} cases`)
  })
}
