import t from 'tap'
import { asTexts } from '../../../broker/tiering/points/saved-groups.ts'
import { withSafeRemovals } from '../../../broker/tiering/restore/safe-removals.ts'
import { partitionKey } from '../../../storage/remote/manifest.ts'

t.test('only a group without any saved position gets a state at the start of the log', async (t) => {
  const groupOf = (id: string) => ({ id, isBroadcast: false, deadLetters: `dlq.${id}` })
  const queue = { id: 'q', projectId: 'p', mode: 'NORMAL', groups: ['with-offsets', 'with-state', 'new'].map(groupOf) }
  const snapshot = {
    topics: [{ id: 't', name: 'k-p-q', partitionCount: 1 }],
    entries: [['queue', 'q', queue]],
    partitions: { [partitionKey('t', 0)]: { startOffset: 0, endOffset: 9 } },
    groups: [{ id: 'with-offsets', type: 'share', offsets: asTexts([['k-p-q', 0, 5]]) }],
    shares: [{ groupId: 'with-state', topicId: 't', partition: 0, startOffset: 7, batches: [] }],
  }
  const startsIn = (completeMs: number | null) =>
    withSafeRemovals(snapshot, { timeMs: 2, completeMs }).shares.map((one) => `${one.groupId} ${one.startOffset}`)
  t.strictSame(startsIn(null), ['with-state 7', 'new 0'])
  t.strictSame(startsIn(2), ['with-state 7'])
})
