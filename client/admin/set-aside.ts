// Lists, reads and deletes the records that brokers have set aside when they had to cut a log.

import { ErrorCode } from '../../protocol/error-codes.ts'
import type { ResultOfCall } from '../../protocol/messages/cluster/operator-call.ts'
import { DeleteSetAside, ListSetAside, ReadSetAside } from '../../protocol/messages/cluster/recovery-calls.ts'
import { ClientError, invalidArgument } from '../errors.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { comparePartitions } from '../partitions.ts'
import type { LogPiece } from '../records/set-aside-log.ts'
import { fromBrokers } from './cluster.ts'
import { operatorCall } from './operator-call.ts'

/** Its id is `BROKER:ID`, where ID is the one that the broker uses. */
export type SetAsideEntry = ResultOfCall<typeof ListSetAside>['entries'][number] & {
  readonly brokerId: number
  /** How many of its offsets the broker knew to be committed. A follower learns that late, so there may be more. */
  readonly committed: number
}

/** Of the topics that the caller may describe, by partition and age. */
export async function listSetAside(client: KafkaClient, brokerIds: readonly number[]) {
  const { results, failures } = await fromBrokers(brokerIds, (id) => entriesOf(client, id))
  return { entries: results.sort((a, b) => comparePartitions(a, b) || a.createdAtMs - b.createdAtMs), failures }
}

/** In the order of `ids`. Rejects if one does not exist. */
export async function findSetAside(client: KafkaClient, ids: readonly string[]): Promise<SetAsideEntry[]> {
  const { entries, failures } = await listSetAside(client, [...new Set(ids.map((id) => parse(id).brokerId))])
  if (failures[0]) throw failures[0].error
  return [...new Set(ids)].map((id) => {
    const entry = entries.find((one) => one.id === id)
    if (entry === undefined) throw new ClientError(ErrorCode.RESOURCE_NOT_FOUND, `no records are set aside as ${id}`)
    return entry
  })
}

export async function* readSetAside(client: KafkaClient, entry: SetAsideEntry): AsyncGenerator<LogPiece> {
  const { brokerId, id } = parse(entry.id)
  let position = 0
  // A stray log that its broker cannot read is listed as empty, and the first call reports the error.
  do {
    const piece = await operatorCall(client, brokerId, ReadSetAside, { id, position })
    yield piece
    position = piece.nextPosition
  } while (position < entry.size)
}

export async function deleteSetAside(client: KafkaClient, entryId: string): Promise<void> {
  const { brokerId, id } = parse(entryId)
  await operatorCall(client, brokerId, DeleteSetAside, { id })
}

async function entriesOf(client: KafkaClient, brokerId: number): Promise<SetAsideEntry[]> {
  const { entries } = await operatorCall(client, brokerId, ListSetAside, {})
  return entries.map((entry) => {
    const committed = Math.max(0, Math.min(entry.highWatermark, entry.endOffset) - entry.fromOffset)
    return { ...entry, id: `${brokerId}:${entry.id}`, brokerId, committed }
  })
}

function parse(entryId: string): { brokerId: number; id: string } {
  const [, broker, id] = /^(\d{1,10}):(.+)$/.exec(entryId) ?? []
  if (id === undefined) throw invalidArgument(`${entryId} is not an id from milena set-aside list`)
  return { brokerId: Number(broker), id }
}
