// The master key of an encrypted instance. The catalog holds it wrapped by a key of the project, and its brokers get it
// through a pipe.

import type { ServicePort } from '../../broker/api/service-port.ts'
import { KEY_SIZE } from '../../host/aes-gcm.ts'
import { badRequest, INSTANCE_ERROR } from '../api/dms/instances/errors.ts'
import { KMS_ERROR } from '../api/kms/errors.ts'
import { ApiFailure } from '../http/failure.ts'
import { Keys } from '../keys/keys.ts'
import type { DiskKey, Instance } from './definition.ts'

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

/** Throws ApiFailure unless the project has the key, and it is enabled. */
export function requireKey(services: ServicePort, projectId: string, keyId: string): void {
  try {
    new Keys(services).require(projectId, keyId)
  } catch (error) {
    if (!(error instanceof ApiFailure)) throw error
    const isUnknown = error.code === KMS_ERROR.unknownKey
    const code = isUnknown ? INSTANCE_ERROR.unknownDiskKey : INSTANCE_ERROR.disabledDiskKey
    throw badRequest(code, `The disk key cannot be used. ${error.message}`)
  }
}

/** In base64. Rejects with ApiFailure while the project's key is disabled. */
export async function masterKeyOf(services: ServicePort, owner: Owner, { keyId, wrapped }: DiskKey): Promise<string> {
  return (await new Keys(services).decrypt(owner.projectId, keyId, wrapped, contextOf(owner))).toString('base64')
}
