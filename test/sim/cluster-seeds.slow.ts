// Seeds of the cluster campaign that reach rare states.

import t from 'tap'
import { onlyRows, runCampaign } from './cluster/campaign.ts'

const withWorkload = (name: string) => onlyRows([name, 'withinModel', 'noRareModes'])

await t.test('a log whose rollback finds the disk full catches up without a restart', async (t) => {
  t.ok((await runCampaign(8393, withWorkload('retries'))).fullDisk > 0)
})

await t.test('a damaged batch is repaired from another replica', async (t) => {
  t.ok((await runCampaign(450804372, withWorkload('share'))).repairs > 0)
})
