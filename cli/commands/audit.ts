// milena audit: lists the events of the audit log, and verifies its hash chains.

import { createReadStream } from 'node:fs'
import { createInterface } from 'node:readline'
import { type Command, Option } from 'commander'
import { type AuditReport, verifyAuditLog } from '../../broker/security/audit/verify.ts'
import { type AuditEvent, type AuditFields, OUTCOMES, summaryOf, textOf } from '../../client/audit/events.ts'
import { type AuditFilter, matchesFilter } from '../../client/audit/filter.ts'
import { followAudit, isTrailMissing, lineOf, scanAudit } from '../../client/audit/trail.ts'
import { readRecords } from '../../client/records/reader.ts'
import { AUDIT_TOPIC } from '../../protocol/internal-topics.ts'
import { UsageError } from '../arguments.ts'
import type { Context } from '../context.ts'
import { CommandFailure, ExitCode } from '../failure.ts'
import { examples, integer, TIME_FORMS, time } from '../options.ts'
import { snakeCase, toJson } from '../output/json.ts'
import { type Column, cellText } from '../output/table.ts'
import { QueueNames } from './queue-resources.ts'

interface ListOptions extends Pick<AuditFilter, 'user' | 'operation' | 'resource' | 'outcome'> {
  readonly from?: number
  readonly until?: number
  readonly projectId?: string
  readonly limit: number
  readonly follow?: boolean
}

const MAX_LIMIT = 1_000_000
/** Between two reports of progress. */
const RECORDS_PER_SCAN = 20_000

const COLUMNS: readonly Column<AuditEvent>[] = [
  ['TIME', (event) => event.time],
  ['USER', (event) => event.user],
  ['HOST', (event) => event.clientHost],
  ['OPERATION', (event) => event.operation],
  ['OUTCOME', (event) => event.outcome],
  ['DETAILS', detailsOf],
]

export function register(audit: Command, context: Context): void {
  const list = audit
    .command('list')
    .description('List who did what, and who was refused, the newest first')
    .option('--from <time>', `Only events since then: ${TIME_FORMS}`, time)
    .option('--until <time>', 'Only events up to then', time)
    .option('--user <name>', 'Only this user or principal')
    .option('--operation <text>', 'Only operations whose name contains this, such as topic')
    .option('--resource <text>', 'Only events with a resource that contains this')
    .addOption(new Option('--outcome <outcome>', 'Only this outcome').choices(OUTCOMES))
    .option('--project-id <id>', "Only REST calls under this project's paths")
    .option('-n, --limit <count>', 'At most this many', integer(0, MAX_LIMIT), 50)
    .addOption(
      new Option('-f, --follow', 'Print the oldest first, and wait for more; with --json, one object a line').conflicts(
        'until',
      ),
    )
    .action((options: ListOptions) => listEvents(context, options).catch(explainMissingTrail))
  examples(list, 'milena audit list --user alice --from -1h', 'milena audit list --outcome denied --follow')

  const verify = audit
    .command('verify')
    .description('Check that no record was changed, removed, inserted or reordered')
    .argument('[file]', `The records of ${AUDIT_TOPIC}, one a line. Default: the standard input`)
    .option('--from-broker', 'Read the records from the cluster; --bootstrap and --profile imply it without a file')
    .action((file: string | undefined, { fromBroker }: { fromBroker?: boolean }) =>
      verifyRecords(context, file, fromBroker === true).catch(explainMissingTrail),
    )
  examples(verify, 'milena audit verify --from-broker', 'milena audit verify audit.jsonl')
}

function explainMissingTrail(error: unknown): never {
  if (!isTrailMissing(error)) throw error
  const hint = 'Set milena.audit.enable=true on every node. A node with a REST listener has it by default.'
  throw new CommandFailure('this cluster has no audit log', ExitCode.NOT_FOUND, hint)
}

function detailsOf(event: AuditEvent): string {
  const { acl, reason, errors, count } = event
  const why = acl === null ? reason : `by the ACL ${textOf(acl)}`
  const error = errors[0]?.['error'] ?? errors[0]?.['status']
  return [summaryOf(event), why, error, count > 1 && `${count} times`].filter(Boolean).join('; ')
}

/** Changes the first resource of each event, which is the one that a line shows. */
async function withQueueNames(context: Context, events: readonly AuditEvent[]): Promise<AuditEvent[]> {
  const values = events.flatMap(({ resources: [first = {}] }) => Object.values(first).map(String))
  const names = await QueueNames.of(context, values)
  const named = (fields: AuditFields) =>
    Object.fromEntries(
      Object.entries(fields).map(([member, value]) => [member, typeof value === 'string' ? names.label(value) : value]),
    )
  return events.map((event) => ({
    ...event,
    resources: event.resources.map((one, at) => (at === 0 ? named(one) : one)),
  }))
}

async function listEvents(context: Context, options: ListOptions): Promise<void> {
  const { from: fromMs, until: toMs, projectId: project, limit, follow, ...texts } = options
  const matches = (event: AuditEvent) => matchesFilter(event, { fromMs, toMs, project, ...texts })
  const { output } = context
  const client = await context.kafka()
  const signal = context.interruption()
  const scanBelow = (before: bigint | undefined, wanted: number) =>
    scanAudit(client, { matches, limit: wanted, before, fromMs, maxRecords: RECORDS_PER_SCAN, signal })
  let scan = await scanBelow(undefined, limit)
  const { events, endOffset } = scan
  while (scan.next !== null && events.length < limit) {
    output.progress(`${events.length} events found, ${scan.remaining} records left`)
    scan = await scanBelow(scan.next, limit - events.length)
    for (const event of scan.events) events.push(event)
  }
  if (follow !== true) {
    const shown = await withQueueNames(context, events)
    output.result(events.map(jsonOf), () => output.table(shown, COLUMNS, 'No events match.'))
    if (scan.next !== null && !output.isJson) output.note('There may be older events; raise --limit to see them.')
    return
  }
  for await (const event of followAudit(client, events.at(-1)?.offset ?? endOffset, signal)) {
    if (!matches(event)) continue
    const [shown = event] = await withQueueNames(context, [event])
    const line = output.isJson ? toJson(jsonOf(event)) : COLUMNS.map(([, cell]) => cellText(cell(shown))).join('  ')
    await output.write(`${line}\n`)
  }
}

/** With the names that the REST API uses. */
function jsonOf({ isForwarded, project, resources, errors, ...same }: AuditEvent) {
  return Object.assign({}, snakeCase({ ...same, projectId: project, forwarded: isForwarded }), { resources, errors })
}

async function verifyRecords(context: Context, file: string | undefined, fromBroker: boolean): Promise<void> {
  const { output, options } = context
  if (fromBroker && file !== undefined) throw new UsageError('give a file or --from-broker, not both')
  // Environment variables and a default profile do not count: they would make a pipe's records go unchecked.
  const namesCluster = [options.bootstrap, options.profile, options.commandConfig].some((one) => one !== undefined)
  const readsBroker = fromBroker || (namesCluster && file === undefined)
  const report = await (readsBroker ? verifyAuditLog(brokerLines(context)) : verifyFile(context, file))
  const { isIntact, recordCount, chains, problems } = report
  output.result(snakeCase(report), () => {
    for (const { node, chain, firstSequence, lastSequence, lastHash } of chains) {
      output.line(`node ${node}, chain ${chain}: records ${firstSequence} to ${lastSequence}, last hash ${lastHash}`)
    }
    for (const problem of problems) output.line(problem)
    const verdict = recordCount === 0 ? 'no audit records were read' : `${recordCount} records, intact`
    output.line(isIntact ? verdict : 'NOT intact')
  })
  if (!isIntact || recordCount === 0) context.exitCode = ExitCode.FAILED
}

async function* brokerLines(context: Context): AsyncGenerator<string> {
  for await (const record of readRecords(await context.kafka(), AUDIT_TOPIC)) {
    context.output.progress(`verified up to offset ${record.offset}`)
    yield lineOf(record)
  }
}

async function verifyFile({ output }: Context, file: string | undefined): Promise<AuditReport> {
  if (file === undefined && process.stdin.isTTY)
    output.note('Reading the standard input; --from-broker reads the cluster.')
  const input = file === undefined ? process.stdin : createReadStream(file)
  try {
    return await verifyAuditLog(createInterface({ input, crlfDelay: Number.POSITIVE_INFINITY }))
  } catch (error) {
    if (!(error instanceof Error && 'syscall' in error)) throw error
    throw new UsageError(`cannot read ${file ?? 'the standard input'}: ${error.message}`)
  }
}
