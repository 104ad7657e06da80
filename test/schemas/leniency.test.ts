// Schemas that the parsers behind Confluent's registry take (Avro 1.12, Wire 6.4, everit 1.14), and edition 2024.

import { fromBinary } from '@bufbuild/protobuf'
import { FileDescriptorProtoSchema, SymbolVisibility } from '@bufbuild/protobuf/wkt'
import t from 'tap'
import { hex, parser, refusal } from './support.ts'

const [avro, protobuf, jsonSchema] = ['AVRO', 'PROTOBUF', 'JSON'].map(parser)

t.test('a lenient Avro schema gets the text that Java prints', async (t) => {
  const record = (...fields) => ({ type: 'record', name: 'R', fields: fields.map((f, n) => ({ name: `f${n}`, ...f })) })
  const color = { type: 'enum', name: 'Color', symbols: ['RED'] }
  const usedTwice = record({ type: ['null', color] }, { type: 'Color' })
  for (const [given, expected = given] of [
    ['/* a */ { "type": // b\r "int", "url": "a://b/*c*/" } // d', { type: 'int', url: 'a://b/*c*/' }],
    [record({ type: ['null', 'Color'] }, { type: color }), usedTwice],
    [record({ type: ['null', color] }, { type: color }), usedTwice],
    [record({ type: 'double', default: '1.5' }), record({ type: 'double', default: 1.5 })],
    [record({ type: color, default: 'UNKNOWN' })],
    [{ ...color, namespace: 5, default: 5 }, color],
  ]) {
    t.equal((await avro(given)).text, JSON.stringify(expected))
  }
  t.match(await refusal(async () => (await avro('"int"')).encode('1 // one')), 'not JSON')
})

t.test('the parts of a JSON Schema that have no effect may be invalid', async (t) => {
  for (const text of [
    '{"definitions":{"a":{"type":"text"},"b":{"$ref":"gone.json"},"c":5},"$defs":[]}',
    '{"$ref":"#/definitions/a","type":"text","definitions":{"a":{}}}',
    '{"prefixItems":5,"unevaluatedProperties":5,"minLength":-1}',
    '{"maximum":Infinity,"default":NaN}',
    '{"items":{"$ref":"http://json-schema.org/draft-07/schema#"}}',
  ]) {
    const schema = await jsonSchema(text)
    t.same([schema.text, schema.normalized().length, hex(schema.encode('1'))], [text, text.length, '31'])
    t.same(schema.problemsReading(await jsonSchema(text)), [])
  }
})

t.test('a .proto file need not satisfy protoc', async (t) => {
  for (const rest of [
    '// A comment that ends with CR.\r',
    'package my-shop.1st;',
    'import "gogo.proto"; option (gogo.all) = true;',
    'enum E { A = 1; B = 1; } enum F { A = 0; } enum G {}',
    'message N { reserved 1; int32 a = 1 [default = 1, deprecated = "true"]; int32 b = 19000; oneof o {} }',
    'option (a) = b.C; option (b) = { c.d: 1.5f, e: [1, 2,], f: "two\nlines" };',
    'message N { extensions 1, 5 to 2147483646 [verification = UNVERIFIED]; }',
    'package message; message local { message.local a = 1; local message = 2; }',
  ]) {
    const schema = await protobuf(`syntax = "proto3"; ${rest} message M { int32 a = 1; }`)
    t.match(schema.decode(schema.encode('{"a":7}', 'M')), '"a":7', rest)
    t.equal((await protobuf(schema.text)).text, schema.text)
  }
})

t.test('edition 2024 keeps visibility and option imports in every form', async (t) => {
  const schema = await protobuf(`edition = "2024"; import "google/protobuf/any.proto";
    import option "confluent/meta.proto"; option features = { field_presence: IMPLICIT };
    local message M { export enum E { A = 0; } int32 a = 1 [(confluent.field_meta).doc = "d"]; }`)
  const file = fromBinary(FileDescriptorProtoSchema, Buffer.from(schema.serialized(), 'base64'))
  t.same([file.dependency, file.optionDependency], [['google/protobuf/any.proto'], ['confluent/meta.proto']])
  t.equal(file.messageType[0].visibility, SymbolVisibility.VISIBILITY_LOCAL)
  for (const text of [schema.text, schema.normalized(), (await protobuf(schema.serialized())).text]) {
    t.match(text, /any.proto";\nimport option "confluent.*local message M.*field_meta.*export enum E/s)
  }
  t.equal(hex(schema.encode('{"a":0}')), '00')
})
