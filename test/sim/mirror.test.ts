// Two runs of the mirror campaign. More of them: test/sim/crash.ts --kind mirror.

import t from 'tap'
import { seed } from '../host/implementations.ts'
import { runMirror } from './mirror/campaign.ts'

t.setTimeout(180_000)

for (const [index, ending] of ['planned', 'forced'].entries()) {
  await t.test(`a ${ending} promotion under faults keeps the source's offsets (seed ${seed + index})`, async (t) => {
    t.ok((await runMirror(seed + index, [ending, 'faithful'])).copiedOffsets > 0)
  })
}
