// Two mirrored topics, and the group `app` on either side.

import { groupOffsets } from '../../../client/admin/group-offsets.ts'
import { checked } from '../../../client/errors.ts'
import { partitionKey } from '../../../client/partitions.ts'
import { Mirrored } from './mirrored.ts'

const groupId = 'app'

export const toGroup = (side, name, request, options?) =>
  side.run((client) => client.toGroupCoordinator(groupId, name, { groupId, ...request }, options))

/** `orders` has two partitions and `bills` has one, with five records each. */
export async function withOrders(options = {}) {
  const world = await Mirrored.with(options)
  const { source, target } = world
  for (const [topic, count] of Object.entries({ orders: 2, bills: 1 })) {
    await source.create(topic, {}, count)
    for (let partition = 0; partition < count; partition++) await source.produce(topic, [...'abcde'], { partition })
  }
  await world.mirror()
  await world.caughtUp()
  return { world, source, target, settle: () => world.simulation.run(5000) }
}

export async function commit(side, name, offset, fields = {}) {
  const partitions = [{ partitionIndex: 0, committedOffset: BigInt(offset), committedMetadata: '', ...fields }]
  const { topics } = await toGroup(
    side,
    'OffsetCommit',
    { memberId: '', topics: [{ name, partitions }] },
    { maxVersion: 9 },
  )
  checked(topics[0].partitions[0], 'the commit')
}

/** Resolves to the function with which the member leaves. */
export async function join(side, topic) {
  const beat = async (fields) =>
    checked(await toGroup(side, 'ConsumerGroupHeartbeat', { memberId: 'one', ...fields }), 'the member')
  await beat({ memberEpoch: 0, rebalanceTimeoutMs: 60_000, subscribedTopicNames: [topic], topicPartitions: [] })
  return () => beat({ memberEpoch: -1 })
}

export async function offsetsOf(side, id = groupId) {
  const offsets = await side.run(groupOffsets, { id, type: 'classic' })
  return Object.fromEntries(offsets.map((one) => [partitionKey(one), Number(one.offset)]))
}

export const messagesOf = ({ findings }) =>
  findings.map(({ level, subject, message }) => `${level} ${subject}: ${message}`).join('\n')
