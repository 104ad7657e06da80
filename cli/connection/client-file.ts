// The file of --command-config: a Kafka client's properties, under the names of the Java client or of librdkafka.
// A property is resolved only when it is asked for, so a mistake in one that the command does not use stops nothing.

import { splitList } from '../../broker/config/config-row.ts'
import type { Properties } from '../../broker/config/properties.ts'
import { misreadUtf8 } from '../../broker/config/value-mistakes.ts'
import { UsageError } from '../arguments.ts'
import type { Environment } from '../environment.ts'
import { fillPlaceholders, providerValue } from '../providers.ts'
import { decodeProperties, decodeText, readSmallFile } from '../text-file.ts'
import { isLibrdkafkaFile, SYNONYMS } from './librdkafka.ts'

export interface Surroundings {
  readonly environment: Environment
  warn(text: string): void
}

/** Methods take the Java client's names, and throw UsageError. */
export class ClientFile {
  /** Without a file there are no properties. */
  readonly path: string | undefined
  readonly environment: Environment
  readonly #warn: Surroundings['warn']
  readonly #written: Properties
  /** A provider may read a pipe, which gives its contents only once. */
  readonly #resolved = new Map<string, string | undefined>()

  constructor(path: string | undefined, { environment, warn }: Surroundings) {
    this.path = path
    this.environment = environment
    this.#warn = warn
    this.#written = path === undefined ? {} : readProperties(path)
  }

  get keys(): string[] {
    return Object.keys(this.#written)
  }

  /** The key that the file has for a property. The Java client's name wins. */
  keyOf(name: string): string {
    const synonyms = SYNONYMS.filter(({ means }) => means === name).map((one) => one.name)
    return [name, ...synonyms].find((key) => this.#written[key]?.trim()) ?? name
  }

  get(name: string): string | undefined {
    if (!this.#resolved.has(name)) this.#resolved.set(name, this.#resolve(name))
    return this.#resolved.get(name)
  }

  /** The properties whose names begin with the prefix. */
  section(prefix: string): Map<string, string> {
    const names = this.keys.map((key) => SYNONYMS.find(({ name }) => name === key)?.means ?? key)
    const wanted = names.filter((name) => name.startsWith(prefix))
    return new Map(wanted.map((name) => [name, this.get(name) ?? '']))
  }

  warn(text: string): void {
    this.#warn(`${this.path}: ${text}`)
  }

  #resolve(name: string): string | undefined {
    const key = this.keyOf(name)
    const written = Object.hasOwn(this.#written, key) ? this.#written[key] : undefined
    if (written === undefined) return undefined
    if (misreadUtf8(written) !== null) {
      this.warn(`${key} is UTF-8, but is read as ISO-8859-1, as Kafka reads it; write non-ASCII characters as \\uXXXX`)
    }
    const convert = SYNONYMS.find((one) => one.name === key)?.convert
    try {
      const value = this.#filled(key, written).trim()
      return convert === undefined ? value : convert(value)
    } catch (error) {
      throw error instanceof UsageError ? new UsageError(`${this.path}: ${key}: ${error.message}`) : error
    }
  }

  /** As in Kafka, a placeholder of an undeclared provider is literal text. It may be part of a password. */
  #filled(key: string, written: string): string {
    const declared = splitList(this.#written['config.providers'] ?? '')
    return fillPlaceholders(written, (placeholder) => {
      if (declared.includes(placeholder.alias)) return providerValue(placeholder, this.#written, this.environment)
      this.warn(`${key} has a placeholder that is taken literally, because config.providers does not list its provider`)
      return placeholder.text
    })
  }
}

function readProperties(path: string): Properties {
  const bytes = readSmallFile(path)
  const text = decodeText(path, bytes, 'utf8')
  // Kafka's tools read the file as ISO-8859-1.
  const entries = isLibrdkafkaFile(text)
    ? decodeProperties(path, Buffer.from(text.replaceAll('\\', '\\\\')), 'utf8')
    : decodeProperties(path, bytes, 'latin1')
  return Object.fromEntries(entries.map(({ key, value }) => [key, value]))
}
