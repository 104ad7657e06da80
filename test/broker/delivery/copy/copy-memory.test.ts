import t from 'tap'
import { CopyMemory } from '../../../../broker/delivery/copy/copy-memory.ts'

const MIB = 1024 * 1024

t.test('large copies take turns within the limit, and small ones never wait', async (t) => {
  const memory = new CopyMemory(4 * MIB)
  const started: number[] = []
  const reserve = (size: number) => memory.reserve(size * MIB).finally(() => started.push(size))
  const first = await reserve(3)
  const [huge, last] = [reserve(100), reserve(1)]
  t.same([memory.tryReserve(MIB), memory.tryReserve(1000) !== null], [null, true])
  first.release()
  first.release()
  const alone = await huge
  t.same(started, [3, 100])
  alone.release()
  await last
  t.same([memory.tryReserve(4 * MIB), memory.tryReserve(3 * MIB) !== null], [null, true])
})
