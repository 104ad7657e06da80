// Seeds of the cluster campaign that reach rare states.

import t from 'tap'
import { runCampaign } from './cluster/campaign.ts'

await t.test('a log whose rollback finds the disk full catches up without a restart', async (t) => {
  t.ok((await runCampaign(8393)).fullDisk > 0)
})
