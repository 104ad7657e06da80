// Lays a schema out for people, and finds the lines in which two schemas differ.

import { tryJson } from '../../protocol/json.ts'
import type { SchemaDraft } from './subjects.ts'

const JSON_TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|[^\s"[\]{},:]+|\S/g
/** Deeper JSON stays as it is, because its indentation would grow with the square of its size. */
const MAX_DEPTH = 128
const MAX_INLINE_LENGTH = 100
/** Of the table that compares the differing parts of two texts. Beyond it, one part counts as replaced by the other. */
const MAX_TABLE_SIZE = 2 ** 22
const CONTEXT_LINES = 3

/** Changes only white space. In JSON, a short value without an object inside, such as most fields, takes one line. */
export function layOut({ schemaType, schema }: Pick<SchemaDraft, 'schemaType' | 'schema'>): string {
  if (schemaType === 'PROTOBUF' || tryJson(schema) === undefined) return schema.replaceAll('\r\n', '\n').trimEnd()
  const open = [{ items: [''], hasObject: false }]
  for (const [token] of schema.matchAll(JSON_TOKEN)) {
    let text = token === ':' ? ': ' : token
    if (token === '{' || token === '[') {
      if (open.push({ items: [''], hasObject: false }) > MAX_DEPTH) return schema
      continue
    }
    if (token === '}' || token === ']') {
      const { items, hasObject } = open.pop()!
      const start = token === '}' ? '{' : '['
      const indent = `\n${'  '.repeat(open.length - 1)}`
      text = start + items.join(', ') + token
      if (items[0] !== '' && (hasObject || open.length === 1 || text.length > MAX_INLINE_LENGTH)) {
        text = `${start}${items.map((item) => `${indent}  ${item}`).join(',')}${indent}${token}`
      }
      open.at(-1)!.hasObject ||= hasObject || (token === '}' && items[0] !== '')
    }
    const { items } = open.at(-1)!
    if (token === ',') items.push('')
    else items[items.length - 1] += text
  }
  return open[0]!.items[0]!
}

export interface DiffLine {
  readonly change: 'kept' | 'removed' | 'added'
  readonly text: string
}

/** Changed lines with a few kept ones around them. The lines are counted from 1. */
export interface Hunk {
  readonly fromLine: number
  readonly toLine: number
  readonly lines: readonly DiffLine[]
}

/** Empty if the schemas are the same. Their references are compared too, as lines after the text. */
export function difference(from: SchemaDraft, to: SchemaDraft): Hunk[] {
  const linesOf = (one: SchemaDraft) => [
    ...layOut(one).split('\n'),
    ...one.references.map(({ name, subject, version }) => `// Reference ${name}: ${subject}, version ${version}`),
  ]
  const lines = compare(linesOf(from), linesOf(to))
  const hunks: (Hunk & { lines: DiffLine[] })[] = []
  let [fromLine, toLine, lastShown] = [1, 1, -2]
  for (const [index, line] of lines.entries()) {
    const near = lines.slice(Math.max(0, index - CONTEXT_LINES), index + CONTEXT_LINES + 1)
    if (near.some(({ change }) => change !== 'kept')) {
      if (lastShown !== index - 1) hunks.push({ fromLine, toLine, lines: [] })
      hunks.at(-1)!.lines.push(line)
      lastShown = index
    }
    if (line.change !== 'added') fromLine++
    if (line.change !== 'removed') toLine++
  }
  return hunks
}

/** By a longest common subsequence. A line is kept even if it gains or loses the comma at its end. */
function compare(from: readonly string[], to: readonly string[]): DiffLine[] {
  const numbers = new Map<string, number>()
  const numberOf = (line: string) => {
    const text = line.replace(/,$/, '')
    return numbers.get(text) ?? numbers.set(text, numbers.size).get(text)!
  }
  const [a, b] = [from.map(numberOf), to.map(numberOf)]
  let [start, endA, endB] = [0, a.length, b.length]
  while (start < endA && start < endB && a[start] === b[start]) start++
  while (endA > start && endB > start && a[endA - 1] === b[endB - 1]) [endA, endB] = [endA - 1, endB - 1]
  const common = commonCounts(a.slice(start, endA), b.slice(start, endB))
  const lines: DiffLine[] = to.slice(0, start).map((text) => ({ change: 'kept', text }))
  for (let [i, j] = [start, start]; i < endA || j < endB;) {
    if (i < endA && j < endB && a[i] === b[j]) {
      lines.push({ change: 'kept', text: to[j++]! })
      i++
    } else if (j === endB || (i < endA && common(i - start + 1, j - start) >= common(i - start, j - start + 1))) {
      lines.push({ change: 'removed', text: from[i++]! })
    } else lines.push({ change: 'added', text: to[j++]! })
  }
  return lines.concat(to.slice(endB).map((text) => ({ change: 'kept', text })))
}

/** The result tells how many items `a` from `i` on and `b` from `j` on have in common, in the same order. */
function commonCounts(a: readonly number[], b: readonly number[]): (i: number, j: number) => number {
  const width = b.length + 1
  if ((a.length + 1) * width > MAX_TABLE_SIZE) return () => 0
  const table = new Uint16Array((a.length + 1) * width)
  const at = (i: number, j: number) => table[i * width + j]!
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      table[i * width + j] = a[i] === b[j] ? at(i + 1, j + 1) + 1 : Math.max(at(i + 1, j), at(i, j + 1))
    }
  }
  return at
}
