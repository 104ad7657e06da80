// What an expression of RE2 takes in memory: `x{1000}` is written out, a thousand instructions of some 100 bytes each,
// and a text of 4 KB can hold 600 of the kind.

/** The limit for one expression; it takes about 20 MB. */
export const MAX_PROGRAM_SIZE = 200_000

const REPEAT = /\{(\d+)(?:,(\d*))?\}/y
/** What is one instruction, or few: an escaped character, a named class, a class. */
const ATOM = /\\[pP]\{[^}]*\}|\\.|\[\^?\]?(?:\\.|[^\]\\])*\]/sy

/** Instructions, roughly: those of a repetition as often as it asks for them. */
export function programSize(regex: string): number {
  /** The sizes of the open groups. */
  const outer: number[] = []
  let size = 0
  /** The size of the last item, which a following repetition would multiply. */
  let last = 0
  for (let index = 0; index < regex.length; index++) {
    const character = regex[index]!
    REPEAT.lastIndex = index
    const [repeat, least, most] = (character === '{' && REPEAT.exec(regex)) || []
    if (repeat !== undefined) {
      const times = Math.max(1, Number(least), Number(most ?? 0))
      size += last * (times - 1)
      last *= times
      index += repeat.length - 1
    } else if (character === '(') {
      outer.push(size)
      size = 0
    } else if (character === ')') {
      last = size + 1
      size = (outer.pop() ?? 0) + last
    } else {
      ATOM.lastIndex = index
      index += (ATOM.exec(regex)?.[0].length ?? 1) - 1
      last = 1
      size++
    }
  }
  return outer.reduce((sum, one) => sum + one, size)
}
