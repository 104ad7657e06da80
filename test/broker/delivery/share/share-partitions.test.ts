import t from 'tap'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ACCEPT } from '../../../../protocol/share-record-state.ts'
import { batchOf } from '../../../harness/broker.ts'
import { acknowledge, batch, fetch, joined, prepareGroup, shown, startQueue } from './harness.ts'

t.test("a reset of a broadcast group's position leaves the locks of other groups alone", async (t) => {
  const { world, client, topicId } = await startQueue(t)
  await prepareGroup(world, client, 'broadcast', { 'milena.broadcast.enable': 'true' })
  await client.produce('q', batchOf(['a', 'b']))
  const member = await joined(world, client, 'g', 'member', ['q'])
  t.strictSame(shown((await fetch(world, member)).acquired), ['0-1x1'])
  const topics = [{ topicName: 'q', partitions: [{ partitionIndex: 0, startOffset: 1n }] }]
  const reset = await client.request('AlterShareGroupOffsets', 0, { groupId: 'broadcast', topics })
  t.equal(reset.responses[0].partitions[0].errorCode, ErrorCode.NONE)
  await world.simulation.run(100)
  t.equal(await acknowledge(world, member, topicId, batch(0, 1, ACCEPT)), ErrorCode.NONE)
})
