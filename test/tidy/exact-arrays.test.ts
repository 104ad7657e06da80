// `t.match` and `t.has` reject an array that is longer than its pattern. This holds only under `npm test`, which
// preloads test/exact-arrays.ts.

import t from 'tap'

t.test('an array that is longer than its pattern does not match', async (t) => {
  t.notMatch([1, 2], [1])
  t.notMatch([1], [])
  t.notMatch({ partitions: [{ isr: [1, 2] }] }, { partitions: [{ isr: [1] }] })
  t.notHas({ isr: [1, 2] }, { isr: [1] })
})

t.test('the elements of an array are still patterns', async (t) => {
  t.match([{ isr: [1, 2], leader: 1 }, 'some text'], [{ isr: [1, Number] }, /text/])
})
