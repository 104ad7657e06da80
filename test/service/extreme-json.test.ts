// JSON from users: the check that builds nothing, the parser that builds what a schema describes, and long strings.

import t from 'tap'
import { Type } from 'typebox'
import { parseRecord } from '../../client/records/json-lines.ts'
import { parseJson } from '../../client/records/json-parse.ts'
import { isJson } from '../../client/records/json-scan.ts'
import type { JsonSource } from '../../client/records/json-source.ts'
import { beginningOf } from '../../client/records/text-writer.ts'
import { SeededRandom } from '../../host/simulated/random.ts'
import { jsonResponse } from '../../service/http/json-response.ts'
import { jsonString } from '../../service/http/record-text.ts'
import { parseBody } from '../../service/http/validation.ts'

const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 2 ** 31))
const many = (item: string, count = 2000) => `[${new Array(count).fill(item)}]`

function isAccepted(text: string): boolean {
  try {
    JSON.parse(text)
    return true
  } catch {
    return false
  }
}

t.test(`the check accepts what JSON.parse accepts (SEED=${seed})`, async (t) => {
  const random = new SeededRandom(seed)
  const valid = [
    '{"a":[1,-0.5e+3,true,null,{}],"b\\n\\u00e9":{"c":[ ]}}',
    ' [ "x" , [[false]] , 0 ] ',
    '"é"',
    '10',
    '-0',
  ]
  valid.push(`"${'long '.repeat(8)}\\t${'text '.repeat(8)}"`)
  const pieces = [...'{}[]",:\\ \t\n\r01-+.eEu/x\0\u00a0\ufeff', '', '', 'true', '""']
  const differences: string[] = []
  let acceptedCount = 0
  for (let round = 0; round < 20_000; round++) {
    let text = random.pick(valid)
    for (let edits = random.below(3); edits > 0; edits--) {
      const at = random.below(text.length + 1)
      text = text.slice(0, at) + random.pick(pieces) + text.slice(at + random.below(2))
    }
    if (isAccepted(text)) acceptedCount++
    if (isJson(text, 64) !== isAccepted(text)) differences.push(text)
  }
  t.strictSame(differences, [])
  t.ok(acceptedCount > 5000 && acceptedCount < 15_000, `${acceptedCount} texts are valid`)
})

t.test('of many values, those are built that the schema describes', async (t) => {
  const schema = Type.Object({
    list: Type.Array(Type.Object({ n: Type.Integer() }), { maxItems: 2 }),
    free: Type.Unknown(),
    map: Type.Record(Type.String(), Type.Union([Type.Null(), Type.Array(Type.Integer())])),
  })
  const text = `{"list":${many('{"n":1}')},"free":${many('{}')},"map":{"__proto__":[1],"a":null},"other":${many('[]')}}`
  t.equal(
    JSON.stringify(parseJson(text, schema, { maxDepth: 4, maxValues: 20 }).value),
    '{"list":[{"n":1},{"n":1},{"n":1}],"free":[],"map":{"__proto__":[1],"a":null},"other":[]}',
  )
})

t.test(`the source of a parsed text has each value as it was written (SEED=${seed})`, async (t) => {
  const random = new SeededRandom(seed)
  const generate = (depth: number): unknown => {
    if (depth === 0 || random.below(5) === 0) return random.pick([1.5, null, '', '],"}\\', 'é😀'.repeat(50)])
    const parts = Array.from({ length: random.below(5) }, () => generate(depth - 1))
    return random.below(2) === 0 ? parts : Object.fromEntries(parts.map((part, at) => [`{${at}`, part]))
  }
  const rebuild = (source: JsonSource): unknown => {
    if (source.isArray) return source.items().map(rebuild)
    if (!source.isObject) return JSON.parse(source.text)
    return Object.fromEntries(Array.from(source.eachMember(), ([name, member]) => [name, rebuild(member)]))
  }
  const differences = Array.from({ length: 300 }, () => generate(6)).filter((value) => {
    const text = `${' '.repeat(random.below(3))}${JSON.stringify(value, null, random.below(3))}\n`
    const { source } = parseJson(text, {}, { maxDepth: 6, maxValues: 10 })
    return JSON.stringify(rebuild(source)) !== JSON.stringify(value)
  })
  t.strictSame(differences, [])
})

t.test('a large body is refused with the same clarity as a small one', async (t) => {
  const schema = Type.Object({
    few: Type.Optional(Type.Array(Type.Integer(), { maxItems: 10 })),
    any: Type.Optional(Type.Array(Type.Integer())),
  })
  for (const [text, message] of [
    [`{"few":${many('0')}}`, /few must not have more than 10 items/],
    [`{"few":${many('""')}}`, /few\.0 must be integer/],
    [`{"any":${many('0', 50_000)}}`, /too large, with more than 50000 values/],
    [`{"other":${many('0')},}`, /not valid JSON at position 4011\./],
    ['{"password":secret}', /^The request body is not valid JSON at position 12\.$/],
    [`{"other":${'['.repeat(64)}`, /nested more than 64 levels deep/],
  ] as const) {
    t.throws(() => parseBody(schema, Buffer.from(text)), { status: 400, message })
  }
})

t.test('a line with many values keeps them as they were written, within its limits', async (t) => {
  const limits = { maxDepth: 4, maxHeaders: 1500 }
  const value = many('{ }')
  const record = parseRecord(`{"value":${value},"headers":${many('{"key":"k","value":[1.0]}', 1500)}}`, limits)
  t.equal(String(record.value), value)
  t.strictSame([record.headers?.length, String(record.headers?.at(-1)?.value)], [1500, '[1.0]'])
  for (const [members, message] of [
    [`"headers":${many('{"key":"k"}')}`, /at most 1500 headers/],
    [`"headers":{${'"k":1,'.repeat(1500)}"k":1}`, /at most 1500 headers/],
    [`"key":${value},"header":1`, /no member "header"/],
    ['"key":[[[[1]]]]', /nested more than 4 levels/],
  ] as const) {
    t.throws(() => parseRecord(`{"value":1,${members}}`, limits), { kind: 'invalid', message })
  }
})

t.test('a long string is exact wherever its pieces end', async (t) => {
  for (const start of ['', 'a', 'ab', 'abc']) {
    const bytes = Buffer.from(`\ufeff${start}${'😀'.repeat(30_000)}"\\\0€`)
    const { body } = jsonResponse(200, [jsonString(bytes, 'utf8'), jsonString(bytes, 'base64')])
    t.ok(Buffer.concat(body).toString() === JSON.stringify([bytes.toString(), bytes.toString('base64')]))
  }
  t.strictSame(
    [1, 3, 4].map((size) => String(beginningOf(Buffer.from('a€b'), size))),
    ['a', 'a', 'a€'],
  )
  t.equal(beginningOf(Buffer.alloc(10, 0x80), 5).length, 5)
})
