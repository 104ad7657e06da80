import t from 'tap'
import { OffsetStore } from '../../../../../broker/coordinator/group/model/offset-store.ts'

t.test("a transaction stays open for a group until the last of the group's pending offsets is deleted", async (t) => {
  const store = new OffsetStore()
  for (const partition of [0, 1])
    store.commit('g', 'orders', partition, { offset: 5n, metadata: '', recordOffset: partition }, 7n)
  const unstable = () => [0, 1].filter((partition) => store.isUnstable('g', 'orders', partition))
  store.delete('g', 'orders', 0)
  t.strictSame([unstable(), [...store.groupsWith([])]], [[1], ['g']])
  store.delete('g', 'orders', 1)
  t.strictSame([unstable(), [...store.groupsWith([])]], [[], []])
})
