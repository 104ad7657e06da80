// Makes users' text safe to show: a control character could move the cursor, retitle the window or forge a row.

/** C0 and C1 controls, line and paragraph separators, and the characters that change the direction of text. */
const UNSAFE = /[\p{Cc}\u2028\u2029\p{Bidi_Control}]/gu
const NAMED: Readonly<Record<string, string>> = { '\n': '\\n', '\r': '\\r', '\t': '\\t' }

const escaped = (one: string): string => NAMED[one] ?? `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`

/** The result is one line. Within a JSON string, the escapes are JSON's. */
export const escapeControls = (text: string): string => text.replace(UNSAFE, escaped)

/** Like `escapeControls`, but line feeds and tabs stay. */
export const escapeControlsInLines = (text: string): string =>
  text.replace(UNSAFE, (one) => (one === '\n' || one === '\t' ? one : escaped(one)))

/** Quotes a word of a command that the user may paste into a shell. */
export const shellWord = (word: string): string =>
  /^[\w.:=,@/-]+$/.test(word) ? word : `'${word.replaceAll("'", `'\\''`)}'`
