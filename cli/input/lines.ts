// Reads an input as lines of bytes, as they arrive. Unless it is raw, it must be text, which reads the same however it
// was saved: with byte order marks, in UTF-8 or UTF-16, with any line ending and with blank lines.

import { addAbortSignal, type Readable } from 'node:stream'
import { encodingOf } from '../../host/config-file.ts'
import { CommandFailure } from '../failure.ts'
import { lineCheck, type TextRules } from './not-lines.ts'

export interface Line {
  /** From 1; blank lines count. */
  readonly number: number
  readonly bytes: Buffer
}

export interface LineOptions extends TextRules {
  /** Splits at line feeds, and changes or skips nothing. */
  readonly isRaw?: boolean | undefined
  readonly signal?: AbortSignal | undefined
}

/** Kafka's default limit of a request. */
export const MAX_LINE_SIZE = 100 * 1024 * 1024
const [TAB, LF, CR, SPACE] = [0x09, 0x0a, 0x0d, 0x20]

/** Yields the lines of each chunk together. Rejects with CommandFailure, or with an AbortError. */
export async function* readLines(input: Readable, options: LineOptions = {}): AsyncGenerator<Line[]> {
  const { isRaw = false, signal } = options
  const check = lineCheck(options)
  let number = 0
  const linesOf = (pieces: readonly Buffer[]): Line[] => {
    const lines = pieces.map((bytes) => ({ number: ++number, bytes: isRaw ? bytes : cleaned(bytes) }))
    if (isRaw) return lines
    const filled = lines.filter(({ bytes }) => !isBlank(bytes))
    for (const line of filled) check(line.number, line.bytes)
    return filled
  }
  const chunks = chunksOf(signal === undefined ? input : addAbortSignal(signal, input))
  /** The pieces of a line whose end has not arrived. */
  let open: Buffer[] = []
  let openSize = 0
  for await (const chunk of isRaw ? chunks : asUtf8(chunks, () => number + 1)) {
    const pieces = split(chunk, LF)
    const rest = pieces.pop()!
    if (pieces.length > 0) {
      if (openSize > 0) pieces[0] = Buffer.concat([...open, pieces[0]!])
      open = []
      openSize = 0
      yield linesOf(pieces)
    }
    open.push(rest)
    openSize += rest.length
    if (openSize > MAX_LINE_SIZE) throw new CommandFailure(`line ${number + 1} is longer than ${MAX_LINE_SIZE} bytes`)
  }
  if (openSize === 0) return
  const last = Buffer.concat(open)
  // A lone CR ends a line only in an input without any line feed.
  yield linesOf(number === 0 && !isRaw ? split(last, CR) : [last])
}

const isBlank = (bytes: Uint8Array): boolean => bytes.every((byte) => byte === SPACE || byte === TAB)

const startsWithBom = (bytes: Uint8Array): boolean => bytes[0] === 0xef && bytes[1] === 0xbb && bytes[2] === 0xbf

/** Concatenated files have byte order marks on later lines too, and a file that was converted twice has two CRs. */
function cleaned(bytes: Buffer): Buffer {
  let line = bytes
  while (startsWithBom(line)) line = line.subarray(3)
  while (line.at(-1) === CR) line = line.subarray(0, -1)
  return line
}

function split(bytes: Buffer, separator: number): Buffer[] {
  const pieces: Buffer[] = []
  let start = 0
  for (let end = bytes.indexOf(separator); end !== -1; end = bytes.indexOf(separator, start)) {
    pieces.push(bytes.subarray(start, end))
    start = end + 1
  }
  pieces.push(bytes.subarray(start))
  return pieces
}

export async function* chunksOf(input: Readable): AsyncGenerator<Buffer> {
  try {
    yield* input
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error
    throw new CommandFailure(`the input cannot be read: ${error.message}`)
  }
}

/** Converts UTF-16 with a byte order mark. Any other bytes pass unchanged, valid UTF-8 or not. */
async function* asUtf8(chunks: AsyncGenerator<Buffer>, lineNumber: () => number): AsyncGenerator<Buffer> {
  let head = Buffer.alloc(0)
  while (head.length < 2 && !head.includes(LF)) {
    const { done, value } = await chunks.next()
    if (done) break
    head = Buffer.concat([head, value])
  }
  const encoding = encodingOf(head)
  if (encoding === 'utf-8') {
    yield head
    return yield* chunks
  }
  const decoder = new TextDecoder(encoding, { fatal: true })
  const convert = (chunk?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
    } catch {
      throw new CommandFailure(`line ${lineNumber()} or a later one is not valid UTF-16; save the input as UTF-8`)
    }
  }
  yield convert(head)
  for await (const chunk of chunks) yield convert(chunk)
  yield convert()
}
