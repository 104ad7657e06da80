import t from 'tap'
import { assignReplicasToDirs } from '../../../broker/controller/brokers/directories.ts'
import { brokerRecord } from '../../../broker/metadata/image-records.ts'
import { after, DIRECTORY, imageOf, partitionOf, stateOf } from './replicated.ts'

const NEW_DIRECTORY = 'Dir2Dir2Dir2Dir2Dir2Aw'

/** The ISR after broker 2, which has these log directories, has assigned its replica to the new one. */
function isrAfterAssignment(logDirs: string[]) {
  const before = imageOf([1, 2], [1, 2], 1)
  const image = after(before, [brokerRecord(before.metadataVersion, { ...before.brokers.get(2)!, logDirs })])
  const topics = [{ topicId: image.topics.byName('a')!.id, partitions: [{ partitionIndex: 0 }] }]
  const request = { brokerId: 2, brokerEpoch: 2n, directories: [{ id: NEW_DIRECTORY, topics }] }
  return partitionOf(after(image, assignReplicasToDirs(stateOf(image), request).records))!.isr
}

t.test('a replica that moves between the directories of its broker stays in the ISR', async (t) => {
  t.strictSame(isrAfterAssignment([DIRECTORY, NEW_DIRECTORY]), [1, 2])
})

t.test('a replica whose former directory is gone leaves the ISR, because its new log is empty', async (t) => {
  t.strictSame(isrAfterAssignment([NEW_DIRECTORY]), [1])
})
