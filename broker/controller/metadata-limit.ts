// milena.limit.metadata.bytes: the limit for ACLs, users, quotas and configs together. Instances share their nodes'
// etcd, and a full etcd stops the controllers of all of them.

import { type ApiError, apiError } from '../../protocol/api-error.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { isHistory } from '../metadata/history.ts'
import type { MetadataImage } from '../metadata/image.ts'
import type { ControllerState } from './decision.ts'

const NUMBER_SIZE = 8

/** Takes the growth from what is left, or returns the error. A change that adds nothing always passes. */
export type MetadataAllowance = (added: unknown, replaced?: unknown) => ApiError | null

/** For one request. */
export function metadataAllowance({ config, image }: ControllerState): MetadataAllowance {
  const limit = config.get('milena.limit.metadata.bytes')
  let usedSize: number | undefined
  return (added, replaced) => {
    if (limit === null) return null
    const growth = sizeOf(added) - sizeOf(replaced)
    if (growth <= 0) return null
    usedSize ??= sizeOfImage(image)
    if (usedSize + growth > limit) {
      return apiError(ErrorCode.POLICY_VIOLATION, `ACLs, users, quotas and configs may take ${limit} bytes together.`)
    }
    usedSize += growth
    return null
  }
}

/** The form in which configs are charged: each record repeats the name of its resource. */
export function configEntries(resourceName: string, values: Iterable<readonly [string, string | null]>) {
  return [...values].flatMap(([name, value]) => (typeof value === 'string' ? { resourceName, name, value } : []))
}

function sizeOfImage({ keyedRecords, configs }: MetadataImage): number {
  let size = 0
  for (const { value } of keyedRecords.values()) size += sizeOf(value)
  for (const [{ type, name }, values] of configs)
    if (!isHistory(type, name)) size += sizeOf(configEntries(name, values))
  return size
}

/** An estimate of the encoded size. */
function sizeOf(value: unknown): number {
  if (value === null || value === undefined) return 0
  if (typeof value === 'string' || value instanceof Uint8Array) return Buffer.byteLength(value)
  if (typeof value !== 'object') return NUMBER_SIZE
  return Object.values(value).reduce<number>((size, member) => size + sizeOf(member), 0)
}
