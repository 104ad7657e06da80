// The call by which the controller learns a broker's free space and the sizes of its replicas (space.ts).

import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { TimeBudget } from '../../../host/scheduling/coroutines.ts'
import { array, float64, int32, string, versions } from '../../../protocol/schema.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { type PrivateCalls, privateCall } from '../../network/peers/private-calls.ts'

export const DescribeSpace = privateCall(
  'DescribeSpace',
  versions(0, 0, { flexible: 0 }),
  {},
  {
    /** The bytes that new replicas may take; infinite if the file system does not tell. */
    usableSize: float64(),
    logs: array({ topic: string(), partition: int32(), size: float64() }),
  },
)

/** Moves leave the smaller of these free on a disk, for the records that arrive meanwhile. */
const KEPT_FRACTION = 0.05
const MAX_KEPT_SIZE = 1024 ** 3

export function serveSpace(
  host: Host,
  config: BrokerConfig,
  directories: readonly LogDirectory[],
  calls: PrivateCalls,
) {
  calls.serve(DescribeSpace, async () => {
    const online = directories.filter(({ isOffline }) => !isOffline)
    const slices = new TimeBudget(host, 'background', 'disk space report')
    const logs = []
    for (const directory of online) {
      // The size of a log that has not been used yet costs a stat of each of its files.
      for (const log of [...directory.logs()]) {
        if (slices.isOver) await slices.next()
        const { topic, partition } = log
        if (directory.log(topic, partition) === log) logs.push({ topic, partition, size: log.size })
      }
    }
    // A new replica may go to any directory that is not cordoned, so the fullest one decides.
    const open = online.filter(({ path }) => !config.isCordoned(path))
    return { usableSize: Math.min(...open.map(({ path }) => usableSizeOf(host, path))), logs }
  })
}

function usableSizeOf({ disk, logger }: Host, path: string): number {
  try {
    const { totalSize, freeSize } = disk.space(path)
    if (totalSize > 0) return freeSize - Math.min(MAX_KEPT_SIZE, KEPT_FRACTION * totalSize)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn('cannot read the free space of a log directory', { path, error: error.message })
  }
  return Number.POSITIVE_INFINITY
}
