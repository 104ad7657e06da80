// The options with which `milena produce` encodes the text of keys and values.

import { type Command, Option } from 'commander'
import { type Encode, schemaEncoder } from '../../client/payloads/encoder.ts'
import { type Part, subjectOf, WRITE_FORMATS, type WriteFormat } from '../../client/payloads/formats.ts'
import { encodePlain } from '../../client/payloads/plain.ts'
import { UsageError } from '../arguments.ts'
import { registryClient, schemaFinder } from '../connection/registry.ts'
import type { Context } from '../context.ts'
import { integer } from '../options.ts'

type Named<Suffix extends string, Value> = { readonly [Name in `${Part}${Suffix}`]?: Value }
export type EncodingOptions = Named<'Format', WriteFormat> &
  Named<'Subject' | 'Message', string> &
  Named<'Version', number>

export interface Encoder {
  readonly format: WriteFormat
  readonly encode: Encode
}

export type Encoders = Readonly<Record<Part, Encoder | undefined>>

export function addEncodingOptions(command: Command): void {
  for (const part of ['value', 'key']) {
    command
      .addOption(new Option(`--${part}-format <format>`, `Encode the text of each ${part}`).choices(WRITE_FORMATS))
      .option(`--${part}-subject <subject>`, `Encode by this subject's schema (default: TOPIC-${part})`)
      .option(`--${part}-version <number>`, "The subject's version (default: the latest)", integer(1))
      .option(`--${part}-message <name>`, "The Protobuf message (default: the schema's first)")
  }
}

/** Looks up the schemas, so that a missing one is reported before any input is read. */
export async function openEncoders(topic: string, options: EncodingOptions, context: Context): Promise<Encoders> {
  const encoderOf = async (part: Part): Promise<Encoder | undefined> => {
    const [subject, version, message] = [
      options[`${part}Subject`],
      options[`${part}Version`],
      options[`${part}Message`],
    ]
    const namesSchema = (subject ?? version ?? message) !== undefined
    const format = options[`${part}Format`] ?? (namesSchema ? 'schema' : undefined)
    if (format === 'schema') {
      const schemas = await schemaFinder(await registryClient(context), context)
      const choice = { subject: subject ?? subjectOf(topic, part), version, message }
      return { format, encode: await schemaEncoder(schemas, part, choice) }
    }
    if (namesSchema) throw new UsageError(`the format ${format} has no subject, version or message`)
    return format && { format, encode: (text) => encodePlain(format, text, `the ${part}`) }
  }
  const encoders = { key: await encoderOf('key'), value: await encoderOf('value') }
  if (context.options.registry !== undefined && (encoders.key ?? encoders.value) === undefined) {
    context.output.warn('nothing is encoded by a schema without --value-format schema or --key-format schema')
  }
  return encoders
}
