// The files that a schema may import without a reference, because serializers never register them. Those of
// google/protobuf come from the library. The others are declared here by their names and numbers.

import * as wkt from '@bufbuild/protobuf/wkt'
import { Place } from '../place.ts'
import { fromDescriptor } from './from-descriptor.ts'
import { link } from './linker.ts'
import type { Message, ProtoFile } from './model.ts'
import { parseProto } from './parser.ts'

/** Declarations separated by commas, numbered in their order. */
const numbered = (list: string, first = 1) =>
  list
    .split(', ')
    .map((declaration, index) => `${declaration} = ${first + index};`)
    .join(' ')
const all = (type: string, names: string) => names.replace(/\w+/g, `${type} $&`)
const message = (name: string, fields: string, more = '') => `message ${name} { ${numbered(fields)} ${more} }`
const enumeration = (name: string, values: string) => `enum ${name} { ${numbered(values, 0)} }`
const uses = (name: string) => `import "google/protobuf/${name}.proto";`
const meta = (target: string, name: string) => `extend google.protobuf.${target}Options { Meta ${name}_meta = 1088; }`

const GOOGLE_TYPES = {
  calendar_period: enumeration(
    'CalendarPeriod',
    'CALENDAR_PERIOD_UNSPECIFIED, DAY, WEEK, FORTNIGHT, MONTH, QUARTER, HALF, YEAR',
  ),
  color: uses('wrappers') + message('Color', `${all('float', 'red, green, blue')}, google.protobuf.FloatValue alpha`),
  date: message('Date', all('int32', 'year, month, day')),
  datetime:
    uses('duration') +
    message(
      'DateTime',
      all('int32', 'year, month, day, hours, minutes, seconds, nanos'),
      `oneof time_offset { ${numbered('google.protobuf.Duration utc_offset, TimeZone time_zone', 8)} }`,
    ) +
    message('TimeZone', all('string', 'id, version')),
  dayofweek: enumeration(
    'DayOfWeek',
    'DAY_OF_WEEK_UNSPECIFIED, MONDAY, TUESDAY, WEDNESDAY, THURSDAY, FRIDAY, SATURDAY, SUNDAY',
  ),
  decimal: message('Decimal', 'string value'),
  expr: message('Expr', all('string', 'expression, title, description, location')),
  fraction: message('Fraction', all('int64', 'numerator, denominator')),
  interval: uses('timestamp') + message('Interval', all('google.protobuf.Timestamp', 'start_time, end_time')),
  latlng: message('LatLng', all('double', 'latitude, longitude')),
  localized_text: message('LocalizedText', all('string', 'text, language_code')),
  money: message('Money', 'string currency_code, int64 units, int32 nanos'),
  month: enumeration(
    'Month',
    'MONTH_UNSPECIFIED, JANUARY, FEBRUARY, MARCH, APRIL, MAY, JUNE, JULY, AUGUST, SEPTEMBER, OCTOBER, NOVEMBER, ' +
      'DECEMBER',
  ),
  phone_number: `message PhoneNumber { ${message('ShortCode', all('string', 'region_code, number'))}
    oneof kind { ${numbered('string e164_number, ShortCode short_code')} } string extension = 3; }`,
  postal_address: message(
    'PostalAddress',
    `int32 revision, ${all('string', 'region_code, language_code, postal_code, sorting_code, administrative_area')}, ` +
      `string locality, string sublocality, ${all('repeated string', 'address_lines, recipients')}, ` +
      'string organization',
  ),
  quaternion: message('Quaternion', all('double', 'x, y, z, w')),
  timeofday: message('TimeOfDay', all('int32', 'hours, minutes, seconds, nanos')),
}

const TEXTS = new Map([
  ...Object.entries(GOOGLE_TYPES).map(
    ([name, text]) => [`google/type/${name}.proto`, `package google.type; ${text}`] as const,
  ),
  [
    'confluent/meta.proto',
    `package confluent; ${uses('descriptor')}
    message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
    ${message('Rule', all('string', 'name, doc, expr, sql'))}
    ${meta('File', 'file')} ${meta('Message', 'message')} ${meta('Field', 'field')}
    ${meta('Enum', 'enum')} ${meta('EnumValue', 'enum_value')}`,
  ],
  [
    'confluent/type/decimal.proto',
    `package confluent.type; ${message('Decimal', 'bytes value, uint32 precision, int32 scale')}`,
  ],
  ['confluent/type/variant.proto', `package confluent.type; ${message('Variant', 'bytes metadata, bytes value')}`],
  ['confluent/types/decimal.proto', 'import public "confluent/type/decimal.proto";'],
])

const DESCRIPTORS = new Map(
  Object.values(wkt).flatMap((value) =>
    typeof value === 'object' && 'kind' in value && value.kind === 'file' ? [[value.proto.name, value.proto]] : [],
  ),
)

/** Linked files do not change, so all schemas share these. */
const loaded = new Map<string, ProtoFile>()

export function builtInFile(path: string): ProtoFile | undefined {
  if (loaded.has(path)) return loaded.get(path)
  const place = Place.start('invalid-schema')
  const text = TEXTS.get(path)
  const descriptor = DESCRIPTORS.get(path)
  const file =
    text === undefined
      ? descriptor && fromDescriptor(descriptor, place)[0]
      : parseProto(`syntax = "proto3"; ${text}`, place)
  if (file === undefined) return undefined
  link(file, new Map(file.imports.map((one) => [one.path, builtInFile(one.path)!])), true, place)
  loaded.set(path, file)
  return file
}

/** One of the messages of descriptor.proto that hold options. */
export function optionsType(fullName: string): Message {
  return builtInFile('google/protobuf/descriptor.proto')!.messages.find((one) => one.fullName === fullName)!
}
