// The master key of an encrypted instance. The catalog holds it wrapped by a key of the project, and its brokers get it
// through a pipe.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { KEY_SIZE } from '../../host/aes-gcm.ts'
import { KeyError, Keys } from '../keys/keys.ts'
import type { DiskKey, Instance } from './definition.ts'
import { InstanceError } from './errors.ts'

type Owner = Pick<Instance, 'id' | 'projectId'>

const contextOf = ({ id }: Owner): string => `instance/${id}`

/** `orderedKeyId` is empty for the project's default key. */
export async function newDiskKey(services: ServicePort, owner: Owner, orderedKeyId: string): Promise<DiskKey> {
  const keys = new Keys(services)
  const isDefault = orderedKeyId === ''
  const keyId = isDefault ? (await keys.defaultKey(owner.projectId)).id : orderedKeyId
  requireKey(services, owner.projectId, keyId)
  const masterKey = services.host.random.fill(new Uint8Array(KEY_SIZE))
  return { keyId, isDefault, wrapped: await keys.encrypt(owner.projectId, keyId, masterKey, contextOf(owner)) }
}

/** Throws InstanceError unless the project has the key, and it is enabled. */
export function requireKey(services: ServicePort, projectId: string, keyId: string): void {
  try {
    new Keys(services).require(projectId, keyId)
  } catch (error) {
    if (!(error instanceof KeyError)) throw error
    const reason = error.reason === 'unknown-key' ? 'unknown-disk-key' : 'disabled-disk-key'
    throw new InstanceError(reason, `The disk key cannot be used. ${error.message}`)
  }
}

/** In base64. Rejects with KeyError while the project's key is disabled. */
export async function masterKeyOf(services: ServicePort, owner: Owner, { keyId, wrapped }: DiskKey): Promise<string> {
  return (await new Keys(services).decrypt(owner.projectId, keyId, wrapped, contextOf(owner))).toString('base64')
}
