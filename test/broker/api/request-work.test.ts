import t from 'tap'
import { controllerHandlers, handlers, privateHandlers } from '../../../broker/api/handlers/table.ts'
import { requestWork } from '../../../broker/api/request-work.ts'

t.test('heartbeats and requests between nodes come first, and inspections and large requests last', async (t) => {
  const expected = {
    BrokerHeartbeat: 'cluster cluster',
    AlterPartition: 'cluster cluster',
    MilenaCall: 'cluster cluster',
    Heartbeat: 'cluster bulk',
    ConsumerGroupHeartbeat: 'cluster bulk',
    Produce: 'request request',
    Fetch: 'request bulk',
    ListOffsets: 'request bulk',
    ListGroups: 'bulk bulk',
    DescribeConfigs: 'bulk bulk',
  }
  const rows = [...handlers, ...privateHandlers, ...controllerHandlers]
  for (const [name, classes] of Object.entries(expected)) {
    const { small, large } = requestWork(rows.find((row) => row.name === name)!)
    t.equal(`${small.priority} ${large.priority}`, classes, name)
  }
})
