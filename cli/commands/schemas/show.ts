// The commands of `milena schemas` that only read: list, show, versions and diff.

import type { Command } from 'commander'
import { difference, type Hunk, layOut } from '../../../client/registry/schema-text.ts'
import { FORMAT_NAMES, type SchemaDraft, type SubjectVersion } from '../../../client/registry/subjects.ts'
import { UsageError } from '../../arguments.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { examples, integer } from '../../options.ts'
import { escapeControls, escapeControlsInLines } from '../../output/escape.ts'
import { snakeCase } from '../../output/json.ts'
import {
  type DraftOptions,
  openSubjects,
  readDraft,
  subjectName,
  type Version,
  versionName,
  withDraftOptions,
} from './arguments.ts'

const MARKS = { kept: ' ', removed: '-', added: '+' } as const

export function registerReads(schemas: Command, context: Context): void {
  examples(schemas.command('list').alias('ls'), 'milena schemas list --prefix orders')
    .description('List the subjects with their latest versions')
    .option('--prefix <text>', 'Only subjects whose names begin with this')
    .option('--deleted', 'List the names of the soft-deleted subjects instead')
    .action((options: { prefix?: string; deleted?: boolean }) =>
      options.deleted ? listDeleted(context, options.prefix) : list(context, options.prefix),
    )

  examples(
    schemas.command('show').alias('describe'),
    'milena schemas show orders-value > order.avsc',
    'milena schemas show --id 7',
  )
    .description('Print a schema')
    .argument('[subject]', '', subjectName)
    .argument('[version]', 'The default is latest', versionName)
    .option('--id <id>', 'The schema with this id, instead of a subject', integer(0))
    .option('--deleted', 'Also if the version is soft-deleted')
    .action((subject: string | undefined, version: Version = 'latest', options: { id?: number; deleted?: boolean }) => {
      if (subject !== undefined && options.id === undefined) return show(context, subject, version, options.deleted)
      if (subject === undefined && options.id !== undefined) return showById(context, options.id)
      throw new UsageError('give either a subject or --id')
    })

  examples(schemas.command('versions'), 'milena schemas versions orders-value')
    .description('List the versions of a subject')
    .argument('<subject>', '', subjectName)
    .option('--deleted', 'Include the soft-deleted ones')
    .action((subject: string, options: { deleted?: boolean }) => versions(context, subject, options.deleted))

  examples(
    withDraftOptions(schemas.command('diff')),
    'milena schemas diff orders-value',
    'milena schemas diff orders-value 1 3',
    'milena schemas diff orders-value --file order.avsc',
  )
    .description('Show how two versions differ, or a version and a file')
    .argument('<subject>', '', subjectName)
    .argument('[from]', 'The default is the version before the latest, or with --file the latest', versionName)
    .argument('[to]', 'The default is latest', versionName)
    .option('--file <path>', 'Compare with this schema; - is the standard input')
    .action((subject: string, from: Version | undefined, to: Version | undefined, options: DiffOptions) =>
      diff(context, subject, from, to, options),
    )
}

const summaryOf = ({ schema: _, ...summary }: SubjectVersion) => summary

async function list(context: Context, prefix: string | undefined): Promise<void> {
  const { output } = context
  const rows = (await (await openSubjects(context)).latestVersions(prefix)).map(summaryOf)
  output.result(snakeCase(rows), () =>
    output.table(
      rows,
      [
        ['SUBJECT', (row) => row.subject],
        ['TYPE', (row) => row.schemaType],
        ['VERSION', (row) => row.version],
        ['ID', (row) => row.id],
      ],
      'There are no subjects.',
    ),
  )
}

async function listDeleted(context: Context, subjectPrefix: string | undefined): Promise<void> {
  const { output } = context
  const names = await (await openSubjects(context)).names({ subjectPrefix, deletedOnly: true })
  const rows = names.map((subject) => ({ subject }))
  output.result(rows, () => output.table(rows, [['SUBJECT', (row) => row.subject]], 'There are no deleted subjects.'))
}

async function show(context: Context, subject: string, version: Version, deleted?: boolean): Promise<void> {
  const found = await (await openSubjects(context)).version(subject, version, deleted)
  await printSchema(context, found, `Version ${found.version} of ${subject}, with the id ${found.id}`)
}

async function showById(context: Context, id: number): Promise<void> {
  const subjects = await openSubjects(context)
  const found = { id, ...(await subjects.schema(id)), versions: await subjects.usesOf(id) }
  const uses = found.versions.map(({ subject, version }) => `version ${version} of ${subject}`)
  await printSchema(context, found, `The id ${id}, which is ${uses.join(' and ') || 'in no subject'}`)
}

/** Only the schema goes to the standard output, so that it can be saved as a file. */
async function printSchema({ output }: Context, schema: SchemaDraft, title: string): Promise<void> {
  if (output.isJson) return output.json(snakeCase(schema))
  const references = schema.references.map(({ name, subject, version }) => `Reference: ${name}=${subject}:${version}`)
  for (const line of [`${title}, in ${FORMAT_NAMES[schema.schemaType]}`, ...references]) {
    output.note(escapeControls(line))
  }
  const text = `${layOut(schema)}\n`
  await output.write(output.isTerminal ? escapeControlsInLines(text) : text)
}

async function versions(context: Context, subject: string, deleted = false): Promise<void> {
  const { output } = context
  const subjects = await openSubjects(context)
  const rows: (ReturnType<typeof summaryOf> & { deleted: boolean })[] = []
  for (const version of await subjects.versions(subject, deleted)) {
    const live = await subjects.find(subject, version)
    rows.push({ ...summaryOf(live ?? (await subjects.version(subject, version, true))), deleted: live === null })
  }
  output.result(snakeCase(rows), () =>
    output.table(rows, [
      ['VERSION', (row) => row.version],
      ['ID', (row) => row.id],
      ['TYPE', (row) => row.schemaType],
      ['STATE', (row) => (row.deleted ? 'deleted' : 'active')],
      ['REFERENCES', (row) => row.references.map((one) => `${one.subject}:${one.version}`).join(', ') || null],
    ]),
  )
}

type DiffOptions = DraftOptions & { readonly file?: string }

async function diff(
  context: Context,
  subject: string,
  from: Version | undefined,
  to: Version | undefined,
  { file, ...options }: DiffOptions,
): Promise<void> {
  if (file !== undefined && to !== undefined) throw new UsageError('give either a second version or --file')
  const { output } = context
  const subjects = await openSubjects(context)
  const start = from ?? (file === undefined ? (await subjects.versions(subject)).at(-2) : 'latest')
  if (start === undefined) throw new CommandFailure(`${subject} has only one version`, ExitCode.NOT_FOUND)
  const older = await subjects.version(subject, start)
  const newer: SchemaDraft & { version?: number } =
    file === undefined
      ? await subjects.version(subject, to ?? 'latest')
      : await readDraft(subjects, subject, file, options)
  const hunks = difference(older, newer)
  if (output.isJson) return output.json(snakeCase({ subject, from: older.version, to: newer.version ?? null, hunks }))
  if (hunks.length === 0) return output.note('The schemas are the same.')
  output.line(`--- ${subject}, version ${older.version}`)
  output.line(`+++ ${file ?? `${subject}, version ${newer.version}`}`)
  await output.write(escapeControlsInLines(hunks.map(hunkText).join('')))
}

/** In the unified format of diff. */
function hunkText({ fromLine, toLine, lines }: Hunk): string {
  const countWithout = (left: string) => lines.filter(({ change }) => change !== left).length
  const head = `@@ -${fromLine},${countWithout('added')} +${toLine},${countWithout('removed')} @@\n`
  return head + lines.map(({ change, text }) => `${MARKS[change]}${text}\n`).join('')
}
