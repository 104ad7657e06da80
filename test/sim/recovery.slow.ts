// Seeds of the recovery campaign that reach rare states.

import t from 'tap'
import { runRecovery } from './recovery/campaign.ts'

const PLAIN = ['noRareModes', 'oneController']

await t.test('a node on old metadata copies no records, and its log is elected if it is the last', async (t) => {
  await t.resolves(runRecovery(748, ['noRareModes', 'oneEtcd']))
  await t.resolves(runRecovery(796, PLAIN))
})

await t.test('the recovery of the metadata satisfies a node whose position is ahead of its copy', async (t) => {
  await t.resolves(runRecovery(304196462, PLAIN))
})

await t.test('the command takes a newer copy that a recovery at the start has not known of', async (t) => {
  t.equal((await runRecovery(790563496, PLAIN)).fetchedLateCopy, 1)
})

await t.test('an operator gets the internal topics back when their last copies in sync are lost', async (t) => {
  for (const known of [649630618, 649630624]) {
    t.ok((await runRecovery(known, [...PLAIN, 'beyondModel'])).givenUpPartitions > 0, `seed ${known}`)
  }
})
