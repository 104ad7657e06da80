import t from 'tap'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Mirrored } from './mirrored.ts'

async function newProducer(side) {
  const request = { transactionalId: null, transactionTimeoutMs: 60_000 }
  const { producerId, producerEpoch } = await side.send('InitProducerId', request)
  return { producerId, producerEpoch, baseSequence: 0 }
}

t.test("producer ids collide: a new producer's batch is no duplicate of a copied one", async (t) => {
  const world = await Mirrored.with({ nodeCount: 3 })
  const { source, target } = world
  const [there, here] = [await newProducer(source), await newProducer(target)]
  t.same(here, there, 'both clusters give out the same id')
  await source.create('orders')
  await source.produce('orders', ['old'], there)
  await world.mirror()
  await world.caughtUp()
  t.same(await target.records('orders'), await source.records('orders'))
  t.match(await target.produce('orders', ['early']), {
    errorCode: ErrorCode.POLICY_VIOLATION,
    errorMessage: /milena mirrors promote move/,
  })
  await world.promote()
  for (const id of world.nodeIds) world.takeDown(id, 'crash')
  await world.startAll()
  await world.simulation.run(5000)
  t.equal((await target.produce('orders', ['new'], here)).baseOffset, 1n)
  t.equal((await target.produce('orders', ['new'], here)).baseOffset, 1n, 'its own retry is a duplicate')
  t.same(
    (await target.records('orders')).map(({ value }) => value),
    ['old', 'new'],
  )
})

t.test("producer ids collide: new ids are far from those that the source's producers bring along", async (t) => {
  const world = await Mirrored.with()
  await newProducer(world.target)
  await world.source.create('orders')
  await world.mirror()
  const { producerId } = await newProducer(world.target)
  t.ok(producerId >= 2n ** 40n && producerId < 2n ** 49n, `${producerId}, although a block of low ids was cached`)
})
