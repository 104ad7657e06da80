// Habits from shells, YAML and INI files that a .properties value takes literally: quotes, trailing comments, `~` and
// variables. In a path any of them would silently start an empty cluster in a directory with an odd name.

import { assignedProperty } from './unknown-keys.ts'

type Rule = readonly [pattern: RegExp, reason: string]

const VALUE_RULES: readonly Rule[] = [
  [/^["'`“”„‘’«]|["'`“”‘’»]$/, 'quotes are part of the value; remove them'],
  [
    /(^|\s)(#|!|;|\/\/(\s|$)|\/\*)|\s\/\//,
    'a comment after a value is part of the value; put it on its own line, starting with #',
  ],
  [/\$\{[^}]*\}|\{\{.*\}\}/, 'it has an unresolved placeholder; milena serve resolves those of config.providers'],
  [/\p{Cc}/u, 'it has a control character; in a file, write / or \\\\ instead of \\'],
  [/[\p{Cf}\u00a0\ufffd]/u, 'it has an invisible or undecodable character; type it again'],
  [/^[=:>]/, 'it begins with a second separator; write key=value'],
]

const PATH_RULES: readonly Rule[] = [
  [/^~/, '~ is not expanded; write the full path'],
  [/(^|[/\\])\$[A-Za-z_(]|%[A-Za-z_]\w*%/, 'variables are not expanded; write the full path, or use config.providers'],
  [/#/, 'a comment after a value is part of the value; put it on its own line, starting with #'],
  [/^[a-z]{2,}:\//i, 'write a path, not a URL'],
  [/^[[<]|;|\s\.{0,2}\/|(?<!^[A-Za-z]):\.{0,2}\//, 'write plain paths, separated by commas'],
  process.platform === 'win32'
    ? [/^[A-Za-z]:(?![/\\])/, 'the backslashes are lost; in a file, write / or \\\\ instead of \\']
    : [/^[A-Za-z]:|\\/, 'it is a Windows path, and this is not Windows'],
]

export const DIRECTORY_PROPERTIES: readonly string[] = ['log.dirs', 'log.dir', 'metadata.log.dir']

/** Why the value is probably not what its author meant; null if nothing suggests that. */
export function valueMistake(value: string): string | null {
  const text = (misreadUtf8(value) ?? value).trim()
  const second = assignedProperty(text)
  return firstReason(VALUE_RULES, text) ?? (second === undefined ? null : `put ${second} on a line of its own`)
}

/** As valueMistake, for one directory. */
export function pathMistake(path: string): string | null {
  return valueMistake(path) ?? firstReason(PATH_RULES, path)
}

function firstReason(rules: readonly Rule[], text: string): string | null {
  return rules.find(([pattern]) => pattern.test(text))?.[1] ?? null
}

/** The text that was meant, if `value` is non-ASCII UTF-8 that was read as ISO-8859-1; otherwise null. */
export function misreadUtf8(value: string): string | null {
  if (!/[\u00c2-\u00f4]/.test(value) || /[\u0100-\uffff]/.test(value)) return null
  const decoded = Buffer.from(value, 'latin1').toString('utf8')
  return decoded.includes('\ufffd') ? null : decoded
}
