// The property names of librdkafka, which kcat and the Python and .NET clients use, as those of Kafka's Java client.
// Source: librdkafka's reference of properties.

import { readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { UsageError } from '../arguments.ts'
import { readPemFile } from '../text-file.ts'

interface Synonym {
  readonly name: string
  /** The Java client's name. */
  readonly means: string
  /** Returns undefined if the value asks for the default. Throws UsageError. */
  readonly convert?: (value: string) => string | undefined
}

export const SYNONYMS: readonly Synonym[] = [
  { name: 'metadata.broker.list', means: 'bootstrap.servers' },
  { name: 'sasl.mechanisms', means: 'sasl.mechanism' },
  { name: 'sasl.oauthbearer.client.id', means: 'sasl.oauthbearer.client.credentials.client.id' },
  { name: 'sasl.oauthbearer.client.secret', means: 'sasl.oauthbearer.client.credentials.client.secret' },
  { name: 'ssl.ca.pem', means: 'ssl.truststore.certificates' },
  { name: 'ssl.ca.location', means: 'ssl.truststore.certificates', convert: readAuthorities },
  { name: 'ssl.certificate.pem', means: 'ssl.keystore.certificate.chain' },
  {
    name: 'ssl.certificate.location',
    means: 'ssl.keystore.certificate.chain',
    // The file may have the key too, which ssl.key.location then names again.
    convert: (path) => blocksOf(readPemFile(path, 'certificate'), 'CERTIFICATE'),
  },
  { name: 'ssl.key.pem', means: 'ssl.keystore.key' },
  {
    name: 'ssl.key.location',
    means: 'ssl.keystore.key',
    convert: (path) => blocksOf(readPemFile(path, 'private key'), 'PRIVATE KEY'),
  },
]

const OWN_NAMES = [...SYNONYMS.map(({ name }) => name), 'sasl.username', 'sasl.password']
const JAVA_NAMES = /^(sasl\.jaas\.config|ssl\.truststore\..*|config\.providers)$/

/** librdkafka's files are UTF-8 and have no escapes. A file that is written for both clients counts as Java's. */
export function isLibrdkafkaFile(text: string): boolean {
  const keys = text.split(/[\r\n]/).map((line) => /[\w.#!]+/.exec(line)?.[0] ?? '')
  return keys.some((key) => OWN_NAMES.includes(key)) && !keys.some((key) => JAVA_NAMES.test(key))
}

/** Warnings about TLS properties that would change what librdkafka trusts, and have no effect here. */
export function unsupportedTls(property: (key: string) => string | undefined): string[] {
  const warnings: string[] = []
  if (/^(false|f|0)$/i.test(property('enable.ssl.certificate.verification') ?? '')) {
    const advice = "name the broker's authority, or its self-signed certificate, in ssl.ca.location"
    warnings.push(`enable.ssl.certificate.verification is ignored, because certificates are always verified; ${advice}`)
  }
  if (property('ssl.crl.location')) warnings.push('ssl.crl.location is ignored: revocation lists are not checked')
  return warnings
}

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
