// Many swaps at once, and what else can meet a swap whose fsyncs are in the thread pool.

import t from 'tap'
import { checkManyMoves, watchSyncs, withMany } from './many-moves.ts'
import { Moving, rebuild, SOURCE, TARGET } from './moving.ts'

t.test('a thousand moves block no turn with more fsyncs than one does', (t) => checkManyMoves(t, 1000))

t.test('copies that are complete at the same time replace their logs one in a turn', async (t) => {
  const mostSyncsOf = async (count: number) => {
    const { moving } = await withMany(count)
    const mostSyncs = watchSyncs(moving)
    const logs = [...moving.replicas.directories[0]!.logs()].filter(({ topic }) => topic === 'many')
    const replaced = await moving.simulation.complete(Promise.all(logs.map((log) => rebuild(moving, log))))
    t.strictSame(replaced, Array(count).fill(true))
    return mostSyncs()
  }
  const [single, many] = [await mostSyncsOf(1), await mostSyncsOf(1000)]
  t.ok(many <= single + 4, `${many} fsyncs in a turn, and ${single} for one log`)
})

const INTERRUPTIONS: Record<string, (moving: Moving) => Promise<unknown>> = {
  'an append that cannot wait': (moving) => moving.putAtOnce('hurried'),
  'a deletion of records': (moving) => moving.deleteBefore(2),
  'a request for the old directory': (moving) => moving.move(SOURCE),
  'a stop': async (moving) => {
    await moving.nodes.stop(1)
    await moving.start()
  },
}

for (const [name, interrupt] of Object.entries(INTERRUPTIONS)) {
  t.test(`a swap loses nothing to ${name} at any of its steps`, async (t) => {
    for (let step = 0; ; step += 3) {
      const moving = await Moving.with({ log: 'young' })
      const { simulation } = moving
      await moving.move()
      await simulation.runUntil(() => moving.partition!.pause !== null)
      const { eventCount } = simulation
      await simulation.runUntil(() => simulation.eventCount >= eventCount + step)
      if (moving.partition!.pause === null) return t.ok(step > 6, `${step} steps`)
      await interrupt(moving)
      await moving.untilMoved()
      moving.node.crash()
      await moving.start()
      await moving.checkRecords()
      t.equal(moving.place, name.includes('old directory') ? SOURCE : TARGET)
    }
  })
}
