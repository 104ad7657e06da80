// One large request for every array of every API that the broker serves. The cases are derived from the request
// schemas, so a new API or field is covered without a change here.

import { servedVersions } from '../../broker/api/handlers/handler.ts'
import { handlers } from '../../broker/api/handlers/table.ts'
import { type Api, type ApiName, apis } from '../../protocol/apis.ts'
import type { Field, Fields } from '../../protocol/field.ts'
import { ZERO_UUID } from '../../protocol/wire.ts'

/** The name of the topic, the group and the transactional id that exist on the broker. */
export const EXISTING = 'growth'

/** `distinct`: each element names something else, which does not exist. `repeated`: each names what exists. */
export const FILLINGS = ['distinct', 'repeated'] as const
export type Filling = (typeof FILLINGS)[number]

export interface RequestArray {
  /** For example `OffsetFetch.groups.topics`. */
  readonly name: string
  readonly api: ApiName
  readonly version: number
  /** Field names from the request down to the array. */
  readonly path: readonly string[]
}

/** Values by field name, where zero or the schema's default would end the request before its array is looked at. */
const VALUES: Readonly<Record<string, unknown>> = {
  acks: 1,
  allowAutoTopicCreation: false,
  currentLeaderEpoch: -1,
  entityType: 'user',
  generationIdOrMemberEpoch: -1,
  iterations: 4096,
  mechanism: 1,
  numPartitions: -1,
  rebalanceTimeoutMs: 30_000,
  replicaId: -1,
  replicationFactor: -1,
  resourceType: 2,
  responsePartitionLimit: 2000,
  sessionEpoch: -1,
  sessionTimeoutMs: 30_000,
  timeoutMs: 30_000,
  validateOnly: true,
}

/** These requests name a topic by name or by id, and refuse both. */
const BY_NAME: ReadonlySet<ApiName> = new Set<ApiName>(['Metadata', 'DeleteTopics'])

/** Each array at the highest served version that has it. */
export function requestArrays(): RequestArray[] {
  const found = new Map<string, RequestArray>()
  for (const row of handlers) {
    const { minVersion, maxVersion } = servedVersions(row)
    const { request }: Api = apis[row.name]
    for (let version = minVersion; version <= maxVersion; version++) {
      for (const path of arrayPaths(request.fields, version)) {
        const name = [row.name, ...path].join('.')
        found.set(name, { name, api: row.name, version, path })
      }
    }
  }
  return [...found.values()]
}

function* arrayPaths(fields: Fields, version: number): Generator<string[]> {
  for (const [name, field] of Object.entries(fields)) {
    if (version < field.since || version > field.until) continue
    if (field.type === 'array') yield [name]
    for (const path of arrayPaths((field.element ?? field).fields ?? {}, version)) yield [name, ...path]
  }
}

/** The request body with `count` elements in the array. Every other array has one element, which names what exists. */
export function requestBody(array: RequestArray, filling: Filling, count: number, topicId: string): Uint8Array {
  /** `index` 0 names what exists. `path` is null outside of the way to the large array. */
  const value = (name: string, field: Field, index: number, path: readonly string[] | null): unknown => {
    if (field.fields !== undefined) return struct(field.fields, index, path)
    if (field.element === undefined) return scalar(name, field, index)
    const { element } = field
    if (path?.length !== 0) return [value(name, element, path === null ? 0 : index, path)]
    return Array.from({ length: count }, (_, at) => value(name, element, filling === 'distinct' ? at + 1 : 0, null))
  }
  const struct = (fields: Fields, index: number, path: readonly string[] | null): object => {
    const result: Record<string, unknown> = {}
    for (const name in fields)
      result[name] = value(name, fields[name]!, index, path?.[0] === name ? path.slice(1) : null)
    return result
  }
  const scalar = (name: string, field: Field, index: number): unknown => {
    if (name in VALUES) return VALUES[name]
    if (field.type === 'uuid' && BY_NAME.has(array.api)) return ZERO_UUID
    if (field.type === 'uuid') return index === 0 ? topicId : `${index}A`.padStart(22, 'x')
    if (field.type === 'string' && /member|instance/i.test(name) && index === 0)
      return field.default ?? (field.default === null ? null : '')
    if (field.type === 'string') return index === 0 ? EXISTING : `n${index}`
    if (field.type === 'bytes' || field.type === 'records') return new Uint8Array(0)
    if (field.type === 'int64') return BigInt(index)
    if (field.type === 'int32') return field.default ?? index
    return field.default ?? (field.type === 'bool' ? false : 0)
  }
  const { request }: Api = apis[array.api]
  // The value is built from the schema, which the type checker cannot follow.
  return request.encodeBytes(struct(request.fields, 0, array.path) as never, array.version)
}
