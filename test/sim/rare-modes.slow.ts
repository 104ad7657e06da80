// Each rare mode takes effect in a run that names it, and leaves nothing behind for the next run.

import t from 'tap'
import { INITIAL_SIZES } from '../../host/memory/initial-sizes.ts'
import { onlyRows, runCampaign } from './cluster/campaign.ts'

const run = (seed: number, ...modes: string[]) =>
  runCampaign(seed, onlyRows(['records', 'outage', 'defaults', 'briefFaults', ...modes]))

await t.test('the modes take effect, and a run without them is the same before and after', async (t) => {
  const [sizes, plain] = [{ ...INITIAL_SIZES }, await run(1, 'noRareModes')]
  // A single run may open no file during its shortages.
  let missing = ['refusedOpens', 'splitFsyncs', 'tinySizes']
  for (let seed = 1; seed <= 10 && missing.length > 0; seed++) {
    const counts = await run(seed, 'failedOpens', 'saturatedDisk', 'tinySizes')
    missing = missing.filter((name) => !(counts[name] > 0))
  }
  t.strictSame(missing, [])
  t.strictSame(INITIAL_SIZES, sizes)
  t.strictSame(await run(1, 'noRareModes'), plain)
})
