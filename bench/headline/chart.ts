// The README's chart: a pair of bars for each case, with a line over the range of its rounds.

import { stableDigits } from '../compare/digits.ts'
import { kinds } from '../load/broker.ts'
import { median } from '../statistics.ts'
import { escaped, picture } from '../svg.ts'
import type { Panel } from './panels.ts'

const WIDTH = 720
const MARGIN = 16
const VALUES_END = 232
const BARS_START = 240
const BAR_HEIGHT = 14
const ROW_HEIGHT = 38
const HEADING_HEIGHT = 34

/** The chart has its own background, because a page's theme can differ from the colour scheme that an image sees. */
const STYLE = `<style>
text { fill: #1f2328; font-size: 13px } path { stroke: #1f2328 } .note { fill: #59636e }
.page { fill: #fff } .kafka { fill: #bcc4cc } .milena { fill: #4493f8 }
@media (prefers-color-scheme: dark) {
  text { fill: #f0f6fc } path { stroke: #f0f6fc } .note { fill: #9198a1 }
  .page { fill: #0d1117 } .kafka { fill: #59636e }
}
</style>`

const text = (x: number, y: number, content: string, attributes = '') =>
  `<text x="${x}" y="${y}"${attributes && ` ${attributes}`}>${escaped(content)}</text>`
const bar = (kind: string, x: number, y: number, width: number) =>
  `<rect class="${kind}" x="${x}" y="${y}" width="${width}" height="${BAR_HEIGHT}"/>`
const range = (from: number, to: number, y: number) => `<path d="M${from} ${y - 3}v6m0 -3H${to}m0 -3v6" fill="none"/>`

export function headlineChart(panels: readonly Panel[]): string {
  const body = [
    '<title>Producers on Kafka and on Milena</title>',
    STYLE,
    '<rect class="page" width="100%" height="100%" rx="6"/>',
    bar('kafka', MARGIN, 14, BAR_HEIGHT),
    text(MARGIN + 20, 26, 'Kafka, without fsync'),
    bar('milena', BARS_START, 14, BAR_HEIGHT),
    text(BARS_START + 20, 26, 'Milena, with fsync'),
    range(450, 474, 21),
    text(482, 26, 'Range of the rounds'),
  ]
  let top = 36
  for (const panel of panels) {
    body.push(...drawPanel(panel, top))
    top += HEADING_HEIGHT + panel.rows.length * ROW_HEIGHT
  }
  return picture(WIDTH, top + MARGIN / 2, body)
}

function drawPanel({ title, unit, better, rows }: Panel, top: number): string[] {
  const largest = Math.max(...rows.flatMap(({ kafka, milena }) => [...kafka, ...milena]))
  const xOf = (value: number) => BARS_START + Math.round((value / largest) * (WIDTH - MARGIN - BARS_START))
  const shapes = [
    text(MARGIN, top + 24, `${title}, ${unit}`, 'font-weight="bold"'),
    text(BARS_START, top + 24, `${better} is better`, 'class="note"'),
  ]
  rows.forEach((row, index) => {
    let y = top + HEADING_HEIGHT + index * ROW_HEIGHT
    shapes.push(text(MARGIN, y + 19, row.label))
    for (const kind of kinds) {
      const values = row[kind]
      shapes.push(
        text(VALUES_END, y + 12, stableDigits(values), 'text-anchor="end"'),
        bar(kind, BARS_START, y, xOf(median(values)) - BARS_START),
        range(xOf(Math.min(...values)), xOf(Math.max(...values)), y + BAR_HEIGHT / 2),
      )
      y += BAR_HEIGHT + 1
    }
  })
  return shapes
}
