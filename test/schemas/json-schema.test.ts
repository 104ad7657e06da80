import t from 'tap'
import { parser, refusal, textOf } from './support.ts'

const schemaOf = parser('JSON')
const [string, integer, number, nothing] = ['string', 'integer', 'number', 'null'].map((type) => ({ type }))
const open = (properties, more = {}) => ({ type: 'object', properties, ...more })
const closed = (properties, more = {}) => open(properties, { additionalProperties: false, ...more })
const recent = { $schema: 'https://json-schema.org/draft/2020-12/schema' }
const tree = (value) => closed({ children: { type: 'array', items: { $ref: '#' } }, value })

t.test('the canonical text drops only spaces, and normalize sorts', async (t) => {
  const schema = await schemaOf('{ "type": "object", "properties": {"b": {"maximum": 1.50}, "1": true} }')
  t.equal(schema.text, '{"type":"object","properties":{"b":{"maximum":1.50},"1":true}}')
  t.equal(schema.normalized(), '{"properties":{"1":true,"b":{"maximum":1.50}},"type":"object"}')
})

t.test('an invalid schema is refused with its place, unless it is stored', async (t) => {
  t.match(await refusal(() => schemaOf('"string"')), 'expected an object or a boolean')
  for (const [schema, expected] of [
    [open({ a: { type: 'text' } }), '$.properties.a.type: expected names of types, found "text"'],
    [open({ a: 'string' }), '$.properties.a: expected a schema'],
    [{ minLength: 1.5 }, '$.minLength: expected a count'],
    [{ $ref: '#/$defs/a', $defs: { a: { type: 'text' } } }, '$.$defs.a.type: expected names of types'],
    [{ $ref: '#/definitions/gone' }, 'is neither in the schema nor in its references'],
    [{ $ref: 'https://example.invalid/a.json' }, 'is neither in the schema nor in its references'],
  ]) {
    t.match(await refusal(() => schemaOf(schema)), expected)
    const stored = await schemaOf(schema, { stored: true })
    t.same(stored.problemsReading(stored), [])
  }
})

t.test('a $ref finds references by name or $id, and anchors', async (t) => {
  const references = {
    'a.json': {
      $id: 'https://example.invalid/x/a',
      definitions: { 'b/c': { $ref: '#end' }, d: { $id: '#end', ...string } },
    },
  }
  for (const $ref of ['a.json#/definitions/b~1c', 'https://example.invalid/x/a#/definitions/d', 'a.json#end']) {
    const schema = await schemaOf({ $id: 'https://example.invalid/main', $ref }, { references })
    t.equal(await refusal(() => schema.encode('1')), 'invalid-data: $: expected string, found 1.')
  }
})

t.test('a record keeps its numbers and members', async (t) => {
  const schema = await schemaOf({})
  const json = '{"b":12345678901234567890,"1":1.0,"__proto__":{}}'
  t.equal(schema.decode(schema.encode(` ${json} `)), json)
  t.match(await refusal(() => schema.decode(Buffer.from('{"a":'))), 'invalid-data: $.a: not JSON')
})

t.test('encoding validates', async (t) => {
  for (const [rules, good, bad, expected] of [
    [
      tree(integer),
      { children: [{ value: 1 }] },
      { children: [{ value: 1.5 }] },
      '$.children[0].value: expected integer',
    ],
    [closed({}), {}, { toString: 1 }, '$.toString: the schema allows no value here'],
    [{ required: ['constructor'] }, { constructor: 1 }, {}, '$.constructor: the required property is missing'],
    [{ enum: [{ a: 1, b: 2 }] }, '{"b":2.0,"a":1}', {}, 'expected one of {"a":1,"b":2}'],
    [{ minimum: 1, exclusiveMinimum: true }, 2, 1, 'expected more than 1'],
    [{ multipleOf: 0.1 }, 0.3, 0.35, 'a multiple of 0.1'],
    [{ maxLength: 1 }, '"😀"', '"ab"', 'at most 1 characters, found 2'],
    ...[
      ['^(?!\\s*$).+', 'tulip', ' \u00a0'],
      ['^(.)\\1$', '😀😀', 'ab'],
      ['^a{1,2000}$', 'a'.repeat(2000), 'a'.repeat(2001)],
      ['(?i)^(?=a)\\p{L}\\-$', 'A-', 'B-'],
      ['\\A[[:alpha:]]\\z', 'a', '1'],
      ['^(?!-)[\\w-.]+$', 'a-.', '-a'],
    ].map(([pattern, good, bad]) => [{ pattern }, `"${good}"`, `"${bad}"`, 'expected a match of']),
    ['{"maximum":9223372036854775807}', '9223372036854775807', '9223372036854775808', 'at most 9223372036854775807'],
    ['{"exclusiveMaximum":0}', '-1e-400', '-0.0', 'less than 0'],
    ['{"const":9007199254740993}', '9007199254740993.0', '9007199254740992.0', 'one of 9007199254740993'],
    [{ multipleOf: 2 }, '1e400', '9007199254740993', 'a multiple of 2'],
    [integer, '1.5e400', '1.00000000000000000001', 'expected integer'],
    [{ patternProperties: { '^x': string }, additionalProperties: false }, { xa: '' }, { xa: 1 }, '$.xa: '],
    [{ items: [string], additionalItems: integer }, ['', 1], ['', ''], '$[1]: '],
    [{ uniqueItems: true }, [1, '1'], [1, 1], '$[1]: the item appears twice'],
    [{ contains: string }, [1, ''], [1], 'at least 1 items of "contains"'],
    [{ dependencies: { a: ['b'] } }, { b: 1 }, { a: 1 }, '$.b: the required'],
    [{ oneOf: [nothing, open({ a: string })] }, null, { a: 1 }, '$.a: expected string'],
    [{ oneOf: [integer, number] }, 1.5, 1, 'fits 2 schemas'],
    [{ if: string, else: { not: integer } }, 1.5, 1, '"not"'],
    [{ ...recent, allOf: [open({ a: true })], unevaluatedProperties: false }, { a: 1 }, { b: 1 }, '$.b: '],
    [{ ...recent, $ref: '#/$defs/a', $defs: { a: integer }, minimum: 1 }, 1, 0, 'at least 1'],
  ]) {
    const schema = await schemaOf(rules)
    t.equal(schema.decode(schema.encode(textOf(good))), textOf(good))
    t.match(await refusal(() => schema.encode(textOf(bad))), expected)
  }
})

t.test('a schema cannot make validation run for ever', async (t) => {
  const doubling = Array.from({ length: 60 }, (_, n) => ({ allOf: Array(2).fill({ $ref: `#/all/${n + 1}` }) }))
  for (const [rules, expected] of [
    [{ $ref: '#' }, /^limit: .* levels/],
    [{ $ref: '#/all/0', all: [...doubling, {}] }, /^limit: .* steps/],
    [{ pattern: '^(?=(a+)+b)' }, /^limit: .* patterns takes more than/],
    [{ pattern: '(?=a)\\Z' }, /^limit: .* cannot be run/],
  ]) {
    const schema = await schemaOf(rules)
    t.match(await refusal(() => schema.encode(`"${'a'.repeat(100)}"`)), expected)
  }
})

t.test('a reader is compatible if it accepts all that the writer does', async (t) => {
  const extended = (properties) => ({ ...recent, allOf: [open(properties)], unevaluatedProperties: false })
  for (const [reader, writer, expected] of [
    [number, integer],
    ['{"maximum":9223372036854775807}', '{"maximum":9223372036854775808}', 'at most 9223372036854775807'],
    [integer, number, "$: the reader does not accept the writer's number"],
    [{}, string],
    [
      { ...string, maxLength: 5, minimum: 1 },
      { ...string, maxLength: 4 },
    ],
    [{ maxLength: 3 }, { maxLength: 4 }, 'needs maxLength 3'],
    [{ minimum: 0 }, { exclusiveMinimum: 0 }],
    [{ exclusiveMinimum: 0 }, { minimum: 0 }, 'needs more than 0'],
    [{ multipleOf: 2 }, { multipleOf: 4 }],
    [{ pattern: 'a' }, { pattern: 'b' }, 'a match of "a"'],
    [{ enum: ['a', 'b'] }, { const: 'a' }],
    [{ enum: ['a'] }, { enum: ['a', 'b'] }, 'the writer\'s value "b"'],
    [closed({ a: string }), closed({})],
    [open({ a: string }), open({}), /^\$\.a: .*PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL/],
    [open({ a: {} }), open({})],
    [open({}), open({ a: string })],
    [closed({}), closed({ a: string }), /^\$\.a: .*PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL/],
    [open({}, { additionalProperties: string }), closed({ a: string })],
    [closed({}), open({}), 'ADDITIONAL_PROPERTIES_NARROWED'],
    [closed({}, { patternProperties: { '^a': string } }), closed({ ab: string })],
    [closed({ a: string }, { required: ['a'] }), closed({ a: string }), '$.a: the reader requires'],
    [closed({ a: { default: 1 } }, { required: ['a'] }), closed({})],
    [{ dependencies: { a: ['b'] } }, { dependencies: { a: ['b', 'c'] } }],
    [extended({ a: string, b: string }), extended({ a: string })],
    [extended({}), extended({ a: string }), '$.a: '],
    Array(2).fill({ ...recent, allOf: [{ additionalProperties: string }], unevaluatedProperties: false }),
    Array(2).fill({ allOf: [{ patternProperties: { a: string } }, { patternProperties: { a: {} } }] }),
    [{ items: number }, { items: [integer], additionalItems: false }],
    [{ items: [string] }, { items: integer }, '$[0]: '],
    [{ oneOf: [nothing, string] }, { type: ['string', 'null'] }],
    [{ type: ['string', 'null'] }, { oneOf: [nothing, string] }],
    [string, { anyOf: [nothing, string] }, "the writer's null"],
    [{ oneOf: [nothing, open({ a: integer })] }, { oneOf: [nothing, open({ a: string })] }, '$.a: '],
    [{ contains: number }, { contains: integer, minContains: 2 }],
    [{ contains: number, maxContains: 1 }, { contains: integer, maxContains: 1 }, 'at most 1 items'],
    [
      { contains: string, minContains: 2 },
      { allOf: [{ contains: string }, { contains: integer, minContains: 2 }] },
      'at least 2 items',
    ],
    Array(2).fill({ contains: string, maxContains: 1 }),
    [{ not: integer }, { not: number }],
    [{ not: open({}) }, { not: open({ a: { default: 1 } }, { required: ['a'] }) }, 'outside "not"'],
    [
      { if: string, else: number },
      { if: string, else: integer },
    ],
    [{ if: string, else: integer }, { if: string, else: number }, '"then" or "else"'],
    [tree(number), tree(integer)],
    [tree(integer), tree(number), '$.value: '],
  ]) {
    const problems = (await schemaOf(reader)).problemsReading(await schemaOf(writer))
    t.match(problems, expected === undefined ? { length: 0 } : { length: 1, 0: expected }, textOf([reader, writer]))
  }
})
