// Splits a child's output into lines. node:readline would hold a line of any length in memory.

import type { Readable } from 'node:stream'

/** The rest of a longer line is dropped. */
export const MAX_LINE_LENGTH = 16 * 1024

export function readLines(stream: Readable, onLine: (line: string) => void): void {
  let begun = ''
  stream.setEncoding('utf8')
  stream.on('data', (text: string) => {
    const [first, ...others] = text.split('\n')
    if (begun.length < MAX_LINE_LENGTH) begun = (begun + first).slice(0, MAX_LINE_LENGTH)
    for (const next of others) {
      onLine(begun)
      begun = next.slice(0, MAX_LINE_LENGTH)
    }
  })
  stream.on('end', () => {
    if (begun !== '') onLine(begun)
  })
}
