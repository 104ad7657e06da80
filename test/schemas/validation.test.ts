// Records on which a library fails, and valid ones that resemble them. The libraries are protobuf-java 4.37, Python's
// protobuf 7.37, Avro 1.12 for Java and Python, and fastavro 1.16.

import t from 'tap'
import { bytes, hex, parser, refusal } from './support.ts'

/** A case is a record in hex, and a part of its error or null. */
function vectors(name: string, type: string, source, cases: Record<string, [record: string, error: string | null]>) {
  t.test(name, async (t) => {
    const schema = await parser(type)(source)
    for (const [what, [record, error]] of Object.entries(cases)) {
      const body = bytes(type === 'PROTOBUF' ? `00${record}` : record)
      t.match(await refusal(() => schema.validate(body)), error ?? 'nothing was refused', what)
    }
  })
}

const varint = (value: bigint): string =>
  value < 128n ? hex([Number(value)]) : hex([Number(value & 127n) | 128]) + varint(value >> 7n)
const long = (value: bigint) => varint((value << 1n) ^ (value >> 63n))
const nested = (count: number, wrap: (inner: string) => string): string =>
  count === 0 ? '' : wrap(nested(count - 1, wrap))
const inField2 = (inner: string) => `12${varint(BigInt(inner.length / 2))}${inner}`
const inUnknownGroup = (inner: string) => `7b${inner}7c`

vectors(
  'every occurrence of a Protobuf field is checked by itself',
  'PROTOBUF',
  `syntax = "proto3";
   message M { string s = 1; M m = 2; oneof o { M card = 3; int32 cash = 4; } repeated fixed32 r = 5; }`,
  {
    'a string that is set twice': ['0a0161 0a0162', null],
    'a message in two parts': ['12030a0161 12022001', null],
    'bad text that is replaced': ['0a01ff 0a026f6b', 'not UTF-8'],
    'a broken message in a oneof that is replaced': ['1a020a7f 2001', 'ends too early'],
    'a message in two broken halves': ['12030a026f 12016b', 'ends too early'],
    'a negative int32': ['20 ffffffffffffffffff01', null],
    'a varint of eleven bytes': ['20 8080808080808080808000', 'too many bits'],
    'the same in an unknown field': ['78 8080808080808080808000', 'too many bits'],
    'a length of six bytes': ['0a 808080808000', 'too many bits'],
    'a length beyond 32 bits': ['0a 8080808010', 'too many bits'],
    'a tag of six bytes': ['a08080808000 01', 'too many bits'],
    'the field number 0 in an unknown group': ['7b 0001 7c', 'the number 0'],
    'a group with the end of another': ['7b 74', 'wire type 4'],
    'a group that ends outside its message': ['12017b 7c', 'ends too early'],
    'a group in place of a message': ['13 14', 'does not fit'],
    'packed values': ['2a0401000000', null],
    'a part of a packed value': ['2a03010000 2001', 'ends too early'],
    '100 levels': [nested(100, inField2), null],
    '101 levels': [nested(101, inField2), 'deeper than 100'],
    '100 unknown groups': [nested(100, inUnknownGroup), null],
    '101 unknown groups': [nested(101, inUnknownGroup), 'deeper than 100'],
  },
)

vectors(
  'required fields, extensions and message sets are checked as a reader sees them',
  'PROTOBUF',
  `syntax = "proto2";
   message M { optional R r = 1; map<int32, R> by = 2; optional S set = 3; extensions 10 to 11; }
   message R { required E e = 1; extend S { optional R item = 7; } }
   message S { option message_set_wire_format = true; extensions 4 to max; }
   enum E { A = 1; }
   extend M { optional R more = 10; }`,
  {
    'a required enum': ['0a020801', null],
    'a number that the enum lacks': ['0a020802', 'required field is missing'],
    'a map entry': ['1206 0801 12020801', null],
    'a map entry without its value': ['1202 0801', 'required field is missing'],
    'an extension': ['52020801', null],
    'a broken extension': ['520100', 'the number 0'],
    'an incomplete extension': ['5200', 'required field is missing'],
    'an unknown extension': ['5a0100', null],
    'an item of a set': ['1a08 0b 1007 1a020801 0c', null],
    'an incomplete item': ['1a06 0b 1007 1a00 0c', 'required field is missing'],
  },
)

const DELIMITED = `edition = "2023"; option features.message_encoding = DELIMITED;
  message M { M m = 1; map<int32, M> by = 2; }`

vectors('an edition decides whether a message is a group', 'PROTOBUF', DELIMITED, {
  'a group': ['0b0c', null],
  'a length in its place': ['0a00', 'does not fit'],
  "a map's value": ['1204 0801 1200', null],
  "a group as a map's value": ['1204 0801 1314', 'does not fit'],
})

t.test("a map's value is encoded with its length, also where messages are groups", async (t) => {
  const schema = await parser('PROTOBUF')(DELIMITED)
  t.equal(hex(schema.encode('{"by": {"1": {}}}')), '00120408011200')
})

const recordOf = (type) => ({ type: 'record', name: 'R', fields: [{ name: 'f', type }] })
const avro = (name: string, type, cases) => vectors(name, 'AVRO', recordOf(type), cases)

avro('an Avro int, length or index has at most five bytes', ['null', 'int', 'string', 'long'], {
  'an int of five bytes': ['02 feffffff0f', null],
  'an int of six': ['02 828080808000', 'more than 5 bytes'],
  'an index of six': ['808080808000', 'more than 5 bytes'],
  'a length of six': ['04 808080808000', 'more than 5 bytes'],
  'a long of ten': ['06 ffffffffffffffffff01', null],
})

avro(
  'the size of an Avro block is that of its items',
  { type: 'array', items: { type: 'map', values: 'int' } },
  {
    'blocks with and without a size': ['01 0a 0104000200 02 00 00', null],
    'a size that is too large': ['01 7e 00 00', 'gives its size as 63'],
    'one that is too small': ['01 00 00 00', 'gives its size as 0'],
    'a negative one': ['01 01 00 00', 'gives its size as -1'],
    'a wrong one in a map': ['02 01060002 00 00', 'gives its size as 3'],
  },
)

avro('a union and a name count as levels, as they do for fastavro', ['null', 'R'], {
  '67 records': [`${'02'.repeat(66)}00`, null],
  '68 records': [`${'02'.repeat(67)}00`, 'deeper than 200'],
})

const RANGES: [string, string, bigint, bigint][] = [
  ['date', 'int', -719_162n, 2_932_896n],
  ['time-millis', 'int', 0n, 86_399_999n],
  ['time-micros', 'long', 0n, 86_399_999_999n],
  ['timestamp-millis', 'long', -62_135_596_800_000n, 253_402_300_799_999n],
  ['timestamp-micros', 'long', -62_135_596_800_000_000n, 253_402_300_799_999_999n],
  ['local-timestamp-millis', 'long', -62_135_596_800_000n, 253_402_300_799_999n],
  ['local-timestamp-micros', 'long', -62_135_596_800_000_000n, 253_402_300_799_999_999n],
]
for (const [logicalType, type, first, last] of RANGES) {
  avro(
    `a ${logicalType} can be converted`,
    { type, logicalType },
    {
      first: [long(first), null],
      last: [long(last), null],
      before: [long(first - 1n), 'is outside'],
      after: [long(last + 1n), 'is outside'],
    },
  )
}

avro(
  'a logical type on another type is ignored',
  { type: 'long', logicalType: 'date' },
  { any: [long(2n ** 62n), null] },
)

const text = (value: string) => long(BigInt(value.length)) + hex(Buffer.from(value))
avro(
  'a uuid has its five groups',
  { type: 'string', logicalType: 'uuid' },
  {
    valid: [text('550E8400-e29b-41d4-a716-446655440000'), null],
    empty: [text(''), 'no UUID'],
    'without hyphens': [text('550e8400e29b41d4a716446655440000'), 'no UUID'],
  },
)

avro(
  'a decimal has a byte',
  { type: 'bytes', logicalType: 'decimal', precision: 4 },
  {
    zero: ['0200', null],
    empty: ['00', 'has no bytes'],
  },
)

avro(
  'a big-decimal has its digits and its scale',
  { type: 'bytes', logicalType: 'big-decimal' },
  {
    valid: ['06 0201 04', null],
    'no digits': ['04 00 04', 'has no bytes'],
    'no scale': ['04 0201', 'ends too early'],
  },
)

avro(
  "a duration fits Python's",
  { type: 'fixed', name: 'D', size: 12, logicalType: 'duration' },
  {
    longest: ['00000000 ffc99a3b 00000000', null],
    'a day more': ['00000000 ffc99a3b 005c2605', 'exceeds'],
  },
)
