// A broker's report of a snapshot barrier on its way to the backup coordinator. If that still has the broker's last
// report, only the changes travel. The first byte says which it is.

import type { Coroutine } from '../../../host/scheduling/coroutines.ts'
import type { BarrierReport, PartitionReport } from '../points/calls.ts'
import type { SavedGroup } from '../points/saved-groups.ts'
import { type SavedShare, shareKeyOf } from '../points/snapshot.ts'
import { Tables } from './tables.ts'

const FIRST_BYTE = { whole: 0, changes: 1 }

type ReportTables = Tables<{
  groups: SavedGroup
  shares: SavedShare
  partitions: PartitionReport
  rest: Omit<BarrierReport, 'partitions'>
}>

export interface KnownReport {
  readonly barrierId: string
  readonly tables: ReportTables
}

export class ReportEncoder {
  #last: KnownReport | null = null;

  /** `knownId` is the last barrier of which the backup coordinator has this broker's report. */
  *encode(
    barrierId: string,
    { partitions, ...report }: BarrierReport,
    knownId: string | undefined,
  ): Coroutine<Uint8Array> {
    const { positions } = report
    const tables: ReportTables = new Tables()
    tables.rows('rest').set('', { ...report, positions: { ...positions, groups: [], shares: [] } })
    for (const [key, row] of partitions) tables.rows('partitions').set(key, row)
    yield* tables.fill('groups', positions.groups, ({ id }) => id)
    yield* tables.fill('shares', positions.shares, shareKeyOf)
    const earlier = this.#last?.barrierId === knownId ? this.#last?.tables : undefined
    this.#last = { barrierId, tables }
    const frames = yield* tables.encode(earlier)
    return Buffer.concat([Uint8Array.of(earlier === undefined ? FIRST_BYTE.whole : FIRST_BYTE.changes), ...frames])
  }
}

/** It modifies the tables of `known`, and with them the partitions of that earlier report. */
export function* decodeReport(
  bytes: Buffer,
  known: KnownReport | undefined,
): Coroutine<{ report: BarrierReport; tables: ReportTables }> {
  const tables: ReportTables = bytes[0] === FIRST_BYTE.changes ? known!.tables : new Tables()
  yield* tables.apply(bytes.subarray(1))
  const rest = tables.rows('rest').get('')!
  const positions = { ...rest.positions, groups: tables.list('groups'), shares: tables.list('shares') }
  return { report: { ...rest, positions, partitions: tables.rows('partitions') }, tables }
}
