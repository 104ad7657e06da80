// Seeds of the recovery campaign that reach rare states.

import t from 'tap'
import { runRecovery } from './recovery/campaign.ts'

await t.test('a node on old metadata copies no records, and its log is elected if it is the last', async (t) => {
  for (const known of [748, 796]) await t.resolves(runRecovery(known), `seed ${known}`)
})
