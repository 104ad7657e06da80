import t from 'tap'
import { assertRestorable } from '../../../broker/tiering/points/invariants.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'

const SOUND = { startOffset: 5, endOffset: 9, tier: { endOffset: 5 }, copy: { startOffset: 3, endOffset: 9 } }
const checkOf =
  (changes: object, key = 'id/0') =>
  () =>
    runBlocking(
      assertRestorable({ topics: [{ id: 'id', partitionCount: 1 }], partitions: { [key]: { ...SOUND, ...changes } } }),
    )

t.test('a snapshot is refused unless its objects cover each partition exactly', async (t) => {
  t.doesNotThrow(checkOf({}))
  t.doesNotThrow(checkOf({ endOffset: 5, copy: undefined }))
  for (const key of ['id/1', 'other/0']) t.throws(checkOf({}, key), /belongs to no saved topic/)
  t.throws(checkOf({ endOffset: 4 }), /ends before its start/)
  t.throws(checkOf({ tier: { endOffset: 6 } }), /has a tier up to 6/)
  t.throws(checkOf({ copy: undefined }), /has no copy/)
  t.throws(checkOf({ copy: { startOffset: 6, endOffset: 9 } }), /has a copy from 6 to 9/)
  t.throws(checkOf({ copy: { startOffset: 5, endOffset: 10 } }), /has a copy from 5 to 10/)
  const tailFrom = (baseOffset: number) => ({ endOffset: 12, tail: { pieces: [{ baseOffset, endOffset: 12 }] } })
  t.doesNotThrow(checkOf(tailFrom(9)))
  t.doesNotThrow(checkOf({ ...tailFrom(4), copy: undefined }))
  t.throws(checkOf(tailFrom(10)), /has a piece from 10 after offset 9/)
  t.throws(checkOf({ ...tailFrom(6), copy: undefined }), /has a copy from 6 to 12/)
})
