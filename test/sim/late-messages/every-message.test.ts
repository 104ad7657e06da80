// For each guard against late messages, the one case that fails without it. every-message.slow.ts runs others.

import t from 'tap'
import { runCase } from './every-message.ts'
import { LATE_MESSAGE_MUTATIONS } from './mutations.ts'
import { SCENARIOS } from './scenarios.ts'

t.setTimeout(300_000)

for (const [rule, { caseName, seed }] of Object.entries(LATE_MESSAGE_MUTATIONS)) {
  const scenario = SCENARIOS.find(({ name }) => caseName.startsWith(`${name}:`))!
  await t.test(rule, (t) => t.resolves(runCase(scenario, caseName, seed)))
}
