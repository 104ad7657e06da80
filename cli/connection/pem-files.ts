// Reads the PEM files that librdkafka's properties name.

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '../arguments.ts'
import { readPemFile } from '../text-file.ts'

/** By property. Each returns undefined if the value asks for the default, and throws UsageError. */
export const PEM_READERS: ReadonlyMap<string, (path: string) => string | undefined> = new Map([
  ['ssl.ca.location', readAuthorities],
  // The file may have the key too, which ssl.key.location then names again.
  ['ssl.certificate.location', (path) => blocksOf(readPemFile(path, 'certificate'), 'CERTIFICATE')],
  ['ssl.key.location', (path) => blocksOf(readPemFile(path, 'private key'), 'PRIVATE KEY')],
])

/** `probe` stands for the system's authorities. In a directory, OpenSSL reads the files that are named by a hash. */
function readAuthorities(path: string): string | undefined {
  if (path === 'probe') return undefined
  const names = namesInDirectory(path)?.filter((name) => /^[\da-f]{8}\.\d+$/.test(name))
  if (names === undefined) return readPemFile(path, 'certificate')
  if (names.length === 0) throw new UsageError(`${path} has no certificates with hashed names; name a file instead`)
  const files = names.map((name) => join(path, name)).filter((file) => statSync(file, { throwIfNoEntry: false }))
  return files.map((file) => readPemFile(file, 'certificate')).join('\n')
}

function namesInDirectory(path: string): string[] | undefined {
  try {
    return readdirSync(path)
  } catch {
    return undefined // Reading the path as a file succeeds, or reports the reason.
  }
}

/** An incomplete block stays, so that the reader of the store reports it. */
function blocksOf(pem: string, label: string): string {
  const blocks = pem.split(/(?=-----BEGIN )/)
  return blocks.filter((block) => /^-----BEGIN ([^-]*)/.exec(block)?.[1]?.endsWith(label)).join('\n')
}
