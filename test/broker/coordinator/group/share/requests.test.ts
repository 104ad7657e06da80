import t from 'tap'
import { ErrorCode } from '../../../../../protocol/error-codes.ts'
import { startQueue } from '../../../delivery/share/harness.ts'

const HEARTBEAT = { groupId: 'g', memberId: 'a', memberEpoch: 0, rackId: null, subscribedTopicNames: ['q'] }

t.test('a malformed heartbeat is refused with a message that names the field', async (t) => {
  const { client } = await startQueue(t)
  for (const [changes, field] of [
    [{ groupId: ' ' }, /^GroupId/],
    [{ rackId: '' }, /^RackId/],
    [{ memberEpoch: -2 }, /^MemberEpoch/],
    [{ subscribedTopicNames: null }, /^SubscribedTopicNames/],
    [{ subscribedTopicNames: [] }, /^SubscribedTopicNames/],
  ]) {
    const response = await client.request('ShareGroupHeartbeat', 1, { ...HEARTBEAT, ...changes })
    t.match(response, { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: field })
  }
  t.match(await client.request('ShareGroupHeartbeat', 1, { ...HEARTBEAT, rackId: 'r' }), { errorCode: ErrorCode.NONE })
})
