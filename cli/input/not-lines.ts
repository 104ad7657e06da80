// Recognizes input that splitting into lines would destroy: binary data, and one document of several lines.

import { isUtf8 } from 'node:buffer'
import { CommandFailure } from '../failure.ts'
import { jsonLineCheck } from './broken-json.ts'

export interface TextRules {
  /** Its bytes may be control characters. */
  readonly keySeparator?: Buffer | undefined
  /** The lines are wanted even if they look like one document. */
  readonly isAnyText?: boolean | undefined
  /** A line that was meant as JSON must be valid. */
  readonly checksJson?: boolean | undefined
  /** Otherwise text in another encoding passes, with a warning. */
  readonly needsUtf8?: boolean | undefined
  /** The caller judges a line that is not UTF-8, so there is no warning. */
  readonly isAnyEncoding?: boolean | undefined
  readonly onWarning?: ((text: string) => void) | undefined
}

const [TAB, FF, SPACE] = [0x09, 0x0c, 0x20]
/** The delimiter of FIX and Hive, bell, vertical tab, CR, the escape of colours, and ASCII's separators. */
const CONTROLS_OF_TEXT = [0x01, 0x07, 0x0b, 0x0d, 0x1b, 0x1c, 0x1d, 0x1e, 0x1f]
/** Terminal output has backspaces and shifts too. It may be in any encoding, or be cut within a character. */
const CONTROLS_OF_TERMINALS = [...CONTROLS_OF_TEXT, 0x08, 0x0e, 0x0f]
const ESCAPE_SEQUENCE = '\x1b['
/** After this many lines of UTF-8 the input is known to be text, and a stray control character must not end a pipe. */
const LINES_OF_PROOF = 100
/** Each is tried on the first line, and then on the first two. */
const DOCUMENT_STARTS: readonly (readonly [RegExp, string])[] = [
  [/^[[{][\s[{]*$|^[[\s]*\{\s*".*[[{,]$/, 'a JSON document'],
  [/^(\/\/|\/\*|#|```).*\n[[{]$/, 'a JSON document'],
  [/^<\?xml [^>]*>$|^(<\?xml [^>]*>)?<[a-z][^<>]*(?<!\/)>\n(\s+<|<\/)/i, 'an XML document'],
  [/^-----BEGIN [A-Z\d ]+-----$/, 'a PEM block'],
]

const notLines = (problem: string): CommandFailure =>
  new CommandFailure(`${problem}; --whole sends the input as one message, and --raw splits it at line feeds anyway`)

/** Returns a check for the lines of one input that are not blank, in their order. The check throws CommandFailure. */
export function lineCheck(rules: TextRules): (number: number, line: Buffer) => void {
  const { keySeparator, needsUtf8, onWarning } = rules
  const delimiters = [TAB, FF, ...(keySeparator ?? [])]
  const mayBeDocument = keySeparator === undefined && !rules.isAnyText
  const checkJson = rules.checksJson ? jsonLineCheck(onWarning) : null
  const firstLines: string[] = []
  let unicodeCount = 0
  let hasWarned = false
  let hasWarnedOfControl = false
  return (number, line) => {
    const isUnicode = isUtf8(line)
    const byte = strayControl(line, delimiters, isUnicode)
    if (byte !== undefined) {
      const hex = `0x${byte.toString(16).padStart(2, '0')}`
      if (!isUnicode || unicodeCount < LINES_OF_PROOF)
        throw notLines(`line ${number} is not text: it has the byte ${hex}. Decompress the input, or save it as UTF-8`)
      if (!hasWarnedOfControl) onWarning?.(`line ${number} has the control character ${hex}, which is kept`)
      hasWarnedOfControl = true
    }
    if (isUnicode) unicodeCount++
    if (mayBeDocument && firstLines.length < 2) {
      firstLines.push(line.toString().trimEnd())
      checkNoDocument(firstLines.join('\n').trimStart())
    }
    if (isUnicode) checkJson?.(number, line.toString())
    if (isUnicode || hasWarned || rules.isAnyEncoding) return
    if (needsUtf8) throw notUtf8(`line ${number}`)
    onWarning?.(`line ${number} is not UTF-8, and its bytes are kept; if the input is binary, it needs --whole`)
    hasWarned = true
  }
}

/** The first control character that a line of text would not have. */
function strayControl(line: Buffer, delimiters: readonly number[], isUnicode: boolean): number | undefined {
  let allowed: readonly number[] | undefined
  for (let at = 0; at < line.length; at++) {
    const byte = line[at]!
    if (byte >= SPACE || delimiters.includes(byte)) continue
    allowed ??= line.includes(ESCAPE_SEQUENCE) ? CONTROLS_OF_TERMINALS : isUnicode ? CONTROLS_OF_TEXT : []
    if (!allowed.includes(byte)) return byte
  }
  return undefined
}

export const notUtf8 = (place: string): CommandFailure =>
  new CommandFailure(`${place} is not valid UTF-8; a queue takes JSON or text, so convert it, or encode it in base64`)

function checkNoDocument(start: string): void {
  const kind = DOCUMENT_STARTS.find(([pattern]) => pattern.test(start))?.[1]
  if (kind !== undefined) throw notLines(`the input is ${kind} of several lines`)
}
