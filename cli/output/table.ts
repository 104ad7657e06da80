// Tables of plain columns, which people can read and `awk` can split.

import { createRequire } from 'node:module'
import { escapeControls } from './escape.ts'

/** An absent or empty value is shown as `-`, and a list with commas. */
export type Cell = string | number | bigint | boolean | null | undefined | readonly (string | number | bigint)[]

/** A column of numbers is aligned to the right by itself; `right` does that for text such as sizes. */
export type Column<Row> = readonly [header: string, cell: (row: Row) => Cell, alignment?: 'right']

const GAP = '  '
/** A longer cell pushes the rest of its own row to the right instead of widening every row. */
const MAX_PADDED_WIDTH = 100

let wideTextWidth: ((text: string) => number) | undefined

/** In terminal columns. The package takes longer to load than most commands run, so ASCII does without it. */
function widthOf(text: string): number {
  if (/^[ -~]*$/.test(text)) return text.length
  wideTextWidth ??= createRequire(import.meta.url)('string-width').default as (text: string) => number
  return wideTextWidth(text)
}

export function cellText(cell: Cell): string {
  if (typeof cell === 'boolean') return cell ? 'yes' : 'no'
  return escapeControls(String(cell ?? '')) || '-'
}

/** The header line, then one line for each row. */
export function tableLines<Row>(rows: readonly Row[], columns: readonly Column<Row>[]): string[] {
  const padded = columns.map(([header, cellOf, alignment], index) => {
    const cells = rows.map(cellOf)
    const isNumeric = cells.some((cell) => typeof cell === 'number' || typeof cell === 'bigint')
    const texts = [header, ...cells.map(cellText)]
    if (alignment === 'right' || isNumeric) return pad(texts, 'right')
    return index === columns.length - 1 ? texts : pad(texts, 'left')
  })
  return Array.from({ length: rows.length + 1 }, (_, line) => padded.map((texts) => texts[line]).join(GAP))
}

/** One line for each label and its value. */
export function fieldLines(fields: readonly (readonly [label: string, value: Cell])[]): string[] {
  const labels = fields.map(([label]) => `${escapeControls(label)}:`)
  return pad(labels, 'left').map((label, index) => `${label}${GAP}${cellText(fields[index]![1])}`)
}

function pad(texts: readonly string[], alignment: 'left' | 'right'): string[] {
  const widths = texts.map(widthOf)
  const widest = widths.reduce((most, width) => (width > MAX_PADDED_WIDTH ? most : Math.max(most, width)), 0)
  return texts.map((text, index) => {
    const spaces = ' '.repeat(Math.max(0, widest - widths[index]!))
    return alignment === 'left' ? text + spaces : spaces + text
  })
}
