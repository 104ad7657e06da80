// DescribeLogDirs (35), v0–5. KIP-113, KIP-827 (space, v4), KIP-1066 (cordoned, v5).
//
// topics null: all. A log directory that has failed is listed with its error and without topics.

import { DiskError } from '../../../../host/disk.ts'
import { TimeBudget } from '../../../../host/scheduling/coroutines.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import type { LogDirectory } from '../../../../storage/directory/log-directory.ts'
import type { Services } from '../../services.ts'
import { handler } from '../handler.ts'
import { partitionsByTopic } from '../partitions-by-topic.ts'

export const describeLogDirs = handler('DescribeLogDirs', async (services, request) => {
  const wanted =
    request.topics === null
      ? null
      : partitionsByTopic(request.topics.map(({ topic, partitions }) => [topic, partitions]))
  const { replicas, config } = services
  const online = replicas.directories.filter(({ isOffline }) => !isOffline)
  const slices = new TimeBudget(services.host, 'bulk', 'DescribeLogDirs')
  const results = []
  for (const directory of online) {
    results.push({
      errorCode: ErrorCode.NONE,
      logDir: directory.path,
      topics: await topicsIn(services, directory, wanted, slices),
      ...space(services, directory.path),
      isCordoned: config.isCordoned(directory.path),
    })
  }
  const failed = replicas.placement.offlinePaths.map((logDir) => ({
    errorCode: ErrorCode.KAFKA_STORAGE_ERROR,
    logDir,
    topics: [],
  }))
  return { errorCode: ErrorCode.NONE, results: [...results, ...failed] }
})

type Wanted = ReadonlyMap<string, ReadonlySet<number>> | null

async function topicsIn({ replicas }: Services, directory: LogDirectory, wanted: Wanted, slices: TimeBudget) {
  const byTopic = new Map<string, ReturnType<typeof describe>[]>()
  const isWanted = (topic: string, partition: number) => wanted === null || wanted.get(topic)?.has(partition) === true
  const add = (topic: string, described: ReturnType<typeof describe>): void => {
    const partitions = byTopic.get(topic)
    if (partitions === undefined) byTopic.set(topic, [described])
    else partitions.push(described)
  }
  // The size of a log that has not been used yet costs a stat of each of its files.
  for (const log of [...directory.logs()]) {
    if (slices.isOver) await slices.next()
    const isHere = directory.log(log.topic, log.partition) === log
    if (isHere && isWanted(log.topic, log.partition)) add(log.topic, describe(log.partition, log.size, 0, false))
  }
  for (const { target, partition, size, offsetLag } of replicas.placement.moves.values()) {
    const { topic, index } = partition
    if (target === directory && isWanted(topic, index)) add(topic, describe(index, size, offsetLag, true))
  }
  return Array.from(byTopic, ([name, partitions]) => ({ name, partitions }))
}

function describe(partitionIndex: number, size: number, offsetLag: number, isFutureKey: boolean) {
  return { partitionIndex, partitionSize: BigInt(size), offsetLag: BigInt(offsetLag), isFutureKey }
}

function space({ host }: Services, path: string) {
  try {
    const { totalSize, freeSize } = host.disk.space(path)
    return { totalBytes: BigInt(totalSize), usableBytes: BigInt(freeSize) }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    host.logger.warn('cannot read the free space of a log directory', { path, error: error.message })
    return { totalBytes: -1n, usableBytes: -1n }
  }
}
