import { execFileSync } from 'node:child_process'
import t from 'tap'
import { MAX_REFERENCES, MAX_SCHEMA_SIZE } from '../../schemas/limits.ts'
import { parser, refusal } from './support.ts'

const avro = parser('AVRO')

t.test('size, depth and references are limited', async (t) => {
  const references = (count, text) => ({ references: { ...Array(count).fill(text) } })
  for (const [action, expected] of [
    [() => avro(`"int"${' '.repeat(MAX_SCHEMA_SIZE)}`), /^limit: The schema has more than \d+ characters/],
    [() => avro('"int"', references(MAX_REFERENCES + 1, '"int"')), /^limit: .* references/],
    [() => avro('"int"', references(3, ' '.repeat(MAX_SCHEMA_SIZE))), /^limit: The schema and its references/],
    [() => avro('['.repeat(100_000)), /^limit: .* levels/],
  ]) {
    t.match(await refusal(action), expected)
  }
})

t.test('schemas of different types are incompatible', async (t) => {
  t.same((await avro('"int"')).problemsReading(await parser('JSON')('{}')), [
    "The reader's schema type is AVRO, and the writer's is JSON.",
  ])
})

t.test('no format generates code or changes a prototype', async (t) => {
  const sources = [
    { type: 'AVRO', text: '{"type":"record","name":"constructor","fields":[{"name":"__proto__","type":"string"}]}' },
    { type: 'PROTOBUF', text: 'syntax = "proto3"; message constructor { string __proto__ = 1 [deprecated = true]; }' },
    { type: 'JSON', text: '{"properties":{"__proto__":{"pattern":"x"}}}' },
  ]
  const script = `
    import { parseSchema } from ${JSON.stringify(import.meta.resolve('../../schemas/parse.ts'))}
    for (const source of ${JSON.stringify(sources)}) {
      const first = await parseSchema(source)
      const schema = await parseSchema({ ...source, text: first.serialized() })
      console.log(schema.decode(schema.encode('{"__proto__":"x"}')), schema.problemsReading(first).length)
    }
    console.log(Object.keys(Object.prototype).length)`
  const flags = ['--disallow-code-generation-from-strings', '--disable-proto=throw', '--input-type=module']
  const output = execFileSync(process.execPath, [...flags, '--eval', script], { encoding: 'utf8', env: {} })
  t.equal(output, `${'{"__proto__":"x"} 0\n'.repeat(3)}0\n`)
})
