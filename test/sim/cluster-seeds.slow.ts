// Seeds of the cluster campaign that reach rare states.

import t from 'tap'
import { onlyRows, runCampaign } from './cluster/campaign.ts'

const withWorkload = (...names: string[]) => onlyRows([...names, 'withinModel', 'noRareModes'])

await t.test('a log whose rollback finds the disk full catches up without a restart', async (t) => {
  t.ok((await runCampaign(8393, withWorkload('retries', 'threeEtcds'))).fullDisk > 0)
})

await t.test('a damaged batch is repaired from another replica', async (t) => {
  // Not every seed damages a batch that is read, and any change of the brokers' timing shifts which ones do.
  let repairs = 0
  for (let seed = 1; seed <= 10 && repairs === 0; seed++) {
    repairs = (await runCampaign(seed, withWorkload('share', 'liveRot'))).repairs
  }
  t.ok(repairs > 0)
})
