// The layout of schemas for people, and the difference between two of them.

import t from 'tap'
import { difference, layOut } from '../../client/registry/schema-text.ts'

const avro = (schema: string, references = []) => ({ schemaType: 'AVRO', schema, references })
const text = (lines) => ({ schemaType: 'PROTOBUF', schema: lines.join('\n'), references: [] })
const MARKS = { kept: ' ', removed: '-', added: '+' }
const marked = (hunks) => hunks.map(({ lines }) => lines.map((line) => MARKS[line.change] + line.text))

t.test('a field takes one line, and only white space changes', async (t) => {
  const schema = '{"fields":[{"name":"a,{","default":12345678901234567890,"type":["null",{}]},{"type":{"b":[]}}]}'
  t.strictSame(layOut(avro(schema)).split('\n'), [
    '{',
    '  "fields": [',
    '    {"name": "a,{", "default": 12345678901234567890, "type": ["null", {}]},',
    '    {',
    '      "type": {"b": []}',
    '    }',
    '  ]',
    '}',
  ])
  for (const same of ['"string"', '{}', '{"a": ]', `${'['.repeat(500)}${']'.repeat(500)}`]) {
    t.equal(layOut(avro(same)), same)
  }
})

t.test('an added field is one added line, and a changed reference is a difference', async (t) => {
  const [one, two] = [avro('[{"name":"a"}]'), avro('[{"name":"a"},{"name":"b"}]')]
  t.strictSame(marked(difference(one, two)), [[' [', '   {"name": "a"},', '+  {"name": "b"}', ' ]']])
  t.strictSame(difference(one, avro('[ { "name" : "a" } ]')), [])
  const referring = (version) => avro('"Money"', [{ name: 'Money', subject: 'money', version }])
  t.strictSame(marked(difference(referring(1), referring(2))), [
    [' "Money"', '-// Reference Money: money, version 1', '+// Reference Money: money, version 2'],
  ])
})

t.test('distant changes make hunks of their own, with the numbers of their lines', async (t) => {
  const hunks = difference(text([...'abcdefghijklmn']), text([...'bcdefghijkXmn']))
  t.strictSame(marked(hunks).map(String), ['-a, b, c, d', ' i, j, k,-l,+X, m, n'])
  t.strictSame([hunks[1].fromLine, hunks[1].toLine], [9, 8])
})

t.test('the hunks lead from one text to the other, also beyond the limit of the comparison', async (t) => {
  for (const count of [40, 3000]) {
    const [from, to] = [7, 11].map((step) =>
      Array.from({ length: count }, (_, index) => `${((index * step) % 13) % 5}`),
    )
    const result = [...from]
    for (const { fromLine, lines } of difference(text(from), text(to)).toReversed()) {
      const without = (left) => lines.filter(({ change }) => change !== left).map((line) => line.text)
      t.strictSame(result.splice(fromLine - 1, without('added').length, ...without('removed')), without('added'))
    }
    t.strictSame(result, to)
  }
})
