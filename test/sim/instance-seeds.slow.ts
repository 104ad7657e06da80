// Seeds of the instance campaign that reach rare states.

import t from 'tap'
import { runInstanceRestore } from './instances/campaign.ts'

await t.test('a broker whose directory has failed leaves no file open', async (t) => {
  t.equal((await runInstanceRestore(315)).failingWrites, 1)
})

await t.test('a first broker whose disk fails writes does not hold up the takeover', async (t) => {
  t.equal((await runInstanceRestore(321)).failingWrites, 1)
})

await t.test('a second broker whose disk fails writes during its start ends, and is replaced', async (t) => {
  t.equal((await runInstanceRestore(271345060)).failingWrites, 1)
})

await t.test('a first broker whose disk fails while it is the only one ends its start', async (t) => {
  t.equal((await runInstanceRestore(248274909, ['failingWrites'])).failingWrites, 1)
})
