// The order in which responses list the parts of a quota entity and its values. The protocol defines none, but clients
// and their tests rely on the order that Apache Kafka's hash maps produce.

import { ENTITY, QUOTA } from '../../../protocol/quota-names.ts'

const ENTITY_ORDER: readonly string[] = [ENTITY.ip, ENTITY.clientId, ENTITY.user]
const VALUE_ORDER: readonly string[] = [QUOTA.connections, QUOTA.fetch, QUOTA.mutations, QUOTA.request, QUOTA.produce]

export function sortedEntity<Part extends { readonly entityType: string }>(entity: readonly Part[]): Part[] {
  return entity.toSorted((a, b) => ENTITY_ORDER.indexOf(a.entityType) - ENTITY_ORDER.indexOf(b.entityType))
}

export function sortedValues(values: ReadonlyMap<string, number>): { key: string; value: number }[] {
  const rows = Array.from(values, ([key, value]) => ({ key, value }))
  return rows.sort((a, b) => VALUE_ORDER.indexOf(a.key) - VALUE_ORDER.indexOf(b.key))
}
