// DropDamage. To drop records it needs Alter on the cluster, and Delete on a topic that is not reserved.

import { DiskError } from '../../../../host/disk.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isReservedTopic } from '../../../../protocol/internal-topics.ts'
import { DropDamage } from '../../../../protocol/messages/cluster/recovery-calls.ts'
import { CleaningAborted } from '../../../../storage/cleaner/pace.ts'
import type { Log } from '../../../../storage/log/log.ts'
import { endOfBatches } from '../../../../storage/log/repair/segment-patch.ts'
import { CONSTANTS } from '../../../config/constants.ts'
import type { FollowerProgress } from '../../../replication/leader/isr.ts'
import type { Partition } from '../../../replication/partition.ts'
import { dropDamage, findLosses, NO_SOURCE, type Offsets } from '../../../replication/repair/drop-damage.ts'
import { ReplicaUnavailable, readReplica } from '../../../replication/repair/read-replica.ts'
import type { Access } from '../../../security/acl/access.ts'
import type { Services } from '../../services.ts'
import { Refusal, requireOnCluster, served } from './call.ts'

/** In a log that is not compacted, each dropped offset takes 61 bytes. */
const MAX_FILLED_OFFSETS = 10_000_000
const CHANGED = 'nothing was dropped, because the partition has changed or is being copied; run the command again'
const OTHER_CHOICES = 'let it lead with milena cluster elect --leader, or stop it to do without it'

const refused = (message: string) => new Refusal(ErrorCode.OPERATION_NOT_ATTEMPTED, message)
const startOf = ({ firstOffset }: { readonly firstOffset: number }) => firstOffset
const offsetsOf = ({ offset, nextOffset }: Offsets) => `offsets ${offset} to ${nextOffset - 1}`

export const serveDropDamage = served(DropDamage, async ({ services, access, audited }, request) => {
  const { topic, partition: index, acceptedPlan } = request
  const { host, replicas } = services
  if (acceptedPlan !== null) requireOnCluster(access, 'alter')
  const operation = acceptedPlan === null || isReservedTopic(topic) ? 'describe' : 'delete'
  if (!access.check(operation, 'topic', topic)) {
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `not authorized to ${operation} ${topic}`)
  }
  const partition = replicas.partition(topic, index)
  const log = partition?.isLeader && replicas.placement.directoryHolding(partition.log)?.log(topic, index)
  if (!log) throw new Refusal(ErrorCode.NOT_LEADER_OR_FOLLOWER, 'it does not serve the partition; see milena doctor')
  // A sector may be readable again, or a file may have been restored.
  for (const segment of new Set(log.damage.map((one) => one.segment))) await replicas.repairs.check(partition, segment)
  if (log.config.isTiered && log.damage.length > 0) await evictUploadedDamage(partition, access)

  const { leader } = partition
  const known = log.damage
  const isSameDamage = () =>
    known.length === log.damage.length && known.every((one) => one.segment.damage.includes(one.damage))
  const isCurrent = () => partition.leader === leader && isSameDamage()
  if (leader === null) throw refused(CHANGED)
  const { followers } = leader.isr
  const absent = followers
    .map(({ brokerId }) => brokerId)
    .filter((id) => services.metadata.image.brokers.get(id)?.fenced !== false)
  const running = followers.filter(({ brokerId }) => !absent.includes(brokerId))
  const losses = await findLosses(log, (lost) => findSource(services, log, running, lost))
  if (losses === null) throw refused(CHANGED)
  for (const loss of losses) {
    if (!log.integrity.mayHaveGaps && loss.nextOffset - loss.offset > MAX_FILLED_OFFSETS) {
      throw refused(`${offsetsOf(loss)} are more than ${MAX_FILLED_OFFSETS}; trim the topic, or restore a backup`)
    }
  }
  const ranges = losses.map((loss) => ({
    ...loss,
    aborted: loss.aborted.map(startOf),
    undecided: loss.undecided.map(startOf),
  }))
  const result = { ranges, absent, plan: JSON.stringify([partition.topicId, ranges, absent]) }
  if (acceptedPlan === null || losses.length === 0) return result
  if (acceptedPlan !== result.plan) throw refused(CHANGED)

  const lost = losses.map(offsetsOf).join(', ')
  await audited([{ topic, partition: index, lost }], async () => {
    const maxBytesPerSecond = () => CONSTANTS.repairBytesPerSecond
    const read = (id: number, offsets: Offsets) => readFrom(services, log, id, offsets)
    const drop = { partition, log, losses, read, maxBytesPerSecond, isCurrent }
    const isDropped = await dropDamage(host, replicas, drop).catch((error: unknown) => {
      if (error instanceof ReplicaUnavailable) {
        throw refused(`the other replica cannot supply the records (${error.message}); try again, or stop it`)
      }
      // The copy reads the whole log, and fails if it finds more damage.
      if (error instanceof CleaningAborted || (error instanceof DiskError && !isCurrent())) return false
      throw error
    })
    if (!isDropped) throw refused(CHANGED)
    host.logger.warn('an operator has dropped damaged records', { partition: `${topic}-${index}`, lost })
  })
  return result
})

/**
 * Empty batches on the disk would hide the sound records that the bucket has at those offsets. So damage that the
 * uploads have passed leaves the disk early, which loses nothing.
 */
async function evictUploadedDamage(partition: Partition, access: Access): Promise<void> {
  const { remote } = partition
  await remote?.whenCurrent()
  if (remote === null || remote !== partition.remote || !partition.isLeader) throw refused(CHANGED)
  const last = partition.log.damage.findLast(({ damage }) => damage.offset < remote.endOffset)
  if (last === undefined) return
  requireOnCluster(access, 'alter')
  partition.deleteRecordsBefore(Math.min(last.damage.nextOffset, partition.highWatermark), 'endOffset')
}

/** Asks the running replicas for the first and the last offset, as a repair does. */
async function findSource(services: Services, log: Log, running: readonly FollowerProgress[], lost: Offsets) {
  let obstacle: string | null = null
  for (const { brokerId: id, endOffset } of running) {
    let foundCount = 0
    for (const offset of [lost.offset, lost.nextOffset - 1]) {
      try {
        for await (const _batches of readFrom(services, log, id, { offset, nextOffset: offset + 1 }));
        foundCount++
        obstacle ??= `broker ${id} can still read offset ${offset}; wait for the repair, ${OTHER_CHOICES}`
      } catch (error) {
        if (!(error instanceof ReplicaUnavailable)) throw error
        if (error.isLacking || (endOffset >= 0 && endOffset <= offset)) continue
        obstacle ??= `broker ${id} may have ${offsetsOf(lost)} (${error.message}); try again, or stop it`
      }
    }
    if (foundCount === 2 && log.integrity.mayHaveGaps) return id
  }
  if (obstacle !== null) throw refused(obstacle)
  return NO_SOURCE
}

/** Throws ReplicaUnavailable, also for a replica that has diverged and holds other records at these offsets. */
async function* readFrom({ router }: Services, log: Log, id: number, { offset, nextOffset }: Offsets) {
  const client = router.newClient(id, 'drop-damage')
  if (client === undefined) throw new ReplicaUnavailable('it has no inter-broker listener')
  const range = { topicId: log.topicId!, index: log.partition, fromOffset: offset, toOffset: nextOffset }
  try {
    for await (const batches of readReplica(client, router.proofs.proofFor(id), range)) {
      if (endOfBatches(batches, 0, log.integrity.epochs, true) === null)
        throw new ReplicaUnavailable('its batches differ')
      yield batches
    }
  } finally {
    client.close()
  }
}
