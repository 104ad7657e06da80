// Reads a server.properties, and finds the mistakes that show only in the way the file is written.

import { existsSync } from 'node:fs'
import { splitList } from '../broker/config/config-row.ts'
import { printable } from '../broker/config/properties.ts'
import { isBrokerProperty, similarProperty } from '../broker/config/unknown-keys.ts'
import { DIRECTORY_PROPERTIES, misreadUtf8 } from '../broker/config/value-mistakes.ts'
import { escapeValue, type PropertyEntry } from '../storage/java-properties.ts'
import { UsageError } from './arguments.ts'
import { decodeProperties, readSmallFile } from './text-file.ts'

export interface ConfigFile {
  readonly properties: Readonly<Record<string, string>>
  readonly warnings: readonly string[]
}

/** Properties for which `isReplaced` is true are not used, so their mistakes do not count. Throws UsageError. */
export function readConfigFile(path: string, isReplaced: (name: string) => boolean): ConfigFile {
  // Kafka reads the file as ISO-8859-1. Another encoding would name other directories than Kafka does.
  const entries = decodeProperties(path, read(path), 'latin1')
  checkFormat(path, entries)
  const warnings = entries.length === 0 ? [`${path} sets no properties`] : []
  const latest = new Map<string, PropertyEntry>()
  for (const entry of entries.filter(({ key }) => !isReplaced(key))) {
    const earlier = latest.get(entry.key)
    if (earlier !== undefined && earlier.value.trim() !== entry.value.trim() && isBrokerProperty(entry.key)) {
      warnings.push(`${path}, line ${entry.line}: ${entry.key} replaces the different value on line ${earlier.line}`)
    }
    latest.set(entry.key, entry)
  }
  for (const entry of latest.values()) {
    const where = `${path}, line ${entry.line}: ${entry.key}`
    checkBackslashes(where, entry)
    const warning = encodingWarning(entry)
    if (warning !== null) warnings.push(`${where} ${warning}`)
  }
  const properties = Object.fromEntries([...latest].map(([key, { value }]) => [key, value]))
  return { properties, warnings: warnings.map(printable) }
}

function read(path: string): Buffer {
  try {
    return readSmallFile(path)
  } catch (error) {
    if (!(error instanceof UsageError)) throw error
    throw new UsageError(`${error.message}; name a server.properties, or write key=value`)
  }
}

/** YAML, XML and any other text also parse as properties, all of them unknown. */
function checkFormat(path: string, entries: readonly PropertyEntry[]): void {
  const odd = entries.find(({ key }) => !/^[\w-]+(\.[\w-]+)+$/.test(key))
  if (odd === undefined || entries.some(({ key }) => isBrokerProperty(key) || similarProperty(key) !== undefined))
    return
  const found = `line ${odd.line} has the key '${printable(odd.key.slice(0, 40))}', and no line sets a broker property`
  throw new UsageError(`${path} is not a server.properties: ${found}; write key=value, as in num.partitions=3`)
}

/** The parser drops a single backslash, so `data\kafka` would name the directory `datakafka`. */
function checkBackslashes(where: string, { key, value, rawValue }: PropertyEntry): void {
  if (!DIRECTORY_PROPERTIES.includes(key) || !/\\[^u :=#!]/.test(rawValue.replaceAll('\\\\', ''))) return
  if (splitList(value).every((directory) => existsSync(directory))) return
  const reason = 'a single backslash is an escape character; write / or \\\\ instead'
  throw new UsageError(printable(`${where}=${rawValue} would name the directory ${value}: ${reason}`))
}

function encodingWarning({ key, value, rawValue }: PropertyEntry): string | null {
  const meant = /[^\0-\x7f]/.test(rawValue) && isBrokerProperty(key) ? misreadUtf8(value) : null
  if (meant === null) return null
  const misread = 'is written in UTF-8 but is read as ISO-8859-1, as Kafka reads it'
  const advice = 'write non-ASCII characters as \\uXXXX'
  // The value of any other property may be a secret.
  if (!DIRECTORY_PROPERTIES.includes(key)) return `${misread}; ${advice}`
  return `${misread}, so the directory is ${value}; for ${meant}, move the data and ${advice}: ${escapeValue(meant)}`
}
