// milena schemas import: copies another registry through its REST API, with the same ids and versions.

import { type ImportPlan, planImport, writeImport } from '../../../client/registry/import/import.ts'
import { scopeName } from '../../../client/registry/import/plan-settings.ts'
import { readRegistry } from '../../../client/registry/import/reader.ts'
import { type Callable, retryingClient } from '../../../client/registry/import/retrying-client.ts'
import { UsageError } from '../../arguments.ts'
import { registryClient, registryFailure, sourceRegistryClient } from '../../connection/registry.ts'
import type { Context } from '../../context.ts'
import { CommandFailure, ExitCode } from '../../failure.ts'
import { countOf } from '../../output/units.ts'

export interface ImportOptions {
  readonly sourceConfig?: string
  readonly sourceCa?: string
  readonly exclude?: readonly string[]
  readonly settings: boolean
}

const LOGIN_HINT = [
  "The source's login is basic.auth.user.info=USER:PASSWORD or bearer.auth.token in the file of --source-config.",
  'If it may read schemas but not their configs and modes, add --no-settings.',
].join('\n')
const CONFLICT_HINT = 'Resolve the conflicts, or leave them out with --exclude SUBJECT or --no-settings.'

export async function importRegistry(context: Context, url: string, options: ImportOptions): Promise<void> {
  const { output, isDryRun } = context
  const host = await context.host()
  const from = await sourceRegistryClient(context, url, options.sourceConfig, options.sourceCa)
  const to = await registryClient(context)
  if (from.url === to.url) throw new UsageError(`${to.url} is both the source and the target; see --registry`)
  if ([from, to].some((one) => /\/contexts\/[^/]+$/.test(one.url))) {
    throw new UsageError('an import copies all contexts under their own names; give URLs without /contexts/NAME')
  }
  const retrying = (client: Callable) =>
    retryingClient(host, client, ({ message }) => output.progress(`Waiting: ${message}`))
  const target = retrying(to)
  // A wrong address or login should show before the source is read, which can take minutes.
  await target.call('GET', '/mode')
  const source = await readRegistry(retrying(from), {
    withSettings: options.settings,
    excluded: options.exclude ?? [],
    onProgress: (count) => output.progress(`Read ${count} versions of the source`),
  }).catch((error: unknown) => {
    const failure = registryFailure(error)
    if (failure === null) throw error
    const hint = failure.exitCode === ExitCode.DENIED ? LOGIN_HINT : undefined
    throw new CommandFailure(`the source cannot be read: ${failure.message}`, failure.exitCode, hint)
  })
  if (source.versions.length === 0) source.warnings.push('the source shows no schemas to this login')
  const plan = await planImport(source, target, (count) => output.progress(`Read ${count} versions here`))
  for (const warning of plan.warnings) output.warn(warning)
  if (plan.conflicts.length === 0 && !isDryRun) await write(context, plan, target, to.url)
  report(context, plan, source.versions.length)
  if (plan.conflicts.length > 0) throw new CommandFailure('nothing was imported', ExitCode.FAILED, CONFLICT_HINT)
}

const extentOf = ({ versions, settings }: ImportPlan) =>
  `${countOf(versions.length, 'version')} and ${countOf(settings.length, 'setting')}`

async function write(context: Context, plan: ImportPlan, target: Callable, url: string): Promise<void> {
  const { output } = context
  const total = plan.versions.length + plan.settings.length
  if (total > 0) await context.confirm(`Import ${extentOf(plan)} into ${url}?`)
  try {
    await writeImport(plan, target, (count) => output.progress(`Wrote ${count} of ${total}`))
  } catch (error) {
    output.note('The import is incomplete. The same command continues it.')
    throw error
  }
}

function report({ output, isDryRun }: Context, plan: ImportPlan, sourceCount: number): void {
  const { conflicts, warnings } = plan
  const versions = plan.versions.map(({ subject, version, id, deleted }) => ({ subject, version, id, deleted }))
  // Metadata and rules can hold secrets.
  const shown = ([name, value]: [string, unknown]) => (typeof value === 'object' ? name : `${name}=${value}`)
  const settings = plan.settings.map(({ scope, members }) => ({
    subject: scope || null,
    values: Object.entries(members).map(shown),
  }))
  output.result({ source_versions: sourceCount, versions, settings, conflicts, warnings, dry_run: isDryRun }, () => {
    for (const conflict of conflicts) output.line(`Conflict: ${conflict}.`)
    if (conflicts.length > 0) return
    for (const { subject, values } of settings) output.line(`For ${scopeName(subject ?? '')}: ${values.join(', ')}`)
    const done = isDryRun ? `Would import ${extentOf(plan)}` : `Imported ${extentOf(plan)}`
    output.line(`${done}. The source shows ${countOf(sourceCount, 'version')}.`)
  })
}
