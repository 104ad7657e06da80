// A snapshot as tables, which correspond to its fields.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import { type SavedPartition, type Snapshot, shareKeyOf } from '../points/snapshot.ts'
import { Tables } from './tables.ts'

type Listed = 'topics' | 'configs' | 'records' | 'entries' | 'groups' | 'shares'

export type SnapshotTables = Tables<
  { [Name in Listed]: Snapshot[Name][number] } & {
    partitions: SavedPartition
    rest: Omit<Snapshot, Listed | 'partitions'>
  }
>

export function* tablesOf(snapshot: Snapshot): Coroutine<SnapshotTables> {
  const { topics, configs, records, entries, groups, shares, partitions, ...rest } = snapshot
  const tables: SnapshotTables = new Tables()
  tables.rows('rest').set('', rest)
  yield* tables.fill('topics', topics, ({ id }) => id)
  yield* tables.fill('configs', configs, ({ type, name }) => `${type}/${name}`)
  yield* tables.fill('records', records, ([key]) => key)
  yield* tables.fill('entries', entries, ([kind, key]) => `${kind}/${key}`)
  yield* tables.fill('groups', groups, ({ id }) => id)
  yield* tables.fill('shares', shares, shareKeyOf)
  for (const key of Object.keys(partitions)) {
    tables.rows('partitions').set(key, partitions[key]!)
    yield
  }
  return tables
}

export function snapshotOf(tables: SnapshotTables): Snapshot {
  return {
    ...tables.rows('rest').get('')!,
    topics: tables.list('topics'),
    configs: tables.list('configs'),
    records: tables.list('records'),
    entries: tables.list('entries'),
    groups: tables.list('groups'),
    shares: tables.list('shares'),
    partitions: Object.fromEntries(tables.rows('partitions')),
  }
}
