// The position of `milena consume --group` in a topic. It commits offsets in the group's name without joining it.

import { groupOffsets, setGroupOffsets } from '../../client/admin/group-offsets.ts'
import { findGroup } from '../../client/admin/groups.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { CommandFailure, ExitCode } from '../failure.ts'

export interface GroupPosition {
  /** By partition, as committed at the start. */
  readonly offsets: ReadonlyMap<number, bigint>
  commit(partition: number, offset: bigint): Promise<void>
}

export async function groupPosition(client: KafkaClient, id: string, topic: string): Promise<GroupPosition> {
  const { type = 'classic', members = [] } = (await findGroup(client, id)) ?? {}
  const hint = 'Without --group, consume reads the topic and changes no group.'
  if (type === 'share') throw new CommandFailure(`group ${id} is a share group`, ExitCode.FAILED, hint)
  if (members.length > 0) throw new CommandFailure(`group ${id} has active members`, ExitCode.FAILED, hint)
  const committed = (await groupOffsets(client, { id, type })).filter((one) => one.topic === topic)
  return {
    offsets: new Map(committed.map(({ partition, offset }) => [partition, offset])),
    commit: (partition, offset) => setGroupOffsets(client, { id, type }, [{ topic, partition, offset }]),
  }
}
