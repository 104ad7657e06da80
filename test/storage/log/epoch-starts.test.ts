// Every small log: each history of epochs, with each choice of batches that compaction or damage has taken.

import t from 'tap'
import { correctRuns } from '../../../storage/log/epochs/batch-epochs.ts'
import { type EpochRun, epochStarts } from '../../../storage/log/epochs/epoch-starts.ts'
import { addEpoch, type EpochEntry } from '../../../storage/log/epochs/leader-epoch-cache.ts'

/** A restore of the metadata raises the epochs by 10,000. */
const EPOCHS = [0, 1, 3, 10_003]
/** An offset holds a batch, is compacted, or is damaged. */
const STATES = ['b', '-', 'x']

const tuples = <Value>(values: readonly Value[], length: number): Value[][] =>
  length === 0 ? [[]] : tuples(values, length - 1).flatMap((rest) => values.map((value) => [...rest, value]))
const rises = (history: number[]) => history.every((epoch, offset) => epoch >= (history[offset - 1] ?? -1))
/** The epoch at each offset; -1 stands for an old message. */
const historiesOf = (length: number) => tuples([-1, ...EPOCHS], length).filter(rises)
const epochAt = (entries: EpochEntry[], offset: number) =>
  entries.findLast(({ startOffset }) => startOffset <= offset)?.epoch ?? -1
const shown = (entries: EpochEntry[]) => entries.map(({ epoch, startOffset }) => `${epoch}@${startOffset}`).join(' ')

/** What the leaders have recorded. */
function recorded(history: number[]): EpochEntry[] {
  const entries: EpochEntry[] = []
  for (const [offset, epoch] of history.entries()) addEpoch(entries, epoch, offset)
  return entries
}

function runsOf(history: number[], states = history.map(() => 'b')): EpochRun[] {
  const runs: EpochRun[] = []
  for (const [startOffset, epoch] of history.entries()) {
    if (states[startOffset] !== 'b' || epoch < 0) continue
    const [gapOffset, damageEndOffset] = ['b', 'x'].map((state) => states.slice(0, startOffset).lastIndexOf(state) + 1)
    if (runs.at(-1)?.epoch === epoch) runs.at(-1)!.batchCount++
    else runs.push({ epoch, gapOffset, damageEndOffset, startOffset, batchCount: 1 })
  }
  return runs
}

function holds(name: string, counterexamples: () => Generator<string>) {
  t.test(name, async (t) => t.strictSame([...counterexamples().take(5)], []))
}

holds('true hints are kept, whatever the log has lost', function* () {
  for (const history of historiesOf(5)) {
    const hints = recorded(history)
    for (const states of tuples(STATES, 5)) {
      const end = { epoch: 10_004, gapOffset: states.lastIndexOf('b') + 1, startOffset: 5, batchCount: 0 }
      if (shown(epochStarts([...runsOf(history, states), end], hints)) !== shown(hints)) yield `${history} ${states}`
    }
  }
})

holds('each batch keeps its epoch under any hints, and a second pass changes nothing', function* () {
  const entries = [0, 1, 2, 10_003].flatMap((epoch) => [0, 1, 2, 3].map((startOffset) => ({ epoch, startOffset })))
  const allHints = [...tuples(entries, 2), ...historiesOf(4).map(recorded)]
  for (const history of historiesOf(3)) {
    for (const states of tuples(STATES, 3)) {
      const runs = runsOf(history, states)
      for (const hints of allHints) {
        const starts = epochStarts(runs, hints)
        const isWrong = history.some((epoch, offset) => states[offset] === 'b' && epochAt(starts, offset) !== epoch)
        if (isWrong || shown(epochStarts(runs, starts)) !== shown(starts)) yield `${history} ${states} ${shown(hints)}`
      }
    }
  }
})

holds('no epoch begins too late after a lost or stale checkpoint, nor in a copy of such a log', function* () {
  const compactions = tuples(['b', '-'], 4).map((states) => [...states, 'b'])
  for (const history of historiesOf(5)) {
    const logs = compactions.map((states) => runsOf(history, states))
    for (const [index, source] of logs.entries()) {
      for (let count = 0; count < EPOCHS.length; count++) {
        const hints = epochStarts(source, recorded(history).slice(0, count))
        for (const starts of [hints, ...logs.map((copy) => epochStarts(copy, hints))]) {
          const isLate = history.some((epoch, offset) => epochAt(starts, offset) < epoch)
          if (isLate) yield `${history} ${compactions[index]} ${shown(starts)}`
        }
      }
    }
  }
})

holds('without a hint, no epoch begins in or before the damage of its gap', function* () {
  for (const history of historiesOf(4)) {
    for (const states of tuples(STATES, 4)) {
      const starts = epochStarts(runsOf(history, states), [])
      const isEarly = history.some((epoch, offset) => states[offset] === 'x' && epochAt(starts, offset) > epoch)
      if (isEarly) yield `${history} ${states}`
    }
  }
})

holds('epochs that fall end up as their leaders have recorded them', function* () {
  for (const history of tuples(EPOCHS, 6)) {
    for (const hints of [[], recorded(history)]) {
      if (shown(epochStarts(runsOf(history), hints)) !== shown(recorded(history))) yield `${history}`
    }
  }
})

holds('a sound field is never corrected, and an impossible one always is', function* () {
  for (const history of tuples(EPOCHS, 5).filter(rises)) {
    const hints = recorded(history)
    for (const fields of [history, ...history.map((_, offset) => history.with(offset, 70_000))]) {
      const runs = correctRuns(runsOf(fields), hints, 10_003)
      if (runs.some(({ epoch, startOffset }) => epoch !== history[startOffset])) yield `${fields}`
    }
  }
})

t.test('a single batch whose epoch falls is sound only if its leader has recorded that', async (t) => {
  const last = (hints: number[]) => correctRuns(runsOf([7, 7, 2]), recorded(hints), 2).at(-1)
  t.has(last([7, 7, 2]), { epoch: 2, isGuess: false })
  t.has(last([7, 7, 7]), { epoch: 7, isGuess: true })
})
