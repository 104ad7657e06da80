// How `milena consume` decodes keys and values. A terminal gets them decoded by their schemas without being asked. A
// pipe or a file does not, because scripts rely on the bytes.

import { type DecodedRecord, Decoder } from '../../client/payloads/decoder.ts'
import type { ReadFormat } from '../../client/payloads/formats.ts'
import type { ConsumedRecord } from '../../client/records/record.ts'
import { optionalRegistryClient, schemaFinder } from '../connection/registry.ts'
import type { Context } from '../context.ts'
import { ExitCode } from '../failure.ts'

export interface DecodingOptions {
  readonly decode?: boolean
  readonly keyFormat?: ReadFormat
  readonly valueFormat?: ReadFormat
}

export type Decoding = (records: readonly ConsumedRecord[]) => AsyncGenerator<DecodedRecord[]>

/** A topic in the wrong format would otherwise get a warning for each record. */
const MAX_WARNINGS = 10
/** Characters. A few bytes can decode to megabytes, so the output is written in pieces. */
const MAX_PIECE_SIZE = 1024 * 1024

/** `showsKeys` is false if the output has no keys, which are then not worth a look-up or a warning. */
export async function openDecoding(options: DecodingOptions, showsKeys: boolean, context: Context): Promise<Decoding> {
  const { keyFormat = 'auto', valueFormat = 'auto' } = options
  const client = await optionalRegistryClient(context)
  const { clock } = await context.host()
  const schemas =
    client === null ? 'no schema registry is given; add --registry URL' : await schemaFinder(client, context)
  const decoder = new Decoder({
    formats: { key: showsKeys ? keyFormat : undefined, value: valueFormat },
    schemas,
    clock,
  })
  const reasons = new Set<string>()
  const report = ({ topic, partition, offset }: ConsumedRecord, reason: string): void => {
    if (isDecodingAsked(options, context)) context.exitCode = ExitCode.FAILED
    if (reasons.has(reason) || reasons.size > MAX_WARNINGS) return
    const place = `${topic}, partition ${partition}, offset ${offset}`
    const isLast = reasons.add(reason).size > MAX_WARNINGS
    context.output.warn(isLast ? 'more records cannot be decoded; --json gives each reason' : `${place}: ${reason}`)
  }
  return async function* (records) {
    let piece: DecodedRecord[] = []
    let size = 0
    for (const record of records) {
      const result = await decoder.decode(record)
      piece.push(result)
      for (const part of [result.decoded?.key, result.decoded?.value]) {
        if (part !== undefined && 'error' in part) report(record, part.error)
        else size += part?.text.length ?? 0
      }
      if (size < MAX_PIECE_SIZE) continue
      yield piece
      piece = []
      size = 0
    }
    yield piece
  }
}

export const isDecodingAsked = ({ decode, keyFormat, valueFormat }: DecodingOptions, context: Context): boolean =>
  decode === true || (keyFormat ?? valueFormat ?? context.options.registry) !== undefined
