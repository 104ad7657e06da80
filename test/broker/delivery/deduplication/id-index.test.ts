import { hash } from 'node:crypto'
import t from 'tap'
import { IdIndex } from '../../../../broker/delivery/deduplication/id-index.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { seed } from '../../../host/implementations.ts'

const fingerprint = (id: number) => hash('sha256', `${id}`).slice(0, 24)

await t.test(`finds what a list finds, while it grows, wraps and shrinks (seed ${seed})`, async (t) => {
  const { random } = simulate(seed).node('test').host
  const below = (end: number) => Buffer.from(random.fill(new Uint8Array(4))).readUInt32LE() % end
  const index = new IdIndex()
  let list: { id: number; sentAtMs: number; offset: number }[] = []
  const wrong: number[] = []
  for (let now = 1; now <= 10_000; now++) {
    const id = below(500)
    const last = list.findLast((entry) => entry.id === id)
    if (index.find(fingerprint(id), () => true)?.offset !== last?.offset || index.count !== list.length) wrong.push(now)
    index.add({ fingerprint: fingerprint(id), sentAtMs: now }, now * 2, 0)
    list.push({ id, sentAtMs: now, offset: now * 2 })
    const untilMs = now - [16, 300, 3, 64][Math.floor(now / 1000) % 4]!
    index.expire(untilMs)
    list = list.filter(({ sentAtMs }) => sentAtMs > untilMs)
  }
  t.strictSame(wrong, [])
})
