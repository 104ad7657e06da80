// A Kafka client's properties, under the names of the Java client or of librdkafka. A property is resolved only when
// it is asked for, so a mistake in one that is not used stops nothing.

import { LoginError } from '../../../client/connection/login-error.ts'
import type { Properties } from '../../config/properties.ts'
import { SYNONYMS } from './librdkafka.ts'

const PROTOCOLS = ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL']

export const fileRefusal = (key: string, instead: string): LoginError =>
  new LoginError(`${key} names a file, which only the command line reads; give ${instead}`)

/** Methods take the Java client's names. */
export abstract class ClientProperties {
  /** Whether the properties may name files of this machine. */
  abstract readonly mayNameFiles: boolean
  /** What messages call the properties; undefined if the user has given none. */
  readonly path: string | undefined
  protected readonly written: Properties
  readonly #warn: (text: string) => void
  /** A provider may read a pipe, which gives its contents only once. */
  readonly #resolved = new Map<string, string | undefined>()

  constructor(path: string | undefined, written: Properties, warn: (text: string) => void) {
    this.path = path
    this.written = written
    this.#warn = warn
  }

  get keys(): string[] {
    return Object.keys(this.written)
  }

  /** The key that the file has for a property. The Java client's name wins. */
  keyOf(name: string): string {
    const synonyms = SYNONYMS.filter(({ means }) => means === name).map((one) => one.name)
    return [name, ...synonyms].find((key) => this.written[key]?.trim()) ?? name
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

  /** undefined if none is named. Throws LoginError. */
  protocol(): string | undefined {
    const named = this.get('security.protocol')?.toUpperCase()
    if (named === undefined || PROTOCOLS.includes(named)) return named
    throw new LoginError(`${this.path}: security.protocol must be one of ${PROTOCOLS.join(', ')}`)
  }

  /** Says so if the properties were evidently meant to secure the connection, and do not. */
  unusedSecurity(): string | undefined {
    const key = this.keys.find((one) => /security.protocol\W*$|^(ssl|sasl)\./i.test(one))
    if (key === undefined || this.protocol() !== undefined) return undefined
    return `${key} has no effect, because no key is named security.protocol`
  }

  /** The value of a key as it counts; undefined if it asks for the default. */
  protected abstract expand(key: string, written: string): string | undefined

  #resolve(name: string): string | undefined {
    const key = this.keyOf(name)
    return Object.hasOwn(this.written, key) ? this.expand(key, this.written[key]!) : undefined
  }
}
