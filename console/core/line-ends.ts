// A text area reports every line end as LF. These functions keep the CRLF and CR of a text that is edited in one.

const LINE_END = /\r\n?|\n/g

export const withLineFeeds = (text: string): string => text.replace(LINE_END, '\n')

/** `edited` is what the text area has made of `old`. A new line ends like the first one. */
export function keepLineEnds(old: string, edited: string): string {
  if (!old.includes('\r')) return edited
  const ends = old.match(LINE_END)!
  const [before, after] = [withLineFeeds(old).split('\n'), edited.split('\n')]
  const changed = after.findIndex((line, at) => line !== before[at])
  const addedCount = after.length - before.length
  // One input changes one stretch of the text, so the line ends behind it are only shifted.
  const endOf = (at: number) => {
    if (changed < 0 || at < changed) return ends[at]
    return at - addedCount < changed ? undefined : ends[at - addedCount]
  }
  return after.map((line, at) => (at === after.length - 1 ? line : line + (endOf(at) ?? ends[0]))).join('')
}
