// The results and the progress in a request for acknowledgements. Both are kept as the JSON text that was sent.

import { type Static, type TObject, Type } from 'typebox'
import { MAX_PROGRESS_SIZE, MAX_RESULT_SIZE } from '../../../../broker/api/service-port.ts'
import type { JsonSource } from '../../../../client/records/json-source.ts'
import { CommonError, invalid } from '../../../errors.ts'
import { type Acknowledgement, MAX_REASON_SIZE } from '../../../queues/acknowledge.ts'

export const ReportFields = {
  result: Type.Optional(Type.Unknown({ description: `With success: any JSON of up to ${MAX_RESULT_SIZE} bytes` })),
  result_error: Type.Optional(
    Type.String({
      minLength: 1,
      maxLength: MAX_REASON_SIZE,
      description: 'Instead of result: why the result of a job that has succeeded cannot be stored',
    }),
  ),
  progress: Type.Optional(Type.Unknown({ description: `With renew: any JSON of up to ${MAX_PROGRESS_SIZE} bytes` })),
}
type Reports = Static<TObject<typeof ReportFields>>

const hasAny = ({ result, result_error, progress }: Reports): boolean =>
  result !== undefined || result_error !== undefined || progress !== undefined

/** `given` and `sourcesOf` have the request's entries. The sources are read only if an entry reports anything. */
export function withReports(entries: Acknowledgement[], given: readonly Reports[], sourcesOf: () => JsonSource[]) {
  if (!given.some(hasAny)) return entries
  const sources = sourcesOf()
  return entries.map((entry, at) => (hasAny(given[at]!) ? withReport(entry, given[at]!, sources[at]!) : entry))
}

function withReport(entry: Acknowledgement, given: Reports, source: JsonSource): Acknowledgement {
  const { result, result_error: error, progress } = given
  const isAlone = [result, error, progress].filter((field) => field !== undefined).length === 1
  if (isAlone && entry.status === 'renew' && progress !== undefined) {
    return { ...entry, progress: textOf(source, 'progress', MAX_PROGRESS_SIZE) }
  }
  if (!isAlone || entry.status !== 'success' || progress !== undefined) {
    throw invalid('Only the status success takes either result or result_error, and only renew takes progress.')
  }
  if (error !== undefined) return { ...entry, result: { kind: 'error', text: error } }
  return { ...entry, result: { kind: 'json', text: textOf(source, 'result', MAX_RESULT_SIZE) } }
}

function textOf(source: JsonSource, field: string, maxSize: number): string {
  const { text } = source.member(field)!
  const size = Buffer.byteLength(text)
  if (size > maxSize) throw new CommonError('too-large', `The ${field} has ${size} bytes; the limit is ${maxSize}.`)
  return text
}
