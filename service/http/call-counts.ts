// The calls that this node has served, by project: what a shared service is billed by.

import { type Family, family } from '../../host/metrics/exposition.ts'
import type { Named } from '../caller.ts'

const NO_PROJECT: Named = { id: '', name: '' }

export class CallCounts {
  /** By project id. `byClass` is indexed by the first digit of the status. */
  readonly #projects = new Map<string, { readonly name: string; readonly byClass: number[] }>()

  add(project: Named | null, status: number): void {
    const { id, name } = project ?? NO_PROJECT
    const counts = this.#projects.get(id) ?? { name, byClass: [] }
    this.#projects.set(id, counts)
    const statusClass = Math.floor(status / 100)
    counts.byClass[statusClass] = (counts.byClass[statusClass] ?? 0) + 1
  }

  forget(projectId: string): void {
    this.#projects.delete(projectId)
  }

  family(): Family {
    return family('milena_service_calls_total', 'counter', 'REST calls, by project and class of status.', () =>
      [...this.#projects].flatMap(([id, { name, byClass }]) =>
        byClass.flatMap((value, digit) => ({ labels: { project_id: id, project: name, status: `${digit}xx` }, value })),
      ),
    )
  }
}
