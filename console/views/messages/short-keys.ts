// Shortens the keys of a table so that they can still be told apart. Long keys often share their beginning, such as a
// tenant or the members of a JSON object.

const HEAD_LENGTH = 8
const TAIL_LENGTH = 21
/** What is shown before the character that sets a key apart. */
const LEAD_LENGTH = 8

function commonLength(one: string, other = ''): number {
  let length = 0
  while (length < one.length && one[length] === other[length]) length++
  return length
}

/** Maps each key to its short form, which shows the first character that sets the key apart from all others. */
export function shortKeys(keys: readonly string[]): Map<string, string> {
  const sorted = [...new Set(keys)].sort()
  return new Map(
    sorted.map((key, index) => {
      if (key.length <= HEAD_LENGTH + 1 + TAIL_LENGTH) return [key, key]
      const distinct = Math.max(commonLength(key, sorted[index - 1]), commonLength(key, sorted[index + 1]))
      const tailStart = key.length - TAIL_LENGTH
      const start = distinct < HEAD_LENGTH ? tailStart : Math.min(tailStart, distinct - LEAD_LENGTH)
      const rest = start === tailStart ? key.slice(start) : `${key.slice(start, start + TAIL_LENGTH - 1)}…`
      const short =
        start <= HEAD_LENGTH ? `${key.slice(0, HEAD_LENGTH + TAIL_LENGTH)}…` : `${key.slice(0, HEAD_LENGTH)}…${rest}`
      return [key, short.toWellFormed()]
    }),
  )
}
