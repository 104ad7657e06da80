// Shows that the exploration notices each weakened rule. `npm run test:extended` runs this file.

import t from 'tap'
import { explore } from './search.ts'
import { WEAKENED_RULES } from './weakened-rules.ts'
import { exploreInWorker } from './worker.ts'

t.setTimeout(1_800_000)

for (const [name, { patches, bounds, violation }] of Object.entries(WEAKENED_RULES)) {
  t.test(`the exploration fails if ${name}`, { timeout: 1_800_000 }, async (t) => {
    t.match((await exploreInWorker(bounds, patches)).violation?.text, violation)
    const intact = bounds.isPair ? await exploreInWorker(bounds) : explore(bounds)
    t.equal(intact.violation, null, 'the intact rule passes within the same bounds')
  })
}
