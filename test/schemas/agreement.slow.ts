// On random schemas and values, our codecs agree with avsc, @bufbuild/protobuf and ajv. Other cases: SEED=n; more
// cases: CASES=n.

import assert from 'node:assert/strict'
import { createFileRegistry, type FileRegistry, fromBinary, fromJson, toBinary, toJson } from '@bufbuild/protobuf'
import * as wkt from '@bufbuild/protobuf/wkt'
import Ajv from 'ajv'
import avsc from 'avsc'
import t from 'tap'
import { hex, parser, refusal } from './support.ts'

const SEED = Number(process.env.SEED ?? 1)
const CASES = Number(process.env.CASES ?? 60)
const VALUES_PER_SCHEMA = 8

let state = SEED
function below(limit) {
  state = (state * 48_271) % 2_147_483_647
  return state % limit
}
const pick = (items) => items[below(items.length)]
const some = (make, least = 0) => Array.from({ length: least + below(4) }, (_, index) => make(index))
const text = () => some(() => pick(['a', 'b', 'é', '😀', '"', '\n', '1'])).join('')
const bytes = (length = below(5)) => Buffer.from(Array.from({ length }, () => below(256)))
const signed = (bits) => BigInt.asIntN(1 + below(bits), bytes(8).readBigInt64BE())
const unsigned = (bits) => BigInt.asUintN(bits, signed(bits))
const finite = (value) => (Number.isFinite(value) ? value : 0)
const float = () => finite(bytes(4).readFloatBE())
const double = () => finite(bytes(8).readDoubleBE())

/** `prepare` returns a schema's text, and a function that checks one random value under our parse of it. */
function property(type, name, prepare) {
  t.test(`${name}, seed ${SEED}`, async (t) => {
    const failures = []
    for (let count = 0; count < CASES && failures.length === 0; count++) {
      const [source, check] = prepare()
      try {
        const schema = await parser(type)(source)
        for (let left = VALUES_PER_SCHEMA; left > 0; left--) await check(schema)
      } catch (error) {
        failures.push({ source, error: error.message })
      }
    }
    t.strictSame(failures, [])
  })
}

let nameCount = 0
/** A type, and a function that makes a value of it as avsc holds it. */
function avroType(depth, isBranch = false) {
  const name = `N${nameCount++}`
  const leaves = [
    ['null', () => null],
    ['boolean', () => below(2) === 0],
    ['int', () => Number(signed(32))],
    ['long', () => Number(signed(52))],
    ['float', float],
    ['double', double],
    ['string', text],
    ['bytes', () => bytes()],
    [{ type: 'fixed', name, size: 3 }, () => bytes(3)],
    [{ type: 'enum', name, symbols: ['a', 'b'] }, () => pick(['a', 'b'])],
  ]
  const kind = pick(['leaf', 'array', 'map', 'record', isBranch ? 'leaf' : 'union'])
  if (depth === 0 || kind === 'leaf') return pick(leaves)
  const parts = some(() => avroType(depth - 1, kind === 'union'), 1)
  const [[first, makeFirst]] = parts
  if (kind === 'array') return [{ type: kind, items: first }, () => some(makeFirst)]
  if (kind === 'map')
    return [{ type: kind, values: first }, () => Object.fromEntries(some(() => [text(), makeFirst()]))]
  if (kind === 'record') {
    const fields = parts.map(([type], n) => ({ name: `f${n}`, type }))
    return [{ type: kind, name, fields }, () => Object.fromEntries(parts.map(([, make], n) => [`f${n}`, make()]))]
  }
  const branches = [...new Map(parts.map((part) => [part[0].name ?? part[0].type ?? part[0], part]))]
  const wrapped = ([key, [, make]]) => (key === 'null' ? null : { [key]: make() })
  return [branches.map(([, [type]]) => type), () => wrapped(pick(branches))]
}

property('AVRO', 'Avro records are those of avsc', () => {
  const [items, make] = avroType(3)
  const type = { type: 'array', items }
  const theirs = avsc.Type.forSchema(type, { wrapUnions: true })
  const inBase64 = (_, value) => (value?.type === 'Buffer' ? Buffer.from(value.data).toString('base64') : value)
  const check = (schema) => {
    const value = some(make, 1)
    const record = theirs.toBuffer(value)
    for (const json of [JSON.stringify(value, inBase64), schema.decode(record)]) {
      assert.equal(hex(schema.encode(json)), hex(record), json)
    }
  }
  return [JSON.stringify(type), check]
})

const NAMES = ['a', 'b', 'ab']
function jsonValue(depth = 2) {
  const leaves = [() => null, () => below(2) === 0, () => (below(17) - 8) / 2, text]
  const inner = () => jsonValue(depth - 1)
  const nested = [() => some(inner), () => Object.fromEntries(some(() => [pick(NAMES), inner()]))]
  return pick(depth === 0 ? leaves : [...leaves, ...nested])()
}

const each = (names, make) => Object.fromEntries(names.split(' ').map((name) => [name, make]))
const PROTO_KEYS = {
  ...each('int32 sint32 sfixed32', () => Number(signed(32))),
  ...each('uint32 fixed32', () => Number(unsigned(32))),
  ...each('int64 sint64 sfixed64', () => String(signed(64))),
  ...each('uint64 fixed64', () => String(unsigned(64))),
  bool: () => below(2) === 0,
  string: text,
}
const PROTO_MESSAGES = {
  Inner: () => ({ someText: text() }),
  'google.protobuf.Timestamp': () => new Date(Number(signed(44))).toISOString(),
  'google.protobuf.Duration': () => `${signed(30)}.${below(1e9)}s`,
  'google.protobuf.FieldMask': () => some(() => pick(['user.displayName', 'photo'])).join(),
  'google.protobuf.Struct': () => ({ a: jsonValue() }),
  'google.protobuf.Value': () => jsonValue(),
  'google.protobuf.Int64Value': PROTO_KEYS.int64,
  'google.protobuf.Any': () => {
    const [name, make] = pick(Object.entries(PROTO_MESSAGES))
    return { '@type': `type.googleapis.com/${name}`, ...(name === 'Inner' ? make() : { value: make() }) }
  },
}
const PROTO_TYPES = Object.entries({
  ...PROTO_KEYS,
  ...PROTO_MESSAGES,
  float: () => pick([float(), String(float()), 'NaN']),
  double: () => pick([double(), String(double()), '-Infinity']),
  bytes: () => bytes().toString(pick(['base64', 'base64url'])),
  Color: () => pick(['RED', 'BLUE', 1]),
  'google.protobuf.NullValue': () => null,
})
const IMPORTS = ['any', 'duration', 'field_mask', 'struct', 'timestamp', 'wrappers']
const importedFile = (path) => Object.values(wkt).find((one) => one.kind === 'file' && one.proto.name === path)

property('PROTOBUF', 'Protobuf records and their JSON are those of @bufbuild/protobuf', () => {
  const [head, label] = pick([
    ['syntax = "proto2"', 'optional'],
    ['syntax = "proto3"', pick(['', 'optional'])],
    ['edition = "2024"', ''],
  ])
  const fields = some(() => {
    const [[type, make], [key, makeKey]] = [pick(PROTO_TYPES), pick(Object.entries(PROTO_KEYS))]
    return pick([
      [`${label} ${type}`, make],
      [`repeated ${type}`, () => some(make)],
      [`map<${key}, ${type}>`, () => Object.fromEntries(some(() => [makeKey(), make()]))],
    ])
  }, 3)
  const source = `${head}; ${IMPORTS.map((name) => `import "google/protobuf/${name}.proto";`).join(' ')}
    message M { ${fields.map(([type], n) => `${type} my_field${n} = ${1 + 9 * n};`).join(' ')} }
    message Inner { ${label} string some_text = 1; } enum Color { RED = 0; BLUE = 1; }`
  let registry: FileRegistry | undefined
  const check = (schema) => {
    const descriptor = () => fromBinary(wkt.FileDescriptorProtoSchema, Buffer.from(schema.serialized(), 'base64'))
    registry ??= createFileRegistry(descriptor(), importedFile)
    const type = registry.getMessage('M')
    const recordOf = (json) => toBinary(type, fromJson(type, json, { registry }))
    const shown = (record) => toJson(type, fromBinary(type, record), { registry })
    const json = Object.fromEntries(fields.map(([, make], n) => [`myField${n}`, make()]).filter(() => below(4) > 0))
    const record = recordOf(json)
    assert.deepEqual(shown(schema.encode(JSON.stringify(json)).subarray(1)), shown(record))
    assert.deepEqual(shown(recordOf(JSON.parse(schema.decode(Buffer.from([0, ...record]))))), shown(record))
  }
  return [source, check]
})

function jsonSchema(depth) {
  const inner = () => jsonSchema(depth - 1)
  const plain = {
    type: () => pick(['null', 'boolean', 'string', 'integer', 'number', 'array', 'object', ['array', 'number']]),
    enum: () => some(() => jsonValue(1), 1),
    ...each('minimum maximum exclusiveMinimum exclusiveMaximum', () => (below(9) - 4) / 2),
    ...each('minLength maxLength minItems maxItems minProperties maxProperties', () => below(3)),
    multipleOf: () => pick([0.5, 1.5, 2]),
    pattern: () => pick(['^(?!a)', '(.)\\1', '^.$', '\\p{L}$', '(?<=a)b']),
    required: () => [pick(NAMES)],
    uniqueItems: () => true,
  }
  const nested = {
    ...each('items not if then else additionalProperties propertyNames', inner),
    ...each('allOf anyOf oneOf', () => some(inner, 1)),
    ...each('properties patternProperties dependencies', () => ({ [pick(NAMES)]: inner() })),
  }
  const keywords = some(() => pick(Object.entries(depth > 0 && below(2) === 0 ? nested : plain)), 1)
  return Object.fromEntries(keywords.map(([keyword, make]) => [keyword, make()]))
}

const ajv = new Ajv({ strict: false, validateSchema: false })

property('JSON', 'a JSON Schema accepts what ajv accepts', () => {
  const rules = jsonSchema(2)
  const accepts = ajv.compile(rules)
  const check = async (schema) => {
    for (const value of some(() => jsonValue(), 3)) {
      const json = JSON.stringify(value)
      assert.match(await refusal(() => schema.encode(json)), accepts(value) ? /^nothing/ : /^invalid-data/, json)
    }
  }
  return [JSON.stringify(rules), check]
})
