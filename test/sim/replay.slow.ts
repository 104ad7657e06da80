// A failing seed is of use only if it can be replayed.

import t from 'tap'
import { seed } from '../host/implementations.ts'
import { runBrokerCrash } from './broker-crash.ts'
import { onlyRows, runCampaign } from './cluster/campaign.ts'

await t.test('the same seed gives the same run, event for event', async (t) => {
  t.same(await runBrokerCrash(seed), await runBrokerCrash(seed))
})

await t.test('so it does in a cluster with the set-up of milena init', async (t) => {
  const options = onlyRows(['init', 'records'])
  t.same(await runCampaign(seed, options), await runCampaign(seed, options))
})
