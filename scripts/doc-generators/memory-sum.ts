// The sum of the memory table in docs/reference/limits.md, so that a new row cannot be left out of it.

import { readFileSync } from 'node:fs'
import type { Sections } from './markdown.ts'

export function memorySections(): Sections {
  const page = readFileSync(new URL('../../docs/reference/limits.md', import.meta.url), 'utf8')
  const rows = /\| MiB \|\n[-|]+\n(.*?)\n\n/s.exec(page)?.[1]?.split('\n')
  if (rows === undefined) throw new Error('limits.md has no table whose last column is MiB')
  let sum = 0
  for (const row of rows) {
    const size = /\| (\d+) \|$/.exec(row)?.[1]
    if (size === undefined) throw new Error(`a row of limits.md does not end with its size in MiB: ${row}`)
    sum += Number(size)
  }
  return { memory: `These limits add up to **${sum.toLocaleString('en-US')} MiB**.` }
}
