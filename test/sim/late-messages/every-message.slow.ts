// A sample of the cases of every scenario. ALL_CASES=1 runs all of them.

import t from 'tap'
import { seed } from '../../host/implementations.ts'
import { atEveryMessage } from './every-message.ts'
import { SCENARIOS } from './scenarios.ts'

const IS_WHOLE = process.env['ALL_CASES'] !== undefined

t.setTimeout(3_600_000)

for (const scenario of SCENARIOS) {
  await t.test(`the scenario ${scenario.name} survives late messages (seed ${seed})`, async (t) => {
    const count = await atEveryMessage(scenario, IS_WHOLE ? {} : { maxChanges: 2, maxCases: 8 })
    if (process.env['CASE'] === undefined) t.ok(count > 0, `${count} cases`)
  })
}
