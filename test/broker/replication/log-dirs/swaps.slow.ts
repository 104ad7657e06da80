import t from 'tap'
import { atEveryCall } from '../../../sim/every-call.ts'
import { Moving, SOURCE, TARGET } from './moving.ts'
import { SWAPS } from './swap-scenarios.ts'

/** A case takes about 40 ms. SWAP_CASES=1000 covers each kind of fault at every call. */
const maxSingleCases = Number(process.env['SWAP_CASES'] ?? 30)

for (const scenario of SWAPS) {
  await t.test(`no fault in a swap or its recovery loses a record, or leaves two logs: ${scenario.name}`, async (t) => {
    const { calls, cases } = await atEveryCall(scenario, {
      draws: 1,
      maxSingleCases,
      maxDoubleCases: maxSingleCases / 3,
    })
    t.pass(`${cases} cases for ${calls} calls`)
  })
}

await t.test('a start says so if its last log directory fails before the registration', async (t) => {
  const moving = await Moving.with({ log: 'compacted' }, 1)
  await moving.move()
  await moving.untilMoved()
  moving.node.kill()
  moving.node.disk.fault = (call, path) => (call === 'write' && path.startsWith(`${SOURCE}/`) ? 'failed' : null)
  await t.rejects(moving.start(TARGET), /no log directory is online/)
})
