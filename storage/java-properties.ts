// The format of java.util.Properties, which server.properties and meta.properties are written in.

export interface PropertyEntry {
  readonly key: string
  readonly value: string
  /** The value as it is written, with its backslashes. */
  readonly rawValue: string
  /** The line on which the entry begins, counted from 1. */
  readonly line: number
}

export class PropertiesSyntaxError extends Error {
  override readonly name = 'PropertiesSyntaxError'
}

/** If a key occurs twice, the last value wins. Throws PropertiesSyntaxError. */
export function parseProperties(text: string): Record<string, string> {
  return Object.fromEntries(parseEntries(text).map(({ key, value }) => [key, value]))
}

/** All entries in the order of the text, duplicates included. Throws PropertiesSyntaxError. */
export function parseEntries(text: string): PropertyEntry[] {
  return [...logicalLines(text)].map(({ content, line }) => {
    // The key ends at the first `=`, `:` or blank that is not escaped.
    const [, key = '', rawValue = ''] = /^((?:\\.|[^\\=: \t\f])*)[ \t\f]*[=:]?[ \t\f]*(.*)$/s.exec(content) ?? []
    return { key: unescaped(key, line), value: unescaped(rawValue, line), rawValue, line }
  })
}

/** Skips comments and blank lines, and joins a line that ends in an odd number of backslashes with the next one. */
function* logicalLines(text: string): Iterable<{ content: string; line: number }> {
  let content = ''
  let line = 0
  for (const [index, physical] of text.split(/\r\n|\r|\n/).entries()) {
    const part = physical.replace(/^[ \t\f]+/, '')
    if (content === '') {
      if (part === '' || part.startsWith('#') || part.startsWith('!')) continue
      line = index + 1
    }
    const continues = trailingBackslashes(part) % 2 === 1
    content += continues ? part.slice(0, -1) : part
    if (continues) continue
    yield { content, line }
    content = ''
  }
  if (content !== '') yield { content, line }
}

function trailingBackslashes(text: string): number {
  let count = 0
  while (text[text.length - 1 - count] === '\\') count++
  return count
}

const CONTROL_ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', f: '\f' }

function unescaped(text: string, line: number): string {
  return text.replace(/\\(?:u([0-9a-fA-F]{4})|(.?))/gs, (_, hex: string | undefined, letter: string) => {
    if (hex !== undefined) return String.fromCharCode(Number.parseInt(hex, 16))
    if (letter !== 'u') return CONTROL_ESCAPES[letter] ?? letter
    const advice = 'in a path, write / or \\\\ instead of \\'
    throw new PropertiesSyntaxError(`line ${line}: \\u must be followed by four hex digits; ${advice}`)
  })
}

/** Escapes a value so that Java reads it back unchanged. */
export function escapeValue(value: string): string {
  return value
    .replaceAll(/[\\=:#!]|^ /g, '\\$&')
    .replaceAll(/[^ -~]/g, (character) => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`)
}
