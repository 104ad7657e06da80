// Lists and changes the quotas of users, client ids and IP addresses.

import { checked, invalidArgument } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { compareText } from '../partitions.ts'
import type { ChangeOptions } from './configs.ts'

const ENTITY_TYPES = [
  ['user', 'user'],
  ['clientId', 'client-id'],
  ['ip', 'ip'],
] as const

/** null stands for the default of that type. A user and a client id can be combined. */
export interface QuotaEntity {
  readonly user?: string | null
  readonly clientId?: string | null
  readonly ip?: string | null
}

export interface Quota {
  readonly entity: QuotaEntity
  /** By key: producer_byte_rate, consumer_byte_rate, request_percentage and so on. */
  readonly values: Readonly<Record<string, number>>
}

export async function listQuotas(client: KafkaClient): Promise<Quota[]> {
  const { entries } = checked(await client.send('DescribeClientQuotas', { components: [], strict: false }), 'quotas')
  const quotas = (entries ?? []).map(({ entity, values }) => {
    const parts = ENTITY_TYPES.flatMap(([member, type]) =>
      entity.filter(({ entityType }) => entityType === type).map(({ entityName }) => [member, entityName] as const),
    )
    const pairs = values.map(({ key, value }) => [key, value] as const).sort(([a], [b]) => compareText(a, b))
    return { entity: Object.fromEntries(parts), values: Object.fromEntries(pairs) }
  })
  return quotas.sort((a, b) => compareText(describeEntity(a.entity), describeEntity(b.entity)))
}

/** A null value removes that quota. */
export async function alterQuotas(
  client: KafkaClient,
  entity: QuotaEntity,
  changes: Readonly<Record<string, number | null>>,
  { validateOnly = false }: ChangeOptions = {},
): Promise<void> {
  const parts = partsOf(entity)
  if (parts.length === 0) throw invalidArgument('a quota needs a user, a client id or an IP address')
  const ops = Object.entries(changes).map(([key, value]) => ({ key, value: value ?? 0, remove: value === null }))
  const { entries } = await client.send('AlterClientQuotas', { entries: [{ entity: parts, ops }], validateOnly })
  checked(entries[0], `the quota of ${describeEntity(entity)}`)
}

export function describeEntity(entity: QuotaEntity): string {
  const words = partsOf(entity).map(({ entityType: type, entityName: name }) =>
    name === null ? `default ${type}` : `${type} ${name}`,
  )
  return words.join(', ')
}

function partsOf(entity: QuotaEntity) {
  return ENTITY_TYPES.flatMap(([member, entityType]) => {
    const entityName = entity[member]
    return entityName === undefined ? [] : [{ entityType, entityName }]
  })
}
