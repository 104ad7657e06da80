// DropDamage. To drop records it needs Alter on the cluster, and Delete on a topic that is not reserved.

import { DiskError } from '../../../../host/disk.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { isReservedTopic } from '../../../../protocol/internal-topics.ts'
import { DropDamage } from '../../../../protocol/messages/cluster/recovery-calls.ts'
import { CleaningAborted } from '../../../../storage/cleaner/pace.ts'
import { dropDamage, findLosses, type Loss } from '../../../replication/drop-damage.ts'
import type { Partition } from '../../../replication/partition.ts'
import { ReplicaUnavailable, readReplica } from '../../../replication/read-replica.ts'
import type { Services } from '../../services.ts'
import { Refusal, requireOnCluster, served } from './call.ts'

/** In a log that is not compacted, each dropped offset takes 61 bytes. */
const MAX_FILLED_OFFSETS = 10_000_000
const CHANGED = 'nothing was dropped, because the partition has changed or is being copied; run the command again'

const refused = (message: string) => new Refusal(ErrorCode.OPERATION_NOT_ATTEMPTED, message)
const offsetsOf = ({ offset, nextOffset }: Loss) => `offsets ${offset} to ${nextOffset - 1}`

export const serveDropDamage = served(DropDamage, async ({ services, access, audited }, request) => {
  const { topic, partition: index, acceptedPlan } = request
  const { host, config, replicas } = services
  if (acceptedPlan !== null) requireOnCluster(access, 'alter')
  const operation = acceptedPlan === null || isReservedTopic(topic) ? 'describe' : 'delete'
  if (!access.check(operation, 'topic', topic)) {
    throw new Refusal(ErrorCode.TOPIC_AUTHORIZATION_FAILED, `not authorized to ${operation} ${topic}`)
  }
  const partition = replicas.partition(topic, index)
  const log = partition?.isLeader && replicas.placement.directoryHolding(partition.log)?.log(topic, index)
  if (!log) throw new Refusal(ErrorCode.NOT_LEADER_OR_FOLLOWER, 'it does not serve the partition; see milena doctor')
  if (log.remote !== null) throw refused('the uploads of a tiered topic give damaged records up by themselves')
  // A sector may be readable again, or a file may have been restored.
  for (const segment of new Set(log.damage.map((one) => one.segment))) await replicas.repairs.check(partition, segment)

  const { leader } = partition
  const known = log.damage
  const isSameDamage = () =>
    known.length === log.damage.length && known.every((one) => one.segment.damage.includes(one.damage))
  const isCurrent = () => partition.leader === leader && isSameDamage()
  const losses = await findLosses(log)
  if (losses === null || leader === null) throw refused(CHANGED)
  const others = leader.isr.followers.map(({ brokerId }) => brokerId)
  const absent = others.filter((id) => services.metadata.image.brokers.get(id)?.fenced !== false)
  for (const loss of losses) {
    for (const id of others) if (!absent.includes(id)) await requireLacking(services, partition, id, loss)
    if (!log.integrity.mayHaveGaps && loss.nextOffset - loss.offset > MAX_FILLED_OFFSETS) {
      throw refused(`${offsetsOf(loss)} are more than ${MAX_FILLED_OFFSETS}; trim the topic, or restore a backup`)
    }
    if (loss.aborted.length > loss.nextOffset - loss.offset) {
      const count = loss.aborted.length
      throw refused(
        `${offsetsOf(loss)} are too few to abort the ${count} transactions that may end there; restore a backup`,
      )
    }
  }
  const ranges = losses.map((loss) => ({ ...loss, aborted: loss.aborted.map(({ firstOffset }) => firstOffset) }))
  const result = { ranges, absent, plan: JSON.stringify([partition.topicId, ranges, absent]) }
  if (acceptedPlan === null || losses.length === 0) return result
  if (acceptedPlan !== result.plan) throw refused(CHANGED)

  const lost = losses.map(offsetsOf).join(', ')
  await audited([{ topic, partition: index, lost }], async () => {
    const maxBytesPerSecond = () => config.get('milena.repair.max.bytes.per.second')
    const drop = { partition, log, losses, maxBytesPerSecond, isCurrent }
    const isDropped = await dropDamage(host, replicas, drop).catch((error: unknown) => {
      // The copy reads the whole log, and fails if it finds more damage.
      if (error instanceof CleaningAborted || (error instanceof DiskError && !isCurrent())) return false
      throw error
    })
    if (!isDropped) throw refused(CHANGED)
    host.logger.warn('an operator has dropped damaged records', { partition: `${topic}-${index}`, lost })
  })
  return result
})

/** Asks a running replica for the first and the last offset, as a repair does. */
async function requireLacking({ router }: Services, { topicId, index, leader }: Partition, id: number, loss: Loss) {
  const client = router.newClient(id, 'drop-damage')
  const unknown = (why: string) => refused(`broker ${id} may have ${offsetsOf(loss)} (${why}); try again, or stop it`)
  if (client === undefined) throw unknown('it has no inter-broker listener')
  try {
    for (const fromOffset of new Set([loss.offset, loss.nextOffset - 1])) {
      try {
        await readReplica(client, { topicId, index, fromOffset, toOffset: fromOffset + 1 }).next()
      } catch (error) {
        if (!(error instanceof ReplicaUnavailable)) throw error
        const endOffset = leader?.isr.followers.find(({ brokerId }) => brokerId === id)?.endOffset ?? -1
        if (error.isLacking || (endOffset >= 0 && endOffset <= fromOffset)) continue
        throw unknown(error.message)
      }
      throw refused(
        `broker ${id} can still read offset ${fromOffset}; wait for the repair, or stop it to do without it`,
      )
    }
  } finally {
    client.close()
  }
}
