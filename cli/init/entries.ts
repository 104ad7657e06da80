// Reads the files of `milena init` as named entries, and merges changes into them without losing anybody's edits.
//
// An entry is a property, a setting of the administrator's profile, or a trusted certificate. Any other file is a
// single entry.

import { createHash } from 'node:crypto'
import { tryJson } from '../../protocol/json.ts'
import { PropertiesSyntaxError, parseEntries } from '../../storage/java-properties.ts'
import { UsageError } from '../arguments.ts'
import { ADMIN } from './settings.ts'

/** The values are as they are written in the file. */
export type Entries = Record<string, string | undefined>

interface Syntax {
  /** Whether commas separate the items of a value. */
  readonly hasLists: boolean
  read(text: string): Entries
  /** undefined removes the entry. */
  set(text: string, key: string, value: string | undefined): string
}

const appended = (text: string, more: string): string => (/[^\n]$/.test(text) ? `${text}\n` : text) + more

const properties: Syntax = {
  hasLists: true,
  read: (text) => Object.fromEntries(parseEntries(text).map(({ key, rawValue }) => [key, rawValue.trim()])),
  set(text, key, value) {
    const written = value === undefined ? '' : `${key}=${value}\n`
    const found = parseEntries(text).filter((entry) => entry.key === key)
    if (found.length === 0) return appended(text, written)
    const lines = text.split(/(?<=\n|\r(?!\n))/)
    for (const { line } of found) {
      let end = line
      while (/(?<!\\)(\\\\)*\\[\r\n]+$/.test(lines[end - 1] ?? '')) end++
      lines.fill('', line - 1, end)
    }
    return lines.with(found[0]!.line - 1, written).join('')
  },
}

const profile: Syntax = {
  hasLists: true,
  read(text) {
    const settings = Object.entries(tryJson(text)?.profiles?.[ADMIN] ?? {})
    return Object.fromEntries(settings.map(([key, value]) => [key, String(value)]))
  },
  set(text, key, value) {
    const file = JSON.parse(text)
    file.profiles[ADMIN][key] = value
    return `${JSON.stringify(file, null, 2)}\n`
  },
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]*-----END CERTIFICATE-----\s*/g
const nameOf = (pem: string): string =>
  `the certificate ${createHash('sha256').update(pem.replace(/\s/g, '')).digest('hex').slice(0, 16)}`

export const certificatesIn = (text: string): string[] =>
  (text.match(CERTIFICATE) ?? []).map((pem) => `${pem.replaceAll('\r', '').trim()}\n`)

const trustStore: Syntax = {
  hasLists: false,
  read: (text) => Object.fromEntries(certificatesIn(text).map((pem) => [nameOf(pem), pem])),
  set(text, key, value = '') {
    const others = text.replace(CERTIFICATE, (pem) => (nameOf(pem) === key ? '' : pem))
    return appended(others, value)
  },
}

const whole: Syntax = {
  hasLists: false,
  read: (text) => ({ 'the content': text }),
  set: (_text, _key, value = '') => value,
}

const SYNTAXES = new Map([
  ['server.properties', properties],
  ['client.properties', properties],
  ['profiles.json', profile],
  ['ca.pem', trustStore],
])
const syntaxOf = (path: string): Syntax => SYNTAXES.get(path.split('/').at(-1)!) ?? whole

/** Throws UsageError. */
export function entriesOf(path: string, text: string): Entries {
  const syntax = syntaxOf(path)
  if (syntax !== whole && text.includes('\0')) throw new UsageError(`${path} is binary or UTF-16; save it as UTF-8`)
  try {
    return syntax.read(text)
  } catch (error) {
    throw error instanceof PropertiesSyntaxError ? new UsageError(`${path}, ${error.message}`) : error
  }
}

export const changedKeys = (before: Entries, after: Entries): string[] =>
  Object.keys({ ...before, ...after }).filter((key) => before[key] !== after[key])

/**
 * Makes the changes from `base` to `next` in `text`. An entry that `text` has changed in another way stays as it is,
 * and is returned as a conflict. Throws UsageError.
 */
export function merge(path: string, text: string, base: Entries, next: Entries) {
  const syntax = syntaxOf(path)
  const own = entriesOf(path, text)
  const merged = { text, conflicts: [] as string[] }
  for (const key of changedKeys(base, next).filter((one) => own[one] !== next[one])) {
    const list = syntax.hasLists ? mergedList(own[key], base[key], next[key]) : null
    const value = own[key] === base[key] ? next[key] : list
    if (value === null) merged.conflicts.push(key)
    else merged.text = syntax.set(merged.text, key, value)
  }
  return merged
}

/** null if an item that is to be replaced has been edited. */
function mergedList(...values: (string | undefined)[]): string | null {
  const [own, base, next] = values.map((value) => value?.split(/\s*,\s*/))
  if (own === undefined || base === undefined || next === undefined) return null
  const removed = base.filter((item) => !next.includes(item))
  const added = next.filter((item) => !base.includes(item) && !own.includes(item))
  if (added.length > 0 && !removed.every((item) => own.includes(item))) return null
  // A new item takes the place of an old one, because the first listener is special.
  const kept = own.flatMap((item) => (removed.includes(item) ? added.splice(0, 1) : item))
  return [...kept, ...added].join()
}
