// What the commands of `milena schemas` share: the registry, and the parsers of subjects, versions and schema files.

import { type Command, InvalidArgumentError, Option } from 'commander'
import { RegistryError } from '../../../client/registry/registry-client.ts'
import {
  FORMAT_NAMES,
  isSubjectName,
  type Reference,
  type SchemaDraft,
  type SchemaType,
  Subjects,
} from '../../../client/registry/subjects.ts'
import { MAX_SCHEMA_SIZE } from '../../../schemas/limits.ts'
import { UsageError } from '../../arguments.ts'
import { registryClient } from '../../connection/registry.ts'
import type { Context } from '../../context.ts'
import { integer, repeated } from '../../options.ts'
import { decodeText, readSmallFile } from '../../text-file.ts'

export type Version = number | 'latest'

export interface DraftOptions {
  readonly type?: SchemaType
  readonly reference?: readonly Reference[]
}

export async function openSubjects(context: Context): Promise<Subjects> {
  const client = await registryClient(context)
  return new Subjects({
    call: (method, path, call) => client.call(method, path, call),
    codeOf: (error) => (error instanceof RegistryError ? error.errorCode : null),
  })
}

export function subjectName(text: string): string {
  if (!isSubjectName(text)) throw new InvalidArgumentError('Write the name of a subject, such as orders-value.')
  return text
}

export function versionName(text: string): Version {
  if (text !== 'latest' && !/^\d+$/.test(text)) throw new InvalidArgumentError('Write a number, or latest.')
  return text === 'latest' ? text : integer(1)(text)
}

/** An option whose value is one of `choices`, in any letter case. */
export function choiceOption(flags: string, description: string, choices: readonly string[]): Option {
  return new Option(flags, description).choices(choices).argParser((text) => {
    if (!choices.includes(text.toUpperCase())) throw new InvalidArgumentError(`Choose from ${choices.join(', ')}.`)
    return text.toUpperCase()
  })
}

function reference(text: string): Reference {
  const [, name, subject, version] = /^([^=]+)=(.+):(\d+)$/.exec(text) ?? []
  if (name === undefined) throw new InvalidArgumentError('Write NAME=SUBJECT:VERSION.')
  return { name, subject: subjectName(subject!), version: integer(1)(version!) }
}

export function withDraftOptions(command: Command): Command {
  const description = "The default is that of a file .avsc or .proto, or else the subject's"
  return command
    .addOption(choiceOption('--type <type>', description, Object.keys(FORMAT_NAMES)))
    .option(
      '--reference <name=subject:version>',
      'A schema that this one uses; may be repeated, and is not inherited from earlier versions',
      repeated(reference),
    )
}

/** `path` is `-` for the standard input. Rejects with UsageError. */
export async function readDraft(
  subjects: Subjects,
  subject: string,
  path: string,
  { type, reference: references = [] }: DraftOptions,
): Promise<SchemaDraft> {
  const bytes = path === '-' ? await readStandardInput() : readSmallFile(path)
  const schema = decodeText(path, bytes, 'utf8')
  if (schema.includes('\ufffd')) throw new UsageError(`${path} is not valid UTF-8; save it as UTF-8`)
  if (schema.trim() === '') throw new UsageError(`${path === '-' ? 'the standard input' : path} is empty`)
  const ofExtension = /\.avsc$/i.test(path) ? 'AVRO' : /\.proto$/i.test(path) ? 'PROTOBUF' : undefined
  const schemaType = type ?? ofExtension ?? (await subjects.find(subject, 'latest'))?.schemaType
  if (schemaType === undefined) throw new UsageError('give the format with --type avro, protobuf or json')
  return { schemaType, schema, references }
}

async function readStandardInput(): Promise<Buffer> {
  const chunks: Buffer[] = []
  let size = 0
  for await (const chunk of process.stdin) {
    size += chunk.length
    if (size > MAX_SCHEMA_SIZE) throw new UsageError(`the schema is larger than the limit of ${MAX_SCHEMA_SIZE} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks)
}
