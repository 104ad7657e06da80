import t from 'tap'
import { placeReplicas } from '../../../broker/controller/partitions/placement.ts'
import { ControllerModel } from './model.ts'

function place(model: ControllerModel, count: number, replicationFactor: number): number[][] {
  const placed = placeReplicas(model.image, count, replicationFactor, 0)
  if (!Array.isArray(placed)) throw new Error(String(placed.errorMessage))
  return placed
}

t.test('every partition has a replica in each rack, and every broker the same share', async (t) => {
  const model = new ControllerModel()
  const rackOf = (id: number) => 'aabbcc'[id - 1]!
  const ids = [1, 2, 3, 4, 5, 6]
  for (const id of ids) model.restart(id, 'clean stop', rackOf(id))
  const placed = place(model, 60, 3)
  t.strictSame([...new Set(placed.map((replicas) => replicas.map(rackOf).sort().join('')))], ['abc'])
  for (const id of ids) {
    const led = placed.filter(([leader]) => leader === id)
    t.strictSame([led.length, placed.filter((replicas) => replicas.includes(id)).length], [10, 30])
    t.equal(new Set(led.map(([, successor]) => successor)).size, 4, 'its leaders fail over to all other racks')
  }
})

t.test('fenced and stopping brokers take replicas only when the others are too few', async (t) => {
  const model = new ControllerModel()
  model.fence(4)
  model.heartbeat(1, true)
  t.strictSame(place(model, 2, 1), [[2], [3]])
  t.strictSame(place(model, 2, 3), [
    [2, 3, 1],
    [3, 2, 4],
  ])
})
