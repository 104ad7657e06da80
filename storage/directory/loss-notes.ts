// Opening a log removes the signs that it has lost records: recovery truncates damage and releases the journal, and the
// checkpoints are rewritten. So the loss is listed first, durably, and the log is not opened if that fails. A start
// that is interrupted at any point then leaves either the sign or the note.

import type { LossNotes } from '../log/log-options.ts'
import type { DirectoryState } from './directory-state.ts'
import type { LogList } from './log-list.ts'

/** `onNoted` is called for each note, also if it cannot be written. */
export function lossNotesOf(state: DirectoryState, name: string, onNoted: () => void): LossNotes {
  const { environment, path, checkpoints } = state
  function persist(list: LogList): void {
    onNoted()
    environment.space.spendOn(path, 'checkpoint', () => list.persist(name))
  }
  return {
    noteLoss(endOffset) {
      checkpoints.lost.raise(name, endOffset)
      persist(checkpoints.lost)
    },
    noteDamage() {
      checkpoints.damaged.set(name, 0)
      persist(checkpoints.damaged)
    },
  }
}
