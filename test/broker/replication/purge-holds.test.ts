// A repair may use its copy only if the source has kept its tombstones all the time.

import t from 'tap'
import { PurgeHolds } from '../../../broker/replication/repair/purge-holds.ts'
import { sleep } from '../../../host/scheduling/sleep.ts'
import { simulate } from '../../../host/simulated/simulation.ts'

const MINUTE_MS = 60_000

/** Resolves to whether the hold has lasted through `during`, and to the number of holds before and after its end. */
async function copy(
  during: (source: { isReachable: boolean; restart(): void }, minute: () => Promise<void>) => unknown,
) {
  const simulation = simulate(1)
  const { host } = simulation.node('a')
  let holdCount = 0
  const hold = () => {
    holdCount++
    return () => holdCount--
  }
  let partition = { hold }
  let handle = (_request: unknown): unknown => null
  const calls = {
    serve: (_call, handler) => {
      handle = handler
    },
    toBroker: async (_id, _call, request) => (source.isReachable ? handle(request) : null),
  }
  const start = () => new PurgeHolds({ host, calls, find: () => partition })
  const holder = start()
  let granter = start()
  const source = {
    isReachable: true,
    restart() {
      granter.stop()
      partition = { hold }
      granter = start()
    },
  }
  let heldCount = -1
  const copying = holder.during(2, { topicId: 'id', index: 0 }, async (hasLasted) => {
    await during(source, () => sleep(host.timers, MINUTE_MS))
    heldCount = holdCount
    return await hasLasted()
  })
  return [await simulation.complete(copying, 10 * MINUTE_MS), heldCount, holdCount]
}

t.test('a hold that is renewed lasts, and ends with the copy', async (t) => {
  t.strictSame(await copy((_source, minute) => minute()), [true, 1, 0])
})

t.test('a hold that has expired is not granted again', async (t) => {
  const result = await copy(async (source, minute) => {
    source.isReachable = false
    await minute()
    source.isReachable = true
    await minute()
  })
  t.strictSame(result, [false, 0, 0])
})

t.test('nor is one that the source has lost in a restart', async (t) => {
  t.strictSame(await copy((source) => source.restart()), [false, 0, 0])
})
