// A mirror does not store an encrypted topic in the clear, unless its operator asks for that.

import t from 'tap'
import { alterConfigs, describeConfigs, topicResource } from '../../../client/admin/configs.ts'
import { masterKey } from '../../harness/nodes.ts'
import { Mirrored } from './mirrored.ts'

const ENABLE = 'milena.encryption.enable'
const KEY = { 'milena.encryption.key': masterKey(1) }

const encryptionOf = async (side, topic: string) =>
  (await side.run(describeConfigs, topicResource(topic), { keys: [ENABLE] }))[0]?.value ?? 'false'

t.test('the copy is encrypted from the start, or from when its source is', async (t) => {
  const world = await Mirrored.with({ properties: KEY, sourceProperties: KEY })
  const { source, target } = world
  await source.create('cards', { [ENABLE]: 'true' })
  await source.create('later')
  await world.mirror()
  await world.caughtUp()
  t.strictSame([await encryptionOf(target, 'cards'), await encryptionOf(target, 'later')], ['true', 'false'])
  await source.run(alterConfigs, topicResource('later'), { [ENABLE]: 'true' })
  await world.simulation.run(6000)
  t.equal(await encryptionOf(target, 'later'), 'true')
})

t.test(
  'a cluster without a master key refuses a topic that is encrypted by default, unless told otherwise',
  async (t) => {
    const world = await Mirrored.with({ sourceProperties: { ...KEY, [ENABLE]: 'true' } })
    await world.source.create('cards')
    await t.rejects(world.mirror(), /needs a master key/)
    await world.mirror({ configs: { [ENABLE]: 'false' } })
    await world.caughtUp()
    t.equal(await encryptionOf(world.target, 'cards'), 'false')
  },
)
