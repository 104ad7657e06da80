// The position of `milena consume --group` in its topics. It commits offsets in the group's name without joining it.

import { groupOffsets, setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { findGroup } from '../../client/admin/groups.ts'
import { hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { COORDINATOR_ERRORS, Retries } from '../../client/retries.ts'
import { CommandFailure, ExitCode } from '../failure.ts'

export interface GroupPosition {
  /** By partition, as committed at the start. */
  offsetsIn(topic: string): ReadonlyMap<number, bigint>
  commit(topic: string, partition: number, offset: bigint): Promise<void>
}

/** A cluster's first group has to wait until all partitions of the offsets topic are created. */
const COORDINATOR_WAIT_MS = 60_000

export async function groupPosition(client: KafkaClient, id: string): Promise<GroupPosition> {
  const { type = 'classic', members = [] } = (await findGroupWithRetries(client, id)) ?? {}
  const hint = 'Without --group, consume reads the topic and changes no group.'
  if (type === 'share') throw new CommandFailure(`group ${id} is a share group`, ExitCode.FAILED, hint)
  if (members.length > 0) throw new CommandFailure(`group ${id} has active members`, ExitCode.FAILED, hint)
  const committed = Map.groupBy(await groupOffsets(client, { id, type }), ({ topic }) => topic)
  return {
    offsetsIn: (topic) => new Map(committed.get(topic)?.map(({ partition, offset }) => [partition, offset])),
    commit: (topic, partition, offset) => setGroupOffsets(client, { id, type }, [{ topic, partition, offset }]),
  }
}

async function findGroupWithRetries(client: KafkaClient, id: string) {
  const isMoving = (error: unknown) => hasCode(error, ...COORDINATOR_ERRORS)
  return await new Retries(client.host, COORDINATOR_WAIT_MS).run(isMoving, () => findGroup(client, id))
}
