// The typed attributes of a message: their rules, their size and their digest.

import { createHash } from 'node:crypto'
import { type Static, Type } from 'typebox'
import { invalidParameter, quoted } from './errors.ts'
import { optionals, Text } from './operation.ts'

export const MAX_ATTRIBUTES = 10
/** Of a name, and of a type. */
const MAX_NAME_LENGTH = 256
const MAX_DIGITS = 38
const [STRING_TRANSPORT, BINARY_TRANSPORT] = [1, 2]

const ListValues = Type.Array(Text)
const Value = optionals({
  DataType: Text,
  StringValue: Text,
  BinaryValue: Text,
  StringListValues: ListValues,
  BinaryListValues: ListValues,
})
export const AttributeMap = Type.Record(Text, Value)

export interface Attribute {
  readonly name: string
  /** `String`, `Number` or `Binary`, perhaps followed by a dot and a label. */
  readonly type: string
  readonly value: Uint8Array
}

/** SQS takes the characters of XML 1.0. With the flag `u`, a surrogate matches only if it is alone. */
export const isSqsText = (text: string): boolean => !/[^\t\n\r -\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u.test(text)

export const isBinary = (type: string): boolean => type.startsWith('Binary')

export const isType = (type: string): boolean =>
  type.length <= MAX_NAME_LENGTH && /^(String|Number|Binary)(\.|$)/.test(type) && isSqsText(type)

export const isName = (name: string): boolean =>
  name.length <= MAX_NAME_LENGTH && /^[\w.\u00c0-\u017f-]+$/.test(name) && !/^(aws\.|amazon\.|\.)|\.\.|\.$/i.test(name)

export function parseAttributes(map: Static<typeof AttributeMap> = {}): Attribute[] {
  const entries = Object.entries(map)
  if (entries.length > MAX_ATTRIBUTES) {
    const count = entries.length
    throw invalidParameter(`Number of message attributes [${count}] exceeds the allowed maximum [${MAX_ATTRIBUTES}].`)
  }
  return entries.map(([name, value]) => {
    if (isName(name)) return parseAttribute(name, value)
    throw invalidParameter(
      `The message attribute name '${quoted(name)}' is invalid. Attribute name can contain A-Z, a-z, 0-9, ` +
        `underscore (_), hyphen (-), and period (.) characters. It has at most ${MAX_NAME_LENGTH} of them, ` +
        "does not begin with 'AWS.' or 'Amazon.', and has no period at an end or after another.",
    )
  })
}

function parseAttribute(name: string, given: Static<typeof Value>): Attribute {
  const { DataType: type = '', StringValue: text = '', BinaryValue: base64 = '' } = given
  const refusal = (problem: string) => invalidParameter(`Message (user) attribute '${name}' ${problem}.`)
  if (type === '') throw refusal('must contain a non-empty attribute type')
  if (!isType(type)) {
    throw invalidParameter(
      `The message attribute '${name}' has an invalid message attribute type, the set of supported type prefixes is ` +
        'Binary, Number, and String.',
    )
  }
  if (given.StringListValues?.length || given.BinaryListValues?.length) throw refusal('has a list, which SQS lacks')
  const [own, other] = isBinary(type) ? [base64, text] : [text, base64]
  if (own === '') throw refusal(`must contain a non-empty value of type '${type.split('.')[0]}'`)
  if (other !== '') throw refusal('must contain only one value')
  const value = Buffer.from(own, isBinary(type) ? 'base64' : 'utf8')
  if (isBinary(type) && value.toString('base64') !== own) throw refusal('has a value that is not base64')
  if (!isSqsText(text)) throw refusal('contains invalid characters')
  if (type.startsWith('Number') && !isNumber(text)) {
    throw invalidParameter(`Can't cast the value of message (user) attribute '${name}' to a number.`)
  }
  return { name, type, value }
}

/** Of at most 38 significant digits, and between 10^-128 and 10^126 unless it is zero. */
export function isNumber(text: string): boolean {
  const decimal = text.length <= MAX_NAME_LENGTH ? /^[+-]?(\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?$/i.exec(text) : null
  if (decimal === null) return false
  const digits = decimal[1]!.replace('.', '').replace(/^0+|0+$/g, '')
  const magnitude = Math.abs(Number(text))
  return digits === '' || (digits.length <= MAX_DIGITS && magnitude >= 1e-128 && magnitude <= 1e126)
}

export const sizeOf = (attributes: readonly Attribute[]): number =>
  attributes.reduce((sum, { name, type, value }) => sum + Buffer.byteLength(name + type) + value.length, 0)

/** SDKs compare this with a digest of their own. undefined if there are no attributes. */
export function digestOf(attributes: readonly Attribute[]): string | undefined {
  if (attributes.length === 0) return undefined
  const md5 = createHash('md5')
  const add = (bytes: Uint8Array): void => {
    const length = Buffer.alloc(4)
    length.writeUInt32BE(bytes.length)
    md5.update(length).update(bytes)
  }
  for (const { name, type, value } of attributes.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {
    add(Buffer.from(name))
    add(Buffer.from(type))
    md5.update(Uint8Array.of(isBinary(type) ? BINARY_TRANSPORT : STRING_TRANSPORT))
    add(value)
  }
  return md5.digest('hex')
}
