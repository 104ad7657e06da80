// Reads the small files that configure the command, in the encodings that editors and shells save them in.

import { closeSync, openSync, readSync } from 'node:fs'
import { decodeBytes, encodingOf } from '../host/config-file.ts'
import { PropertiesSyntaxError, type PropertyEntry, parseEntries } from '../storage/java-properties.ts'
import { UsageError } from './arguments.ts'

/** Kafka's own server.properties has 6 KiB. */
const MAX_FILE_SIZE = 1024 * 1024

/** Also reads pipes, whose size is not known in advance. Throws UsageError. */
export function readSmallFile(path: string): Buffer {
  const bytes = Buffer.allocUnsafe(MAX_FILE_SIZE + 1)
  let size = 0
  try {
    const descriptor = openSync(path, 'r')
    try {
      for (let count = -1; count !== 0 && size < bytes.length; size += count) {
        count = readSync(descriptor, bytes, size, bytes.length - size, null)
      }
    } finally {
      closeSync(descriptor)
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    const reason = code === 'ENOENT' ? 'no such file' : code === 'EACCES' ? 'this user may not read it' : message
    throw new UsageError(`${path}: ${reason}`)
  }
  if (size > MAX_FILE_SIZE) throw new UsageError(`${path}: the file is larger than the limit of ${MAX_FILE_SIZE} bytes`)
  return bytes.subarray(0, size)
}

/** Standard input, which may be a socket that no path opens. Throws UsageError. */
export async function readSmallInput(): Promise<Buffer> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of process.stdin) {
    size += chunk.length
    if (size > MAX_FILE_SIZE) throw new UsageError(`the input is larger than the limit of ${MAX_FILE_SIZE} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}

/** `encoding` applies unless the file begins with the byte order mark of UTF-16. Throws UsageError. */
export function decodeText(path: string, bytes: Buffer, encoding: 'latin1' | 'utf8'): string {
  const text = encoding === 'latin1' && encodingOf(bytes) === 'utf-8' ? bytes.toString('latin1') : decodeBytes(bytes)
  const line = text.split('\n').findIndex((one) => /[\0\cZ]/.test(one)) + 1
  if (line === 0) return text
  throw new UsageError(`${path}, line ${line}: a control character shows that the file is not text; save it as UTF-8`)
}

/** An empty file is refused too: a failed download leaves one, and it would count as not given. Throws UsageError. */
export function readPemFile(path: string, content: 'certificate' | 'private key'): string {
  const text = decodeBytes(readSmallFile(path)).replaceAll('\ufeff', '')
  if (text.includes(`${content.toUpperCase()}-----`)) return text
  const reason =
    text.trim() === '' ? 'the file is empty' : 'it must be PEM text, with a line that begins with -----BEGIN'
  throw new UsageError(`${path} has no ${content}: ${reason}`)
}

/** Decodes as `decodeText` does. Throws UsageError. */
export function decodeProperties(path: string, bytes: Buffer, encoding: 'latin1' | 'utf8'): PropertyEntry[] {
  const text = decodeText(path, bytes, encoding)
  try {
    // Concatenated files have byte order marks at the start of later lines too.
    return parseEntries(text.replace(/^(\ufeff|\u00ef\u00bb\u00bf)+/gm, ''))
  } catch (error) {
    throw error instanceof PropertiesSyntaxError ? new UsageError(`${path}, ${error.message}`) : error
  }
}
