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
    let index = 0
    do {
      const piece = await decoder.decodeSome(records, index)
      index += piece.length
      for (const record of piece) {
        for (const part of [record.decoded?.key, record.decoded?.value]) {
          if (part !== undefined && 'error' in part) report(record, part.error)
        }
      }
      yield piece
    } while (index < records.length)
  }
}

export const isDecodingAsked = ({ decode, keyFormat, valueFormat }: DecodingOptions, context: Context): boolean =>
  decode === true || (keyFormat ?? valueFormat ?? context.options.registry) !== undefined
