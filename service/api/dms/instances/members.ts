// The members that both the creation and the update of an instance take.

import { type TObject, Type } from 'typebox'
import { badRequest } from '../../../http/failure.ts'
import type { Instance } from '../../../instances/definition.ts'
import type { InstanceStore } from '../../../instances/store.ts'
import { INSTANCE_ERROR } from './errors.ts'
import { Label, TimeOfDay } from './schemas.ts'

export const UpdatableLabels = Type.Object({
  security_group_id: Label,
  enterprise_project_id: Label,
  maintain_begin: TimeOfDay,
  maintain_end: TimeOfDay,
})

/** The members of the body that the schema has. An empty text counts as absent. */
export function labelsOf({ properties }: TObject, body: Readonly<Record<string, unknown>>): Instance['labels'] {
  const labels: Record<string, string | boolean> = {}
  for (const name of Object.keys(properties)) {
    const value = body[name]
    if (typeof value === 'boolean' || (typeof value === 'string' && value !== '')) labels[name] = value
  }
  return labels
}

export function checkName(store: InstanceStore, { id, projectId, name }: Pick<Instance, 'id' | 'projectId' | 'name'>) {
  if (!store.ofProject(projectId).some((other) => other.name === name && other.id !== id)) return
  throw badRequest(INSTANCE_ERROR.nameExists, `An instance named ${name} exists already.`)
}
