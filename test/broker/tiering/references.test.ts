// What an older restore point keeps in the bucket if it cannot be read.

import t from 'tap'
import { References } from '../../../broker/tiering/points/references.ts'
import { StoreError, type StoreErrorReason } from '../../../host/object-store.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'

/** The reads of the older of two points fail for these reasons, and then succeed. */
async function keptAfter(...failures: StoreErrorReason[]): Promise<string[]> {
  const snapshot = { partitions: {} }
  const writer = { points: [{ key: '1' }, { key: '2' }], newest: snapshot, layers: new Map([['newer', 1]]) }
  const open = async () => {
    if (failures.length > 0) throw new StoreError(failures.shift()!, 'the read fails')
    return { snapshot, layers: new Map([['older', 1]]) }
  }
  const { packs } = await new References(writer, { open }, { run: runBlocking }, async () => {}).referred()
  return [...packs]
}

t.test('a point that is missing or damaged keeps nothing, and stops no deletions', async (t) => {
  t.strictSame(await keptAfter('missing'), ['newer'])
  t.strictSame(await keptAfter('damaged', 'damaged'), ['newer'])
})

t.test('a point that was only damaged in transit keeps its objects', async (t) => {
  t.strictSame(await keptAfter('damaged'), ['older', 'newer'])
})

t.test('a failing store stops all deletions', async (t) => {
  await t.rejects(keptAfter('failed'), /the read fails/)
  await t.rejects(keptAfter('damaged', 'failed'), /the read fails/)
})
