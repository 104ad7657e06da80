import t from 'tap'
import { ReadLimit } from '../../host/real/read-limit.ts'

t.test('reads take half of the threads, and the others start in their order', async (t) => {
  const limit = new ReadLimit(4)
  const started: number[] = []
  const begin = (index: number) => limit.begin(() => started.push(index))
  for (const index of [0, 1, 2, 3]) begin(index)
  t.strictSame([started, limit.waitingCount], [[0, 1], 2])
  limit.end()
  begin(4)
  t.strictSame(started, [0, 1, 2])
  for (let count = 0; count < 4; count++) limit.end()
  for (const index of [5, 6, 7]) begin(index)
  t.strictSame(started, [0, 1, 2, 3, 4, 5, 6])
})

t.test('a pool of one thread still reads', async (t) => {
  let isStarted = false
  new ReadLimit(1).begin(() => {
    isStarted = true
  })
  t.ok(isStarted)
})
