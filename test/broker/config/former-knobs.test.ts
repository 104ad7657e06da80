// Properties that earlier releases had, in a file and in the stored configs of a cluster.

import t from 'tap'
import { checkProperties } from '../../../broker/config/properties.ts'
import { FORMER_KNOBS } from '../../../broker/config/tables/removed.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { batchOf, SimulatedBroker } from '../../harness/broker.ts'

t.test('a file with a former property gets a warning that names it', async (t) => {
  for (const name of FORMER_KNOBS) {
    const warnings = [`Unknown configuration ${name} is ignored: it can no longer be changed, so remove it`]
    t.strictSame(checkProperties({ [name]: '1' }), { errors: [], warnings })
  }
})

t.test('a broker starts with stored values of former properties, which can be deleted', async (t) => {
  const world = await SimulatedBroker.start(t)
  let client = await world.connect()
  const alter = async (configOperation: number) => {
    const configs = FORMER_KNOBS.map((name) => ({ name, value: '1024', configOperation }))
    const resources = [{ resourceType: RESOURCE.broker, resourceName: '', configs }]
    const { responses } = await client.request('IncrementalAlterConfigs', 1, { resources })
    t.equal(responses[0].errorCode, ErrorCode.NONE)
    await world.simulation.run(100)
  }
  const storedNames = async () => {
    const resources = [{ resourceType: RESOURCE.broker, resourceName: '', configurationKeys: null }]
    const { results } = await client.request('DescribeConfigs', 4, { resources })
    return results[0].configs.map(({ name }) => name).filter((name) => FORMER_KNOBS.includes(name))
  }
  await alter(0)
  await world.stop()
  await world.restart()
  client = await world.connect()
  await client.createTopic('t', 1)
  t.equal((await client.produce('t', batchOf(['value']))).errorCode, ErrorCode.NONE)
  t.strictSame((await storedNames()).sort(), FORMER_KNOBS)
  await alter(1)
  t.strictSame(await storedNames(), [])
  await world.stop()
})
