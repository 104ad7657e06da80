import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { OffsetMap } from '../../../storage/cleaner/offset-map.ts'

const keysOf = (count: number) => Array.from({ length: count }, (_, index) => Buffer.from(`key ${index}`))
const mapOf = (size: number) => new OffsetMap(size, 0.9, simulate(1).node('a').host.random)

t.test('each key keeps its last offset while the tables grow', async (t) => {
  const map = mapOf(1 << 20)
  const keys = keysOf(20_000)
  const putAll = (firstOffset: number) => keys.every((key, at) => map.put(key, 0, key.length, firstOffset + at))
  const countWrong = (firstOffset: number) =>
    keys.filter((key, at) => map.get(key, 0, key.length) !== firstOffset + at).length
  for (const firstOffset of [0, 2 ** 40]) {
    t.ok(putAll(firstOffset))
    t.strictSame([countWrong(firstOffset), map.count], [0, keys.length])
  }
  t.equal(map.get(Buffer.from('other'), 0, 5), -1)
})

t.test('a full map refuses new keys, and still updates those that it has', async (t) => {
  const map = mapOf(300_000)
  const keys = keysOf(2 * map.maxCount)
  const taken = new Set(keys.filter((key) => map.put(key, 0, key.length, 1)))
  t.strictSame([taken.size, map.count], [map.maxCount, map.maxCount])
  t.ok(keys.every((key) => map.put(key, 0, key.length, 2) === taken.has(key)))
  t.ok(keys.every((key) => map.get(key, 0, key.length) === (taken.has(key) ? 2 : -1)))
})
