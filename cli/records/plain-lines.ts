// What `milena consume` prints by default: each value as a line. Nothing is altered or left out without a note:
//
//   a value that a line cannot carry      the record's JSON form, which `milena produce` recognizes; one note
//   a key or headers                      not printed; one note

import { type DecodedRecord, readableOf } from '../../client/payloads/decoder.ts'
import { formatRecord, isRecordLine } from '../../client/records/json-lines.ts'
import { textOf } from '../../client/records/record.ts'
import { escapeControlsInLines } from '../output/escape.ts'
import type { Output } from '../output/output.ts'

/** Line breaks, and the control characters of binary data. A tab and the escape that begins a colour are text. */
const NOT_IN_A_LINE = /[^\t -\uffff]/
const ESCAPE = '\x1b'

/** Whether the text would be read back from a line exactly. */
export const fitsInLine = (text: string): boolean =>
  !/^\ufeff|^[ \t]*$/.test(text) && text.isWellFormed() && !NOT_IN_A_LINE.test(text.replaceAll(ESCAPE, ''))

/** The text of a value that `milena produce` would read back from a line exactly; otherwise null. */
function lineOf({ value, decoded }: DecodedRecord): string | null {
  if (value === null || isRecordLine(value)) return null
  const text = decoded?.value === undefined ? textOf(value) : (readableOf(decoded.value)?.text ?? null)
  return text !== null && fitsInLine(text) ? text : null
}

export function plainLines(output: Output): (records: readonly DecodedRecord[]) => string {
  const noted = new Set<string>()
  const noteOnce = (text: string): void => {
    if (!noted.has(text)) output.note(text)
    noted.add(text)
  }
  const format = (record: DecodedRecord): string => {
    const line = lineOf(record)
    if (line === null) {
      noteOnce('milena: a value that is null, blank, binary or several lines is printed as a JSON record; see --format')
      const mayBeEncoded = record.value?.includes(0) && record.decoded?.value === undefined
      if (mayBeEncoded) noteOnce('milena: --decode reads values by their schemas, and --value-format reads numbers')
    } else if (record.key !== null || record.headers.length > 0) {
      noteOnce('milena: only values are printed; --json has the keys, headers and timestamps too')
    }
    return `${line ?? formatRecord(record)}\n`
  }
  return (records) => {
    const text = records.map(format).join('')
    return output.isTerminal ? escapeControlsInLines(text) : text
  }
}
