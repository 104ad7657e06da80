import t from 'tap'
import { KeptPacks } from '../../../broker/tiering/packs/kept-packs.ts'
import { PACKING, Tails } from '../../../broker/tiering/packs/tails.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { packKey } from '../../../storage/remote/packs.ts'

const WEEK_MS = 7 * 86_400_000

t.test('a large piece is uploaded again only if its pack is a week old, or mostly unused', async (t) => {
  const tails = new Tails()
  const piece = { pack: 'one', size: PACKING.finalPieceSize }
  const pack = { name: 'one', level: 0, createdMs: 0, topicIds: new Set(['id']), size: 3 * piece.size }
  const plan = (nowMs: number, offered = [packKey('one')]) => {
    tails.onUploaded(pack)
    return runBlocking(tails.plan(new Set(offered), pack.topicIds, nowMs))
  }
  tails.held.set({ topicId: 'id', leader: 1 }, { leader: 1, tail: { pieces: [piece] } })
  const merging = Array.from({ length: 300 }, () => plan(WEEK_MS - 1)).filter((one) => one.isMerged(piece))
  t.strictSame(
    merging.map(({ level }) => level),
    [2],
  )
  t.ok(plan(WEEK_MS).isMerged(piece))
  t.notOk(plan(0, []).isUsable(piece))
})

t.test('a reported pack stays although no point has it, and one that was given up never comes back', async (t) => {
  const packs = new KeptPacks()
  const key = packKey('1-1-ab.pack')
  const deleted: string[] = []
  const barrier = async (marker: string, reported: string[]) => {
    const offered = packs.offer([])
    packs.onBarrier(marker, [{ packs: reported }])
    await packs.collect(marker, new Set(), { delete: (keys) => deleted.push(...keys), sweep() {} })
    return { offered, deleted: deleted.splice(0) }
  }
  await barrier('1-a', [key])
  t.strictSame(await barrier('2-a', [key]), { offered: [key], deleted: [] })
  t.strictSame(await barrier('3-a', []), { offered: [key], deleted: [key] })
  await barrier('4-a', [key])
  t.strictSame(packs.offer([]), [])
})
