// Sets and removes client quotas (KIP-546). Each entity succeeds or fails on its own, and one invalid value fails its
// whole entity. Source: ClientQuotaControlManager (4.4).

import { type ApiError, invalidRequest } from '../../../protocol/api-error.ts'
import type { RequestOf, ResponseInputOf } from '../../../protocol/apis.ts'
import { ENTITIES, ENTITY, QUOTA } from '../../../protocol/quota-names.ts'
import { checkCount } from '../../metadata/controller-channel.ts'
import { entityKey, type QuotaEntity, quotaValue } from '../../metadata/keyed-records.ts'
import type { MetadataRecord } from '../../metadata/records.ts'
import { sortedEntity } from '../../network/quotas/order.ts'
import { type ControllerState, type Decision, NO_ERROR, recordMaker } from '../decision.ts'
import { type MetadataAllowance, metadataAllowance } from '../metadata-limit.ts'

type Response = ResponseInputOf<'AlterClientQuotas'>
type Operation = RequestOf<'AlterClientQuotas'>['entries'][number]['ops'][number]

const USER_QUOTAS: readonly string[] = [QUOTA.produce, QUOTA.fetch, QUOTA.request, QUOTA.mutations]
const IP_QUOTAS: readonly string[] = [QUOTA.connections]
/** Quotas of bytes and of connections must be integers. */
const WHOLE: readonly string[] = [QUOTA.produce, QUOTA.fetch, QUOTA.connections]

export function alterClientQuotas(state: ControllerState, request: RequestOf<'AlterClientQuotas'>): Decision<Response> {
  checkCount(request.entries.reduce((sum, { ops }) => sum + Math.max(1, ops.length), 0))
  const records: MetadataRecord[] = []
  const results = new Map<string, Response['entries'][number]>()
  const take = metadataAllowance(state)
  for (const { entity, ops } of request.entries) {
    const key = entityKey(entity)
    const done = results.has(key)
      ? invalidRequest(`Ignoring duplicate entity ${shown(entity)}`)
      : alterEntity(state, entity, ops, take)
    const error = 'errorCode' in done ? done : NO_ERROR
    if (!('errorCode' in done)) records.push(...done)
    const parts = entity.map(({ entityType, entityName }) => ({ entityType, entityName }))
    results.set(key, { ...error, entity: sortedEntity(parts) })
  }
  const response = { throttleTimeMs: 0, entries: [...results.values()] }
  return { records: request.validateOnly ? [] : records, response }
}

function shown(entity: QuotaEntity): string {
  return `{${entity.map(({ entityType, entityName }) => `${entityType}=${entityName ?? '<default>'}`).join(', ')}}`
}

function alterEntity(
  state: ControllerState,
  entity: QuotaEntity,
  ops: readonly Operation[],
  take: MetadataAllowance,
): MetadataRecord[] | ApiError {
  const wrongEntity = entityError(entity)
  if (wrongEntity !== null) return wrongEntity
  const allowed = entity.some(({ entityType }) => entityType === ENTITY.ip) ? IP_QUOTAS : USER_QUOTAS
  const make = recordMaker(state.image)
  const records: MetadataRecord[] = []
  const seen = new Set<string>()
  for (const { key, value, remove } of ops) {
    if (seen.has(key)) return invalidRequest(`Duplicate quota key ${key} not updating quota for this entity`)
    seen.add(key)
    const current = quotaValue(state.image, entity, key)
    if (remove) {
      if (current !== undefined) records.push(make('ClientQuotaRecord', { entity, key, value: 0, remove: true }))
      continue
    }
    const error = valueError(key, value, allowed) ?? (current === undefined ? take({ entity, key, value }) : null)
    if (error !== null) return error
    if (current !== value) records.push(make('ClientQuotaRecord', { entity, key, value, remove: false }))
  }
  return records
}

function entityError(entity: QuotaEntity): ApiError | null {
  if (entity.length === 0) return invalidRequest('Invalid empty client quota entity')
  const types = entity.map(({ entityType }) => entityType)
  for (const { entityType, entityName } of entity) {
    if (!ENTITIES.includes(entityType)) return invalidRequest(`Unhandled client quota entity type: ${entityType}`)
    if (types.indexOf(entityType) !== types.lastIndexOf(entityType)) {
      return invalidRequest(`Invalid empty client quota entity, duplicate entity entry ${entityType}`)
    }
    if (entityName === '') return invalidRequest(`Empty ${entityType} not supported`)
  }
  if (!types.includes(ENTITY.ip)) return null
  if (types.length > 1) return invalidRequest('An ip is no part of an entity with a user or client-id')
  // Kafka also accepts a host name, which it resolves only once.
  const address = entity[0]?.entityName ?? null
  if (address === null || isAddress(address)) return null
  return invalidRequest(`${address} is not a valid IP.`)
}

const IPV4 = /^(25[0-5]|2[0-4]\d|1?\d?\d)(\.(25[0-5]|2[0-4]\d|1?\d?\d)){3}$/

function isAddress(text: string): boolean {
  return text.includes(':') ? URL.canParse(`http://[${text}]`) : IPV4.test(text)
}

function valueError(key: string, value: number, allowed: readonly string[]): ApiError | null {
  if (!allowed.includes(key)) return invalidRequest(`Invalid configuration key ${key}`)
  if (!Number.isFinite(value)) return invalidRequest(`Quota ${key} must be a finite number`)
  if (value <= 0) return invalidRequest(`Quota ${key} must be greater than 0`)
  if (WHOLE.includes(key) && !Number.isInteger(value)) return invalidRequest(`${key} cannot be a fractional value.`)
  return null
}
