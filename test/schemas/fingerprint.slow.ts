// Every form of a random schema has one fingerprint, and a changed schema has another. The generators take a schema's
// content from one source of choices, and its notation from another.

import { fromBinary, toBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema } from '@bufbuild/protobuf/wkt'
import t from 'tap'

import { SeededRandom } from '../../host/simulated/random.ts'

import { hex, parser } from './support.ts'

const SEED = Number(process.env.SEED ?? 1)
const random = new SeededRandom(SEED)
t.comment(`SEED=${SEED}`)
const ROUNDS = 40
const protobuf = parser('PROTOBUF')
const descriptorOf = (schema) => fromBinary(FileDescriptorProtoSchema, Buffer.from(schema.serialized(), 'base64'))
const base64Of = (proto) => Buffer.from(toBinary(FileDescriptorProtoSchema, proto)).toString('base64')

const any = (...forms) => forms[random.below(forms.length)]
const shuffled = (items) =>
  items
    .map((item) => [random.below(1 << 30), item])
    .sort(([a], [b]) => a - b)
    .map(([, item]) => item)
const object = (members) =>
  `{${shuffled(Object.entries(members)).map(([name, text]) => `"${name}":${any('', ' ')}${text}`)}}`
const number = (value) => any(`${value}`, `${value}.0`, `${value}0e-1`)

const GENERATORS = {
  AVRO(pick) {
    const references = {}
    let count = 0
    const named = (members) => {
      const name = `T${count++}`
      const text = object({ ...members, ...any({ name: `"p.${name}"` }, { name: `"${name}"`, namespace: '"p"' }) })
      if (any(true, false)) return text
      references[`p.${name}`] = text
      return `"p.${name}"`
    }
    const type = (depth) =>
      pick(
        () => any('"int"', '{"type":"int"}'),
        () => object({ type: '"bytes"', logicalType: '"decimal"', precision: 9, scale: pick(1, 2) }),
        () => named({ type: '"enum"', symbols: pick('["A","B"]', '["B","A"]') }),
        () => (depth > 2 ? '"string"' : `["null",${named(record(depth + 1))}]`),
      )()
    const record = (depth) => {
      const price = object({ name: '"price"', type: '"double"', default: number(pick(1, 10)) })
      const fields = pick(['a', 'b'], ['b', 'a']).map((name) => object({ name: `"${name}"`, type: type(depth) }))
      return { type: '"record"', doc: pick('"x"', '"y"'), fields: `[${price},${fields}]` }
    }
    return [object({ ...record(0), name: '"Root"' }), { references }]
  },
  JSON(pick) {
    const rules = (depth) =>
      pick(
        () => object({ type: '"number"', maximum: number(pick(2n ** 63n, 2n ** 63n + 1n)) }),
        () => object({ $ref: '"other"' }),
        () => (depth > 2 ? 'true' : object({ properties: object({ a: rules(depth + 1), b: rules(depth + 1) }) })),
      )()
    return [rules(0), { references: { other: object({ title: '"x"', minimum: number(pick(1, 2)) }) } }]
  },
  PROTOBUF(pick) {
    const meta = () => {
      const [name, tag] = [any('(confluent.field_meta)', '(.confluent.field_meta)'), pick('"PII"', '"open"')]
      const params = shuffled(['{ key: "a" value: "1" }', '{ value: "2", key: "b" }'])
      return any(
        `${name}.tags = ${tag}, ${params.map((one) => `${name}.params = ${one}`)}`,
        `${name} = { doc: "" params: [${params}] tags: [${tag}] }`,
      )
    }
    const field = (n) =>
      pick(
        () => `optional int32 f_${n} = ${n} [default = ${any('', '0x', '0')}${pick(1, 2)}];`,
        () => `${pick('optional', 'repeated')} string f_${n} = ${n} [${meta()}];`,
        () => `optional ${any('', 'p.', '.p.')}Other f_${n} = ${n} ${any('', `[json_name = "f${n}"]`)};`,
        () => `map<string, ${pick('int32', 'bytes')}> f_${n} = ${n};`,
        () => `oneof o${n} { bool f_${n} = ${n}; }`,
        () => `optional group G${n} = ${n} {}`,
      )()
    const messages = (depth) =>
      pick(['A', 'B'], ['B', 'A'])
        .map((name) => {
          const reserved = any('reserved 8, 10;', 'reserved 10; /* and */ reserved 8;')
          const nested = depth === 0 ? messages(1) : ''
          return `message ${name} { ${shuffled([field(1), field(2), reserved, nested]).join(' ')} }`
        })
        .join(' ')
    const imports = shuffled(['import "other";', 'import "confluent/meta.proto";']).join('')
    const extensions = shuffled(['optional bool x = 5;', 'optional bool y = 6;']).join(any('', '} extend Other {'))
    const other = `package p; message Other { optional ${pick('int32', 'int64')} n = 1; extensions 5 to 9; }`
    const text = `${any('', 'syntax = "proto2";')} package p; ${imports} ${messages(0)} extend Other { ${extensions} }`
    return [text, { references: { other } }]
  },
}

for (const [type, generate] of Object.entries(GENERATORS)) {
  t.test(`${type}: the fingerprint depends on all of the content, and on none of the notation`, async (t) => {
    const parse = parser(type)
    for (let round = 0; round < ROUNDS; round++) {
      const choices = []
      const write = () => {
        let next = 0
        return generate((...options) => {
          choices[next] ??= random.below(1200)
          return options[choices[next++] % options.length]
        })
      }
      const [text, options] = write()
      const schema = await parse(text, options)
      const printed = [schema.text, schema.normalized(), schema.normalized(true), schema.serialized()]
      const forms = [write(), write(), ...printed.map((one) => [one, { ...options, stored: any(true, false) }])]
      const differing = []
      for (const form of forms) if ((await parse(...form)).fingerprint() !== schema.fingerprint()) differing.push(form)
      t.strictSame(differing, [], 'the forms agree', { text })
      choices[random.below(choices.length)]++
      const changed = write()
      t.not((await parse(...changed)).fingerprint(), schema.fingerprint(), 'a change shows', { text, changed })
    }
  })
}

t.test('every form of a descriptor gives a message the index that it has in the descriptor', async (t) => {
  const members = 'map<string, int32> a = 1; map<int32, bool> b = 2; optional group G = 3 {}'
  const source = await protobuf(`message E { ${members} message Paid {} message Refunded {} }`)
  t.equal(hex(source.encode('{}', 'Paid')), '040000', 'a text counts its declarations')
  t.match(source.text, /map<.*message Paid/s, 'and keeps their order')
  for (let round = 0; round < ROUNDS; round++) {
    const proto = descriptorOf(source)
    const [event] = proto.messageType
    event.nestedType = shuffled(event.nestedType)
    const indexIn = (types) => types.findIndex(({ name }) => name === 'Paid')
    const index = indexIn(event.nestedType)
    const schema = await protobuf(base64Of(proto))
    const found = new Set()
    for (const text of [schema.text, schema.normalized(true), schema.serialized()]) {
      const form = await protobuf(text, { stored: true })
      found.add(form.text.match(/message \w+/g).indexOf('message Paid') - 1)
      found.add(form.text.match(/message \w+|map<|group /g).indexOf('message Paid') - 1)
      found.add(indexIn(descriptorOf(form).messageType[0].nestedType))
      found.add(form.encode('{}', 'Paid')[2] / 2)
      found.add(form.fingerprint())
    }
    t.strictSame([...found], [index, schema.fingerprint()])
    if (index !== 0) t.not(schema.fingerprint(), source.fingerprint())
  }
})

t.test('a text loses its map entries only if its sender asks for normalization', async (t) => {
  const entry = 'message tagsEntry { option map_entry = true; string key = 1; string value = 2; }'
  const schema = await protobuf(
    `syntax = "proto3"; message E { repeated tagsEntry tags = 1; ${entry} message Paid {} }`,
  )
  const indexes = async (text) => hex((await protobuf(text)).encode('{}', 'Paid'))
  t.strictSame([await indexes(schema.normalized()), await indexes(schema.normalized(true))], ['040002', '040000'])
})
