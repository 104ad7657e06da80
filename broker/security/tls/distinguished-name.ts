// The subject of a certificate as Java's X500Principal.getName() writes it (RFC 2253), because ACLs and super.users
// hold these names. Node's own `subject` differs in order, keywords and escapes.
//
//   CN=alice,OU=a\, b+OU=c,1.2.840.113549.1.9.1=#16036140 …    last RDN first; other attributes as OID and hex DER

const KEYWORDS: Readonly<Record<string, string>> = {
  '2.5.4.3': 'CN',
  '2.5.4.6': 'C',
  '2.5.4.7': 'L',
  '2.5.4.8': 'ST',
  '2.5.4.9': 'STREET',
  '2.5.4.10': 'O',
  '2.5.4.11': 'OU',
  '0.9.2342.19200300.100.1.1': 'UID',
  '0.9.2342.19200300.100.1.25': 'DC',
}

/** By tag: UTF8String, PrintableString, T61String, IA5String, GeneralString and BMPString. */
const ENCODINGS: Readonly<Record<number, 'utf8' | 'latin1' | 'utf16be'>> = {
  12: 'utf8',
  19: 'latin1',
  20: 'latin1',
  22: 'latin1',
  27: 'latin1',
  30: 'utf16be',
}
const VERSION_TAG = 0xa0
const EXTENSIONS_TAG = 0xa3
/** After the serial number, the signature algorithm, the issuer and the validity. */
const SUBJECT_INDEX = 4

export class MalformedCertificate extends Error {}

interface Element {
  readonly tag: number
  readonly contents: Buffer
  /** With the tag and the length. */
  readonly encoded: Buffer
}

function elementsOf(bytes: Buffer): Element[] {
  const elements: Element[] = []
  for (let start = 0; start < bytes.length;) {
    const first = bytes[start + 1] ?? 0
    const lengthSize = first < 0x80 ? 0 : first - 0x80
    const contentsStart = start + 2 + lengthSize
    if (first === 0x80 || lengthSize > 3 || contentsStart > bytes.length) throw new MalformedCertificate('invalid DER')
    const end = contentsStart + (lengthSize === 0 ? first : bytes.readUIntBE(start + 2, lengthSize))
    if (end > bytes.length) throw new MalformedCertificate('invalid DER')
    elements.push({
      tag: bytes[start]!,
      contents: bytes.subarray(contentsStart, end),
      encoded: bytes.subarray(start, end),
    })
    start = end
  }
  return elements
}

function childrenOf(element: Element | undefined): Element[] {
  if (element === undefined) throw new MalformedCertificate('a field is missing')
  return elementsOf(element.contents)
}

function oidOf(bytes: Buffer): string {
  const arcs: bigint[] = []
  let arc = 0n
  for (const byte of bytes) {
    arc = (arc << 7n) | BigInt(byte & 0x7f)
    if (byte >= 0x80) continue
    arcs.push(arc)
    arc = 0n
  }
  const [combined = 0n, ...rest] = arcs
  const first = combined < 80n ? combined / 40n : 2n
  return [first, combined - first * 40n, ...rest].join('.')
}

function textOf({ tag, contents }: Element): string | null {
  const encoding = ENCODINGS[tag]
  if (encoding !== 'utf16be') return encoding === undefined ? null : contents.toString(encoding)
  return contents.length % 2 === 0 ? Buffer.from(contents).swap16().toString('utf16le') : null
}

function escaped(text: string): string {
  const characters = [...text.replace(/[,=+<>#;"\\]/g, '\\$&').replaceAll('\0', '\\00')]
  const isText = (character: string) => character !== ' ' && character !== '\r'
  const [first, last] = [characters.findIndex(isText), characters.findLastIndex(isText)]
  return characters.map((character, index) => (index < first || index > last ? `\\${character}` : character)).join('')
}

function attributeOf(attribute: Element): string {
  const [type, value] = childrenOf(attribute)
  if (type === undefined || value === undefined) throw new MalformedCertificate('an attribute has no value')
  const oid = oidOf(type.contents)
  const keyword = KEYWORDS[oid]
  const text = keyword === undefined ? null : textOf(value)
  return `${keyword ?? oid}=${text === null ? `#${value.encoded.toString('hex')}` : escaped(text)}`
}

const fieldsOf = (certificate: Uint8Array) => childrenOf(childrenOf(elementsOf(Buffer.from(certificate))[0])[0])

/** The value of an extension; null if there is none. Takes and returns DER. Throws MalformedCertificate. */
export function extensionOf(certificate: Uint8Array, oid: string): Buffer | null {
  const field = fieldsOf(certificate).find(({ tag }) => tag === EXTENSIONS_TAG)
  const extensions = field === undefined ? [] : childrenOf(childrenOf(field)[0]).map(childrenOf)
  return extensions.find(([type]) => type !== undefined && oidOf(type.contents) === oid)?.at(-1)?.contents ?? null
}

/** Takes DER. Throws MalformedCertificate. */
export function subjectOf(certificate: Uint8Array): string {
  const fields = fieldsOf(certificate)
  const subject = fields[SUBJECT_INDEX + (fields[0]?.tag === VERSION_TAG ? 1 : 0)]
  const names = childrenOf(subject).map((name) => childrenOf(name).map(attributeOf).join('+'))
  return names.reverse().join(',')
}
