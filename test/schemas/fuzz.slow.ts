// Damaged schemas, records and values give a result or a SchemaError, never another error. What is accepted survives a
// round trip. Other cases: SEED=n; more cases: CASES=n.

import t from 'tap'
import { parseSchema } from '../../schemas/parse.ts'
import { SchemaError } from '../../schemas/schema.ts'

const SEED = Number(process.env.SEED ?? 1)
const CASES = Number(process.env.CASES ?? 150)

const SAMPLES = [
  [
    'AVRO',
    `{"type":"record","name":"n.R","aliases":["S"],"fields":[{"name":"a","type":["null","R","long"],"default":null},
      {"name":"b","type":{"type":"map","values":{"type":"enum","name":"E","symbols":["X","Y"],"default":"X"}}},
      {"name":"c","type":{"type":"array","items":{"type":"fixed","name":"F","size":2,"logicalType":"decimal",
      "precision":4,"scale":1}}},{"name":"d","type":{"type":"int","logicalType":"date"},"default":1}]}`,
    '{"a":{"a":7,"b":{},"c":[]},"b":{"k":"Y"},"c":["1.5"],"d":"2024-05-17"}',
  ],
  [
    'PROTOBUF',
    `syntax = "proto2"; package p; import "google/protobuf/timestamp.proto"; import "confluent/meta.proto";
    message M { reserved 9 to 11, "x"; optional sint64 a = 1 [default = -1, (confluent.field_meta) = { doc: "d" }];
      map<int32, M> b = 2; oneof o { E c = 3; group G = 4 { repeated float d = 1 [packed = true]; } }
      enum E { X = 0; } optional google.protobuf.Timestamp e = 5; extensions 20 to max; }
    extend M { optional bytes f = 20 [default = "\\1"]; } service S { rpc R (M) returns (stream M); }`,
    '{"a":-5,"b":{"1":{"c":"X"}},"g":{"d":[1.5]},"e":"2024-05-17T09:30:00Z"}',
  ],
  [
    'JSON',
    `{"$id":"a/b","type":"object","required":["a"],"properties":{"a":{"oneOf":[{"type":"null"},{"$ref":"#"}]},
      "b":{"items":[{"$ref":"#/definitions/c"}],"minItems":1}},"definitions":{"c":{"enum":["x",1],"pattern":"^x"}},
      "patternProperties":{"^z":{"minimum":0}},"additionalProperties":false}`,
    '{"a":{"a":null},"b":["x"],"z":1}',
  ],
]

let state = SEED
function below(limit) {
  state = (state * 48_271) % 2_147_483_647
  return state % limit
}

/** Replaces, removes or inserts one element, which `other` supplies. */
const damaged = (items, other) => items.toSpliced(below(items.length), below(2), ...(below(4) > 0 ? [other()] : []))
const damagedBytes = (bytes) => Buffer.from(damaged([...bytes], () => below(below(2) ? 256 : 20)))
function damagedText(text) {
  const tokens = text.match(/"[^"]*"|\w+|\s+|./g)
  return damaged(tokens, () => tokens[below(tokens.length)]).join('')
}

async function unlessRefused(action) {
  try {
    return await action()
  } catch (error) {
    if (error instanceof SchemaError) return undefined
    throw error
  }
}

for (const [type, text, json] of SAMPLES) {
  t.test(`${type}, seed ${SEED}`, async (t) => {
    const original = await parseSchema({ type, text })
    const record = original.encode(json)
    const descriptor = Buffer.from(original.serialized(), 'base64')
    const changed = []
    let accepted = 0
    for (let count = 0; count < CASES; count++) {
      const stored = below(2) === 0
      const other = type === 'PROTOBUF' && below(2) ? damagedBytes(descriptor).toString('base64') : damagedText(text)
      const schema = await unlessRefused(() => parseSchema({ type, text: other }, { stored }))
      if (schema !== undefined) {
        accepted++
        if (!stored && (await parseSchema({ type, text: schema.text })).text !== schema.text) changed.push(other)
        await unlessRefused(() => [schema.normalized(), schema.serialized()])
        await unlessRefused(() => [schema.problemsReading(original), original.problemsReading(schema)])
        await unlessRefused(() => schema.decode(record))
        await unlessRefused(() => schema.encode(json))
      }
      await unlessRefused(() => original.encode(damagedText(json)))
      const decoded = await unlessRefused(() => original.decode(damagedBytes(record)))
      const encoded = decoded && (await unlessRefused(() => original.encode(decoded)))
      if (encoded !== undefined && original.decode(encoded) !== decoded) changed.push(decoded)
    }
    t.same(changed, [])
    t.ok(accepted > 0)
  })
}
