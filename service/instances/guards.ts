// Keeps projects and keys from being deleted while instances depend on them.

import type { Catalog } from '../../broker/api/service-port.ts'
import type { UserStore } from '../identity/user-store.ts'
import type { Keys } from '../keys/keys.ts'
import { INSTANCES } from './definition.ts'

export function guardInstances(catalog: Catalog, userStore: UserStore, keys: Keys): void {
  const ofProject = (id: string) =>
    catalog.list(INSTANCES).flatMap(({ value }) => (value.projectId === id && value.state !== 'deleted' ? value : []))
  userStore.projectDeletionGuards.push((projectId) => {
    const count = ofProject(projectId).length
    return count === 0 ? null : `it still has instances (${count})`
  })
  keys.deletionGuards.push((projectId, keyId) => {
    // An instance that is being deleted never starts again, and Terraform deletes its key without waiting for it.
    const user = ofProject(projectId).find(({ diskKey, state }) => diskKey?.keyId === keyId && state !== 'deleting')
    return user === undefined ? null : `the instance ${user.name}`
  })
}
