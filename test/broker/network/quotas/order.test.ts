import t from 'tap'
import { SimulatedBroker } from '../../../harness/broker.ts'

t.test('responses list client-id before user, and values as consumer, request, producer', async (t) => {
  const world = await SimulatedBroker.start(t)
  const client = await world.connect()
  const entity = [
    { entityType: 'user', entityName: 'alice' },
    { entityType: 'client-id', entityName: 'app' },
  ]
  const keys = ['producer_byte_rate', 'consumer_byte_rate', 'request_percentage']
  const ops = keys.map((key) => ({ key, value: 1000, remove: false }))
  const altered = await client.request('AlterClientQuotas', 1, { entries: [{ entity, ops }], validateOnly: false })
  const described = await client.request('DescribeClientQuotas', 1, { components: [], strict: false })
  for (const { entries } of [altered, described]) {
    t.strictSame(
      entries?.map((entry) => entry.entity.map(({ entityType }) => entityType)),
      [['client-id', 'user']],
    )
  }
  t.strictSame(
    described.entries?.[0]?.values.map(({ key }) => key),
    ['consumer_byte_rate', 'request_percentage', 'producer_byte_rate'],
  )
  await world.stop()
})
