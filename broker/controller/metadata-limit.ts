// The limit for ACLs, users, quotas, delegation tokens and configs together. Every node holds them all, so by default
// they may take a part of the heap. milena.limit.metadata.bytes limits their encoded size instead: instances share
// their nodes' etcd, and a full etcd stops the controllers of all of them.

import { heapSizeOf } from '../../host/memory/heap-size.ts'
import { type ApiError, apiError } from '../../protocol/api-error.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import { heapLimit } from '../config/state-limits.ts'
import { isHistory } from '../metadata/history.ts'
import type { MetadataImage } from '../metadata/image.ts'
import type { ControllerState } from './decision.ts'

const PROPERTY = 'milena.limit.metadata.bytes'
const NUMBER_SIZE = 8

/** Takes the growth from what is left, or returns the error. A change that adds nothing always passes. */
export type MetadataAllowance = (added: unknown, replaced?: unknown) => ApiError | null

type Measure = (value: unknown) => number

/** The key of an entry, and its places in the image's maps and in their indexes. */
const ENTRY_SIZE = 256
/** The key of an entry repeats its names. */
const inHeap: Measure = (value) =>
  [value ?? []].flat().reduce<number>((size, entry) => size + ENTRY_SIZE + 2 * heapSizeOf(entry), 0)

/** The last measured size plus all growth since. It saves a walk of the image until the limit seems to be reached. */
const upperBounds = new WeakMap<object, { readonly epoch: number; readonly measure: Measure; size: number }>()

/** For one request. */
export function metadataAllowance({ config, image, host, quorum }: ControllerState): MetadataAllowance {
  const given = config.get(PROPERTY)
  const [limit, measure] = given === null ? [heapLimit(host, 'metadata'), inHeap] : [given, encodedSize]
  const message =
    given === null
      ? `ACLs, users, quotas, tokens and configs fill their part of the heap. Delete some, or enlarge all nodes' heaps.`
      : `ACLs, users, quotas and configs may take ${limit} bytes together.`
  let isMeasured = false
  let takenSize = 0
  return (added, replaced) => {
    const growth = limit === Number.POSITIVE_INFINITY ? 0 : measure(added) - measure(replaced)
    if (growth <= 0) return null
    let bound = upperBounds.get(quorum)
    const isCurrent = bound?.epoch === quorum.leaderEpoch && bound.measure === measure
    if (bound === undefined || !isCurrent || (!isMeasured && bound.size + growth > limit)) {
      bound = { epoch: quorum.leaderEpoch, measure, size: sizeOfImage(image, measure) + takenSize }
      upperBounds.set(quorum, bound)
      isMeasured = true
    }
    if (bound.size + growth > limit) return apiError(ErrorCode.POLICY_VIOLATION, message)
    bound.size += growth
    takenSize += growth
    return null
  }
}

/** The form in which configs are charged: each record repeats the name of its resource. */
export function configEntries(resourceName: string, values: Iterable<readonly [string, string | null]>) {
  return [...values].flatMap(([name, value]) => (typeof value === 'string' ? { resourceName, name, value } : []))
}

function sizeOfImage({ keyedRecords, configs }: MetadataImage, measure: Measure): number {
  let size = 0
  for (const { value } of keyedRecords.values()) size += measure(value)
  for (const [{ type, name }, values] of configs)
    if (!isHistory(type, name)) size += measure(configEntries(name, values))
  return size
}

/** An estimate of the encoded size. */
function encodedSize(value: unknown): number {
  if (value === null || value === undefined) return 0
  if (typeof value === 'string' || value instanceof Uint8Array) return Buffer.byteLength(value)
  if (typeof value !== 'object') return NUMBER_SIZE
  return Object.values(value).reduce<number>((size, member) => size + encodedSize(member), 0)
}
