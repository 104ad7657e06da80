import t from 'tap'
import { expectSynced } from '../../../storage/durability/sync-rules.ts'

t.test('an fsync may end while a repair overwrites a damaged batch, but must cover all other bytes', async (t) => {
  const damage = [{ position: 100, endPosition: 200 }]
  const segment = { baseOffset: 0, writtenSize: 300, isReleased: false, damage, path: () => '/t-0/0.log' }
  const check = expectSynced({ directory: '/t-0', topicId: null, segments: [segment] }, 0, 300)
  const withUnsyncedByte = (at: number) => () => check({ isDurable: (_path, start, end) => at < start || at >= end })
  for (const at of [100, 199]) t.doesNotThrow(withUnsyncedByte(at))
  for (const at of [0, 99, 200, 299]) t.throws(withUnsyncedByte(at), /a power failure could lose/)
})
