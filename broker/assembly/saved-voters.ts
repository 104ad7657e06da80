// Tells a program that runs several nodes on one machine which of them vote.

import type { Disk } from '../../host/disk.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import type { Properties } from '../config/properties.ts'
import { readRecord } from '../controller/backends/voters/directory.ts'
import { idsIn } from '../controller/backends/voters/list/list.ts'

/** From the newest list that any of these nodes has saved; none without voters. @throws {StorageFault} */
export function savedVoterIds(disk: Disk, nodes: readonly Properties[]): number[] {
  const lists = nodes.flatMap((properties) => readRecord(disk, new BrokerConfig(properties))?.quorum?.list ?? [])
  const [newest] = lists.sort((left, right) => right.epoch - left.epoch)
  return newest === undefined ? [] : idsIn(newest)
}
