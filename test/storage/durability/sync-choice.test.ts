import t from 'tap'
import { chooseSync, type SyncChoice, type SyncConditions } from '../../../storage/durability/sync-choice.ts'

const atRest: SyncConditions = {
  isAwaited: false,
  fitsJournal: false,
  mayOverlap: false,
  isSyncing: false,
  isQueued: false,
  hasRolledSegment: false,
  isOwnFileDue: false,
  isWriteBehindDue: false,
}

/** The choices over all combinations of the conditions that `fixed` leaves open. */
function choices(fixed: Partial<SyncConditions>): SyncChoice[] {
  const names = Object.keys(atRest)
  const found = new Set<SyncChoice>()
  for (let bits = 0; bits < 2 ** names.length; bits++) {
    const open = Object.fromEntries(names.map((name, index) => [name, (bits & (1 << index)) !== 0]))
    found.add(chooseSync({ ...atRest, ...open, ...fixed }))
  }
  return [...found].sort()
}

const free = { isSyncing: false, isQueued: false }
const large = { isAwaited: true, fitsJournal: false, mayOverlap: false }

t.test('awaited bytes that fit the journal go there, whatever the own files are doing', async (t) => {
  t.strictSame(choices({ isAwaited: true, fitsJournal: true }), ['journal'])
})

t.test('other awaited bytes get into the next round, once', async (t) => {
  t.strictSame(choices({ ...large, ...free }), ['group commit'])
  t.strictSame(choices({ ...large, isSyncing: false, isQueued: true }), ['promote'])
})

t.test('awaited bytes that may overlap wait neither for a round nor for the fsync in flight', async (t) => {
  t.strictSame(choices({ ...large, mayOverlap: true, isQueued: false }), ['at once'])
})

t.test('a log has no second fsync of its own files unless it may overlap, and is never queued twice', async (t) => {
  t.strictSame(choices({ isSyncing: true, mayOverlap: false }), ['journal', 'nothing'])
  t.strictSame(choices({ isQueued: true }), ['journal', 'nothing', 'promote'])
})

t.test('bytes that are not awaited never use the journal or a round', async (t) => {
  t.strictSame(choices({ isAwaited: false }), ['background', 'nothing'])
})

t.test('each of three triggers starts a background fsync, and nothing else does', async (t) => {
  for (const trigger of ['hasRolledSegment', 'isOwnFileDue', 'isWriteBehindDue']) {
    t.strictSame(choices({ ...free, isAwaited: false, [trigger]: true }), ['background'], trigger)
  }
  const untriggered = { isAwaited: false, hasRolledSegment: false, isOwnFileDue: false, isWriteBehindDue: false }
  t.strictSame(choices(untriggered), ['nothing'])
})
