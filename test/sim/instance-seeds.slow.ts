// Rare states in the restore of an instance with two brokers. With `withinModel`, it must also end by itself.

import t from 'tap'
import { runCombined } from './combined/campaign.ts'

const RUNS = [
  ['a broker whose directory has failed leaves no file open', 315, 'beyondModel', 'instanceNeedsAll'],
  ['a first broker whose disk fails writes does not hold up the takeover', 321, 'withinModel', 'minimumOfTwo'],
  [
    'a second broker whose disk fails writes during its start ends, and is replaced',
    271345060,
    'withinModel',
    'defaultMinimum',
  ],
  [
    'a first broker whose disk fails while it is the only one ends its start',
    248274909,
    'withinModel',
    'instanceNeedsAll',
  ],
] as const

for (const [fact, seed, ...rows] of RUNS) {
  await t.test(fact, async (t) => {
    const only = ['instance', 'twoBrokers', 'failingWrites', ...rows]
    t.equal((await runCombined(seed, { only })).failingWrites, 1)
  })
}
