// Input that lines would destroy is refused, and text of any kind is not.

import { Readable } from 'node:stream'
import t from 'tap'
import { type LineOptions, readLines } from '../../cli/input/lines.ts'

async function read(latin1: string, options: LineOptions = {}): Promise<string[]> {
  const batches = await Array.fromAsync(readLines(Readable.from([Buffer.from(latin1, 'latin1')]), options))
  return batches.flat().map(({ bytes }) => bytes.toString('latin1'))
}

t.test('binary data and documents of several lines are refused with advice, unless the input is raw', async (t) => {
  const inputs = [
    '\0\0\0\0\r\x08rose\x02',
    '\n\x05tulip\x10\r\n\x03red',
    '\x1f\x8b\x08\0',
    'U\0T\0F\0-\x001\x006\0',
    'ends with Ctrl-Z\n\x1a',
    'text\nmore\n\x89PNG\r\n\x1a\n',
    '{\n  "order": 7\n}\n',
    '\xef\xbb\xbf\r\n[\r\n  1\r\n]',
    '// exported\n{\n}',
    '[{\n"a": 1}]',
    '{"order": 7,\n "items": []}',
    '{ "items": [\n1]}',
    '<?xml version="1.0"?>\n<a/>',
    '<order id="7">\n</order>',
    '-----BEGIN CERTIFICATE-----\nAAAA\n',
  ]
  for (const input of inputs) {
    await t.rejects(read(input), { name: 'CommandFailure', message: /--whole/ }, JSON.stringify(input))
    t.equal((await read(input, { isRaw: true })).join('\n'), input.replace(/\n$/, ''))
  }
})

t.test('lines of text pass, whatever they look like', async (t) => {
  const lines = [
    '{"a":{}}',
    '{}',
    '[]',
    '[INFO] a, {',
    '<a>b</a>',
    '<a/>',
    '<b>',
    '<34>Oct 11',
    '8=FIX\x019=5',
    '\x1b[1ma\tb',
    '\x1b[1ma\x1b[m\x0f 9%\b\b10%',
    '\x1b[31m\xe9chec\x1b[0m',
    '\fR\xe9sum\xe9',
  ]
  for (const line of lines) t.strictSame(await read(`\n${line}\n{\n`), [line, '{'])
  t.strictSame(await read('k\0v\n', { keySeparator: Buffer.of(0) }), ['k\0v'])
  t.strictSame(await read('{\n}\n', { isAnyText: true }), ['{', '}'])
})

t.test('text that is not UTF-8 keeps its bytes, with one warning', async (t) => {
  const warnings: string[] = []
  t.strictSame(await read('a\n\xe9t\xe9\n\xe0', { onWarning: (text) => warnings.push(text) }), [
    'a',
    '\xe9t\xe9',
    '\xe0',
  ])
  t.match(warnings.join('\n'), /^line 2 is not UTF-8.*$/)
  await t.rejects(read('a\n\xe9t\xe9\n', { needsUtf8: true }), { message: /^line 2 is not valid UTF-8/ })
})

t.test('a stray control character in a long text is kept, with one warning', async (t) => {
  const warnings: string[] = []
  const text = 'text\n'.repeat(100)
  const lines = await read(`${text}a\bb\nc\0\n`, { onWarning: (one) => warnings.push(one) })
  t.strictSame(
    [lines.slice(100), warnings],
    [['a\bb', 'c\0'], ['line 101 has the control character 0x08, which is kept']],
  )
  await t.rejects(read(`${text}\0\xff\n`), { message: /^line 101 is not text/ })
})

t.test('where JSON is checked, a line that was meant as JSON is refused with its number', async (t) => {
  const broken = ['{"a": NaN}', '{"a": 1,}', '{"a": 1},', "{'a': 1}", '{a: 1}', '{"a": 1', '{"a":1}{"a":2}', '[1, 2,]']
  for (const line of [...broken, '[{"a": None}]', '{\\"a\\": 1}', '{\xe2\x80\x9ca\xe2\x80\x9d: 1}']) {
    await t.rejects(read(`text\n\n${line}\n`, { checksJson: true }), /^line 3 is not valid JSON .*--text/, line)
    t.strictSame(await read(`text\n${line}\n`), ['text', line])
  }
})

t.test('where JSON is checked, other text gets one warning, and only among objects', async (t) => {
  const warnings: string[] = []
  const options = { checksJson: true, onWarning: (text: string) => warnings.push(text) }
  await read('[INFO] started\n{name} is missing\n7\n"quoted"\n[12:00:00,123] done\n', options)
  t.strictSame(warnings, [])
  await read('1, "b": 2}\n{"a": 1}\nend\n', options)
  t.match(warnings, [/^line 1 is not JSON/])
})
