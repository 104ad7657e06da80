import t from 'tap'
import { tagAddressedEpochs } from '../../../../broker/network/peers/addressed-epochs.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { ready, TOPIC } from '../../../harness/transactional-client.ts'

const { NONE, NOT_LEADER_OR_FOLLOWER } = ErrorCode

await t.test('a marker is refused only in the partitions for which it names an earlier leader epoch', async (t) => {
  const { client } = await ready(t, {}, [])
  const codesWith = async (tagged: object) => {
    const topics = [{ name: TOPIC, partitionIndexes: [1, 0], ...tagged }]
    const marker = { producerId: 1n, producerEpoch: 0, transactionResult: false, coordinatorEpoch: 0, topics }
    const { markers } = await client.request('WriteTxnMarkers', 1, { markers: [marker] })
    return markers[0]!.topics[0]!.partitions.map(({ errorCode }) => errorCode)
  }
  t.strictSame(await codesWith(tagAddressedEpochs([-1, 0])), [NOT_LEADER_OR_FOLLOWER, NONE])
  t.strictSame(await codesWith(tagAddressedEpochs([1, -1])), [NONE, NOT_LEADER_OR_FOLLOWER])
  t.strictSame(await codesWith({}), [NONE, NONE], 'Kafka names no epochs')
  const cutShort = { unknownTaggedFields: [{ tag: 10_001, bytes: Uint8Array.of(255, 255) }] }
  t.strictSame(await codesWith(cutShort), [NONE, NONE], 'a part of an epoch is ignored')
})
