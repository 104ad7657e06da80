// Turns a line of the input of `milena produce` into a record.

import { invalidArgument } from '../../client/errors.ts'
import { isRecordLine, parseRecord } from '../../client/records/json-lines.ts'
import { type OutgoingRecord, textOf } from '../../client/records/record.ts'
import { kcatRecord } from './kcat-line.ts'

export interface LineForm {
  /** Every line is a record in JSON. */
  readonly isJson: boolean
  /** Every line is a value, even one that looks like a record in JSON. */
  readonly isRaw: boolean
  readonly keySeparator: Buffer | undefined
}

/** Throws ClientError of the kind `invalid`. */
export function lineToRecord(line: Buffer, { isJson, isRaw, keySeparator }: LineForm): OutgoingRecord {
  if (isJson || (!isRaw && isRecordLine(line))) {
    const ofKcat = isRecordLine(line) ? null : kcatRecord(line)
    if (ofKcat !== null) return ofKcat
    const text = textOf(line)
    if (text === null) throw invalidArgument('not valid UTF-8; save the input as UTF-8')
    return parseRecord(text)
  }
  if (keySeparator === undefined) return { value: line }
  const at = line.indexOf(keySeparator)
  if (at === -1) throw invalidArgument(`the key separator ${JSON.stringify(keySeparator.toString())} is missing`)
  return { key: line.subarray(0, at), value: line.subarray(at + keySeparator.length) }
}
