// The name that a misspelt one was most likely meant to be.

/** Edits (insertion, deletion, substitution, swap of neighbours) that turn one text into the other. */
function distance(left: string, right: string): number {
  let beforeLast: number[] = []
  let last = Array.from({ length: right.length + 1 }, (_, index) => index)
  for (let row = 1; row <= left.length; row++) {
    const current = [row]
    for (let column = 1; column <= right.length; column++) {
      const same = left[row - 1] === right[column - 1]
      let least = Math.min(last[column]! + 1, current[column - 1]! + 1, last[column - 1]! + (same ? 0 : 1))
      const swapped =
        row > 1 && column > 1 && left[row - 1] === right[column - 2] && left[row - 2] === right[column - 1]
      if (swapped) least = Math.min(least, beforeLast[column - 2]! + 1)
      current.push(least)
    }
    beforeLast = last
    last = current
  }
  return last[right.length]!
}

/** undefined: no name is near. The result may mean something else, so only `correctedName` is fit for advice. */
export function nearestName(name: string, names: Iterable<string>): string | undefined {
  // A fifth of the letters, two at least and three at most, is where typing ends and guessing begins: what Kafka had
  // once and has no more is no misspelling of what it has.
  let least = Math.min(3, Math.max(2, Math.floor(name.length / 5))) + 1
  let nearest: string | undefined
  for (const candidate of names) {
    if (Math.abs(candidate.length - name.length) >= least) continue
    const edits = distance(name, candidate)
    if (edits < least) {
      least = edits
      nearest = candidate
    }
  }
  return nearest
}

/** A shorter word is one edit away from words with other meanings: `ms` from `mb`, and `ssl` from `sasl`. */
const MIN_LETTERS_FOR_ONE_EDIT = 4
const MIN_LETTERS_FOR_TWO_EDITS = 8

const wordsOf = (name: string): string[] => name.toLowerCase().match(/[a-z0-9]+/g) ?? []

/**
 * The name that may be suggested in place of `written`. It has the same words apart from typos, because another word
 * can change the unit or reverse the meaning: `days` and `ms`, `min` and `max`, `undelete` and `delete`.
 */
export function correctedName(written: string, names: readonly string[]): string | undefined {
  const words = wordsOf(written)
  const hasSameWords = (name: string): boolean => {
    const meant = wordsOf(name)
    if (meant.join('') === words.join('')) return true
    return meant.length === words.length && meant.every((word, index) => isSameWord(words[index]!, word))
  }
  return nearestName(written, names.filter(hasSameWords))
}

function isSameWord(written: string, meant: string): boolean {
  if (written === meant) return true
  const [shorter, longer] = written.length < meant.length ? [written, meant] : [meant, written]
  // A prefix makes another word, as in `kbytes` and `nack`.
  if (longer.endsWith(shorter) || longer.length > shorter.length + 2) return false
  if (shorter.length > 2 && longer === `${shorter}s`) return true
  const edits = distance(written, meant)
  const isSwap = edits === 1 && [...written].sort().join() === [...meant].sort().join()
  if (isSwap || shorter.length < MIN_LETTERS_FOR_ONE_EDIT) return isSwap
  return edits === 1 || (edits === 2 && meant.length >= MIN_LETTERS_FOR_TWO_EDITS && written[0] === meant[0])
}
