// Copies what was read from any registry into Milena's. An import keeps no state: it writes the difference between the
// two, one version or setting at a time, so running it again continues it.

import { contextOf } from '../../../schemas/contexts.ts'
import { ENTRY_OVERHEAD } from '../../../schemas/limits.ts'
import { RegistryError } from '../registry-client.ts'
import { pathOf } from '../subjects.ts'
import { planSettings, readOnlyConflicts, type SettingChange } from './plan-settings.ts'
import { type Findings, planVersions } from './plan-versions.ts'
import { type Contents, type ListedVersion, readRegistry } from './reader.ts'
import type { Callable } from './retrying-client.ts'

export interface ImportPlan extends Findings {
  readonly highestId: number
  readonly versions: readonly ListedVersion[]
  readonly settings: readonly SettingChange[]
}

type Progress = (count: number) => void

/** Writes nothing. Rejects with RegistryError, also if the target lacks room or the caller may not import. */
export async function planImport(source: Contents, client: Callable, onProgress: Progress): Promise<ImportPlan> {
  const subjects = source.versions.map(({ subject }) => subject)
  const scopes = [...subjects, ...subjects.map(contextOf), ...source.configs.keys(), ...source.modes.keys()]
  const target = await readRegistry(client, { withSettings: true, scopes, onProgress })
  const findings: Findings = { conflicts: [], warnings: [...source.warnings] }
  const versions = await planVersions(source, target, findings)
  const settings = planSettings(source, target, findings)
  const configured = settings.filter(({ name }) => name === 'config').map(({ scope }) => scope)
  const readOnly = readOnlyConflicts(target, [...versions.map(({ subject }) => subject), ...configured])
  const size = [...versions, ...settings].reduce((sum, one) => sum + JSON.stringify(one).length + ENTRY_OVERHEAD, 0)
  await client.call('POST', '/import/check', { body: { size } }).catch((error: unknown) => {
    if (!(error instanceof RegistryError) || error.reply?.status !== 404) throw error
    throw new RegistryError('refused', 'only the registry of Milena 0.5 or later takes an import')
  })
  const conflicts = [...findings.conflicts, ...readOnly]
  return { highestId: source.highestId, versions, settings, conflicts, warnings: findings.warnings }
}

/** For a plan without conflicts. The registry checks each version again. Rejects with RegistryError. */
export async function writeImport(plan: ImportPlan, client: Callable, onProgress: Progress): Promise<void> {
  // A schema that is registered meanwhile must not get an id that has yet to arrive.
  await client.call('PUT', '/import/highest-id', { body: { id: plan.highestId } })
  let count = 0
  for (const { subject, ...body } of plan.versions) {
    await client.call('POST', pathOf('import/subjects', subject, 'versions'), { body })
    onProgress(++count)
  }
  for (const { name, scope, members } of plan.settings) {
    await client.call('PUT', pathOf(name, scope || null), { query: { force: true }, body: members })
    onProgress(++count)
  }
}
