// A workload that grows in the records that a share group has in flight.

import { batch, ShareMember } from '../../../test/broker/delivery/share/harness.ts'
import { until } from '../../../test/harness/until.ts'
import { checked, produce, type Workload } from '../workload.ts'
import { groupsLoaded } from './groups.ts'

const TOPIC = 'jobs'
const GROUP = 'workers'
const GROUP_RESOURCE = 32
const ACCEPT = 1

/** 10 N is the largest number of records that a group may have in flight in one partition. */
export const shareAcknowledgements: Workload = {
  name: 'share acknowledgements',
  count: 1000,
  settings: [
    'group.share.max.partition.max.record.locks=10000',
    'group.share.partition.max.record.locks=10000',
    'group.share.max.record.lock.duration.ms=3600000',
    'group.share.record.lock.duration.ms=3600000',
    'share.coordinator.state.topic.num.partitions=1',
  ],
  async run(run) {
    const { admin, count } = run
    await admin.topic(TOPIC, 1)
    await run.each('produce', (producer) => produce(producer, TOPIC))
    await groupsLoaded(run)
    const configs = [{ name: 'share.auto.offset.reset', configOperation: 0, value: 'earliest' }]
    const resources = [{ resourceType: GROUP_RESOURCE, resourceName: GROUP, configs }]
    checked((await admin.ask('IncrementalAlterConfigs', 1, { resources, validateOnly: false })).responses[0])
    const member = new ShareMember({ send: (name, version, body) => admin.ask(name, version, body) }, GROUP, 'member')
    await until(
      'the member has partitions',
      async () => (await member.heartbeat([TOPIC])).errorCode === 0 && member.assigned.length > 0,
    )
    const { topicId } = member.assigned[0]!
    await run.step('acquire one by one', async () => {
      let acquired = 0
      for (let attempt = 0; acquired < count; attempt++) {
        if (attempt > count + 100) throw new Error(`only ${acquired} of ${count} records were acquired`)
        acquired += (await member.fetch({ maxRecords: 1, batchSize: 1, shareAcquireMode: 1 })).records.length
      }
    })
    // Offset 0 stays in flight, so the start offset never moves and the state keeps every gap.
    const acknowledgeFrom = async (first: number) => {
      for (let offset = first; offset < count; offset += 2) {
        checked({ errorCode: await member.acknowledge(topicId, 0, [batch(offset, offset, ACCEPT)]) })
      }
    }
    await run.step('acknowledge every other', () => acknowledgeFrom(1))
    await run.step('acknowledge the gaps', () => acknowledgeFrom(2))
    await run.restart(() =>
      until('the share state is loaded', async () => {
        const { groups } = await admin.ask('DescribeShareGroupOffsets', 0, {
          groups: [{ groupId: GROUP, topics: null }],
        })
        return groups[0]?.topics[0]?.partitions[0]?.errorCode === 0
      }),
    )
  },
}
