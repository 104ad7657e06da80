import t from 'tap'
import { FairQueue } from '../../host/scheduling/fair-queue.ts'

t.test("a series of cheap jobs waits for one of another user's costly jobs", async (t) => {
  let nowMs = 0
  const queue = new FairQueue({ clock: { monotonic: () => nowMs }, timers: { after: (_, run) => setImmediate(run) } })
  let order = ''
  const run = (user: string, costMs: number) =>
    queue.run(user, async () => {
      order += user
      nowMs += costMs
    })
  const costly = [run('C', 1000), run('C', 1000), run('C', 1000)]
  for (let count = 0; count < 4; count++) await run('c', 1)
  await Promise.all(costly)
  t.equal(order, 'CccccCC')
})
