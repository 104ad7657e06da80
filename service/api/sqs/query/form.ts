// Reads the parameters of the query protocol, from the URL and the body, as the input that JSON would have given.
//
//   AttributeName.1=All                  { AttributeNames: ['All'] }
//   Tag.1.Key=team&Tag.1.Value=shop      { Tags: { team: 'shop' } }

import { isUtf8 } from 'node:buffer'
import { bufferOf } from '../../../../client/records/text-writer.ts'
import type { HttpRequest } from '../../../../host/http.ts'
import { invalidValue, missingParameter, quoted, SqsFailure } from '../errors.ts'
import { itemNameOf, keyNameOf } from './names.ts'

/** The largest batch has about 400. */
const MAX_PARAMETERS = 2000
/** Of a parameter, and of an operation. */
const MAX_NAME_LENGTH = 128
/** No input is nested as deeply, so further parts of a name are ignored. */
const MAX_DEPTH = 10
const [SPACE, PERCENT, PLUS] = [0x20, 0x25, 0x2b]

/** The keywords of JSON Schema that the inputs of operations have. */
interface Shape {
  readonly type?: string
  readonly properties?: Readonly<Record<string, Shape>>
  readonly patternProperties?: Readonly<Record<string, Shape>>
  readonly items?: Shape
}

/** The dots in the names make a tree of the parameters. */
interface Parameter {
  readonly name: string
  text?: string
  readonly children: Map<string, Parameter>
}

const malformed = (message: string) => new SqsFailure('MalformedQueryString', message)

/** Empty if the form names no operation. It decodes nothing, because it runs before the signature is checked. */
export function actionOf(body: Uint8Array): string {
  const form = bufferOf(body)
  const start = form.indexOf('&Action=') + 1
  return /^Action=([^&]*)/.exec(form.toString('latin1', start, start + MAX_NAME_LENGTH))?.[1] ?? ''
}

/** The result matches `shape`. Other parameters, such as `Version`, are ignored. */
export function readInput(operation: string, shape: Shape, { path, query }: HttpRequest, body: Uint8Array): unknown {
  const root: Parameter = { name: '', children: new Map() }
  for (const [name, text] of [...query, ...pairsOf(bufferOf(body))]) add(root, name, text)
  if (path !== '/' && !root.children.has('QueueUrl')) add(root, 'QueueUrl', path)
  return readValue(operation, shape, root)
}

/** URLSearchParams has no limit, and would silently replace the bytes of a message that are not UTF-8. */
function* pairsOf(form: Buffer): Generator<[string, string]> {
  for (let start = 0, count = 0; start < form.length; count++) {
    if (count === MAX_PARAMETERS) throw malformed(`A form may have ${MAX_PARAMETERS} parameters.`)
    const pair = before('&', form.subarray(start))
    const name = before('=', pair)
    yield [decoded(name), decoded(pair.subarray(name.length + 1))]
    start += pair.length + 1
  }
}

function before(separator: string, bytes: Buffer): Buffer {
  const end = bytes.indexOf(separator)
  return end === -1 ? bytes : bytes.subarray(0, end)
}

/** By character code; NaN for what is no hexadecimal digit. */
const DIGITS = Array.from({ length: 256 }, (_, code) => Number.parseInt(String.fromCharCode(code), 16))

function decoded(encoded: Buffer): string {
  const bytes = Buffer.allocUnsafe(encoded.length)
  let size = 0
  for (let at = 0; at < encoded.length; at++) {
    let byte = encoded[at]!
    if (byte === PLUS) byte = SPACE
    else if (byte === PERCENT) byte = 16 * DIGITS[encoded[++at] ?? 0]! + DIGITS[encoded[++at] ?? 0]!
    if (Number.isNaN(byte)) throw malformed('A percent sign in the form is not followed by two hexadecimal digits.')
    bytes[size++] = byte
  }
  if (!isUtf8(bytes.subarray(0, size))) throw malformed('The form is not valid UTF-8.')
  return bytes.toString('utf8', 0, size)
}

function add(root: Parameter, name: string, text: string): void {
  if (name.length > MAX_NAME_LENGTH) throw malformed(`The name of a parameter may have ${MAX_NAME_LENGTH} characters.`)
  let parameter = root
  for (const step of name.split('.', MAX_DEPTH)) {
    const { children } = parameter
    parameter = children.get(step) ?? {
      name: parameter === root ? step : `${parameter.name}.${step}`,
      children: new Map(),
    }
    children.set(step, parameter)
  }
  // A signature does not cover the order of a URL's parameters, so that order must not choose among values.
  if ((parameter.text ?? text) !== text) throw malformed(`The parameter ${quoted(name)} has more than one value.`)
  parameter.text = text
}

function readValue(operation: string, { type, properties = {} }: Shape, parameter: Parameter): unknown {
  const { name, text = '' } = parameter
  if (type === 'string') return text
  if (type === 'integer') {
    if (/^[+-]?\d{1,15}$/.test(text)) return Number(text)
    throw invalidValue(name, text, 'Must be an integer.')
  }
  const members = Object.entries(properties).map(([member, shape]) => [
    member,
    readMember(operation, member, shape, parameter),
  ])
  return Object.fromEntries(members.filter(([, value]) => value !== undefined))
}

function readMember(operation: string, member: string, shape: Shape, { children }: Parameter): unknown {
  const itemShape = shape.items ?? Object.values(shape.patternProperties ?? {})[0]
  const itemName = itemShape === undefined ? member : itemNameOf(operation, member)
  const parameter = children.get(itemName) ?? children.get(member)
  if (parameter === undefined) return undefined
  if (itemShape === undefined) return readValue(operation, shape, parameter)
  if (shape.type === 'array') return itemsOf(parameter).map((item) => readValue(operation, itemShape, item))
  const entries = itemsOf(parameter).map((item) => [
    childOf(item, keyNameOf(itemName)).text ?? '',
    readValue(operation, itemShape, item.children.get('Value') ?? { name: item.name, children: new Map() }),
  ])
  return Object.fromEntries(entries)
}

/** In the order of their numbers. A single item needs no number, and SDKs send an empty text for an empty list. */
function itemsOf(parameter: Parameter): Parameter[] {
  const numbered = [...parameter.children].filter(([step]) => /^\d+$/.test(step))
  const items = numbered.sort(([a], [b]) => Number(a) - Number(b)).map(([, item]) => item)
  return parameter.text || items.length < parameter.children.size ? [parameter, ...items] : items
}

function childOf({ name, children }: Parameter, step: string): Parameter {
  const child = children.get(step)
  if (child === undefined) throw missingParameter(`${name}.${step}`)
  return child
}
