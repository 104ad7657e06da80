import { once } from 'node:events'
import { Readable } from 'node:stream'
import t from 'tap'
import { MAX_LINE_LENGTH, readLines } from '../../host/real/bounded-lines.ts'

t.test('lines are joined across chunks, and a long one is cut', async (t) => {
  const long = Array.from({ length: 100 }, () => 'x'.repeat(1000))
  const chunks = ['fir', 'st\n\nsec', 'ond\n', ...long, '\nlast'].map((text) => Buffer.from(text))
  const stream = Readable.from(chunks, { objectMode: false })
  const lines: string[] = []
  readLines(stream, (line) => lines.push(line))
  await once(stream, 'close')
  t.strictSame(lines, ['first', '', 'second', 'x'.repeat(MAX_LINE_LENGTH), 'last'])
})
