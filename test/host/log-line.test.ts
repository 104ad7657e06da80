import t from 'tap'
import { jsonLogLine, logLine } from '../../host/logging/log-line.ts'

const timeMs = Date.UTC(2026, 10, 23, 4, 30, 0, 123)
const fields = { topic: 'a b', partitions: 3, size: 2n ** 60n, list: [1, 2n], nothing: undefined, level: 'high' }

t.test('a readable line', async (t) => {
  const line = logLine(timeMs, 'warn', 'topic\n deleted', fields)
  const start = '2026-11-23T04:30:00.123Z WARN  topic deleted topic="a b" partitions=3 size=1152921504606846976'
  t.equal(line, `${start} list="[1,\\"2\\"]" level=high`)
})

t.test('a line of JSON, whatever the fields are', async (t) => {
  const line = jsonLogLine(timeMs, 'warn', 'topic\n deleted', { ...fields, error: new Error('x'), rate: Number.NaN })
  t.notMatch(line, '\n')
  t.match(JSON.parse(line), {
    time: '2026-11-23T04:30:00.123Z',
    level: 'warn',
    message: 'topic\n deleted',
    topic: 'a b',
    partitions: 3,
    size: '1152921504606846976',
    list: '[1,"2"]',
    level_: 'high',
    error: /^Error: x\n/,
    rate: 'NaN',
  })
  t.ok(jsonLogLine(timeMs, 'info', 'long', { text: 'x'.repeat(10_000) }).length < 2200)
})

t.test("users' text is escaped wherever it stands, and can be read back", async (t) => {
  const codePoints = [0x00, 0x1b, 0x7f, 0x85, 0x9b, 0x200b, 0x2028, 0x2029, 0x202e, 0x2066, 0xd800, 0xfeff, 0xe0041]
  for (const codePoint of codePoints) {
    const text = `a${String.fromCodePoint(codePoint)}b`
    const hostile = { [text]: 1, list: [text], error: new Error(text), group: text }
    const line = logLine(timeMs, 'warn', text, hostile)
    const json = jsonLogLine(timeMs, 'warn', text, hostile)
    t.match(line + json, /^[ -~]+$/, `U+${codePoint.toString(16)}`)
    t.equal(JSON.parse(line.split(' group=')[1]!), text)
    t.strictSame([JSON.parse(json).message, JSON.parse(json).group], [text, text])
  }
})

t.test('letters of any script stay as they are; text that looks like an escape is quoted', async (t) => {
  const line = logLine(timeMs, 'warn', 'x', { group: 'Jesenská-注文-🙂', other: 'a\\u202e' })
  t.equal(line.slice(line.indexOf('group=')), 'group=Jesenská-注文-🙂 other="a\\\\u202e"')
})
