// Turns a line of the input of `milena produce` into a record.

import { invalidArgument } from '../../client/errors.ts'
import { type Part, schemaHeaderOf } from '../../client/payloads/formats.ts'
import { isRecordLine, parseRecord } from '../../client/records/json-lines.ts'
import { JsonSource } from '../../client/records/json-source.ts'
import { type OutgoingRecord, textOf } from '../../client/records/record.ts'
import type { Encoder, Encoders } from './encoding.ts'
import { kcatRecord } from './kcat-line.ts'

export interface LineForm {
  /** Every line is a record in JSON. */
  readonly isJson: boolean
  /** Every line is a value, even one that looks like a record in JSON. */
  readonly isRaw: boolean
  readonly keySeparator: Buffer | undefined
  readonly encoders: Encoders
}

/** Throws ClientError of the kind `invalid`. */
export function lineToRecord(line: Buffer, { isJson, isRaw, keySeparator, encoders }: LineForm): OutgoingRecord {
  if (isJson || (!isRaw && isRecordLine(line))) {
    const ofKcat = isRecordLine(line) ? null : kcatRecord(line)
    if (ofKcat !== null) return encoded(ofKcat, encoders)
    const text = textOf(line)
    if (text === null) throw invalidArgument('not valid UTF-8; save the input as UTF-8')
    return encoded(parseRecord(text), encoders, text)
  }
  if (keySeparator === undefined) return encoded({ value: line }, encoders)
  const at = line.indexOf(keySeparator)
  if (at === -1) throw invalidArgument(`the key separator ${JSON.stringify(keySeparator.toString())} is missing`)
  return encoded({ key: line.subarray(0, at), value: line.subarray(at + keySeparator.length) }, encoders)
}

/** Of a record in JSON, the decoded form is encoded if it is there. Otherwise base64 stands for the final bytes. */
function encoded(record: OutgoingRecord, encoders: Encoders, json?: string): OutgoingRecord {
  if (encoders.key === undefined && encoders.value === undefined) return record
  const members = json === undefined ? undefined : new JsonSource(json).members()
  const result = { ...record }
  for (const part of ['key', 'value'] as const) {
    const [encoder, bytes, decoded] = [encoders[part], record[part], members?.get(`${part}_decoded`)?.text]
    if (encoder === undefined || !bytes) continue
    if (decoded === undefined && members?.get(`${part}_encoding`)?.text === '"base64"') continue
    result[part] = encoder.encode(decoded === undefined ? textToEncode(bytes, part) : textFor(encoder, decoded))
    // Readers would prefer the header to the schema id that the data now begins with.
    result.headers = result.headers?.filter(({ key }) => key !== schemaHeaderOf(part))
  }
  return result
}

const textFor = ({ format }: Encoder, json: string): string =>
  format !== 'schema' && format !== 'json' && json.startsWith('"') ? JSON.parse(json) : json

function textToEncode(bytes: Uint8Array, part: Part): string {
  const text = textOf(bytes)
  if (text === null) throw invalidArgument(`the ${part} is not UTF-8, so it cannot be encoded in another format`)
  return text
}
