import t from 'tap'
import { heapSizeOf, partOfHeap } from '../../host/memory/heap-size.ts'
import { MemoryPool, PoolHolder } from '../../host/memory/memory-pool.ts'
import { family, lines } from '../../host/metrics/exposition.ts'

t.test('one holder gets half of a pool, and leaves room for each that comes later', async (t) => {
  const pool = new MemoryPool(1000)
  const [first, second] = [new PoolHolder(pool), new PoolHolder(pool)]
  t.same([first.roomAt(100), first.roomAt(500)], [400, 0])
  t.same([second.roomAt(50), second.roomAt(250), first.roomAt(500)], [200, 0, 0])
  first.close()
  first.roomAt(500)
  t.same([pool.used, second.roomAt(250)], [250, 250])
})

t.test('holders that come one after the other never exceed the pool', async (t) => {
  const pool = new MemoryPool(1000)
  for (let count = 0; count < 100; count++) {
    const holder = new PoolHolder(pool)
    holder.roomAt(holder.roomAt(0))
  }
  t.equal(pool.used, 1000)
})

t.test('texts count with two bytes for each character, and bytes with one, wherever they are', async (t) => {
  const nested = (text: string) => ({ list: [new Map([[text, new Set([text])]])], bytes: Buffer.from(text) })
  t.equal(heapSizeOf(nested('x'.repeat(1000))) - heapSizeOf(nested('')), 5000)
  t.equal(partOfHeap({ heap: { maxSize: () => 148 * 2 ** 20 } }, 0.5), 50 * 2 ** 20)
  t.equal(partOfHeap({}, 0.5), Number.POSITIVE_INFINITY)
})

t.test('long label values are shortened, and stay distinct', async (t) => {
  const samples = ['a', 'b'].map((last) => ({ labels: { group: 'x'.repeat(30_000) + last }, value: 1 }))
  const [, first, second] = lines([family('lag', 'gauge', 'Lag.', () => samples)])
  t.same([first!.length < 300, first === second], [true, false])
})
