// A failing seed is of use only if it can be replayed.

import t from 'tap'
import { seed } from '../host/implementations.ts'
import { runBrokerCrash } from './broker-crash.ts'

await t.test('the same seed gives the same run, event for event', async (t) => {
  t.same(await runBrokerCrash(seed), await runBrokerCrash(seed))
})
