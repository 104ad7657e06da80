// The note that decides a move between log directories, and what a start makes of a move that was cut off.

import t from 'tap'
import { writeFile } from '../../../../storage/checkpoint.ts'
import { atEveryCall } from '../../../sim/every-call.ts'
import { checkManyMoves, watchSyncs } from './many-moves.ts'
import { BEFORE_DIRECTORIES, Moving, type Setting, SOURCE, TARGET } from './moving.ts'
import { SWAPS } from './swap-scenarios.ts'

/** The note is durable, and the old log still has its name. */
async function decided(setting: Setting): Promise<Moving> {
  const moving = await Moving.with(setting)
  moving.node.disk.fault = (operation, path) => (operation === 'rename' && path === `${SOURCE}/t-0` ? 'failed' : null)
  await moving.move()
  await moving.untilMoved()
  moving.node.crash()
  moving.node.disk.fault = null
  return moving
}

for (const metadataVersion of [undefined, BEFORE_DIRECTORIES]) {
  t.test(`a start finishes a move that has its note, at metadata version ${metadataVersion ?? 'latest'}`, async (t) => {
    const moving = await decided({ log: 'compacted', metadataVersion })
    await moving.start()
    t.strictSame([moving.place, moving.isMoving], [TARGET, false])
    await moving.checkRecords()
  })
}

t.test('an old log that is served without the target stays the log when that disk returns', async (t) => {
  const moving = await decided({ log: 'young' })
  await moving.start(TARGET)
  t.ok(await moving.put('later'))
  await moving.start()
  await moving.untilMoved()
  await moving.checkRecords()
})

t.test('a log that has moved does not begin again while the controller knows only its old disk', async (t) => {
  const moving = await Moving.with({ log: 'young' })
  await moving.move()
  await moving.untilMoved()
  moving.node.crash()
  await moving.start(TARGET)
  t.notOk(await moving.put('later'))
  await moving.start()
  await moving.simulation.run(500)
  await moving.checkRecords()
})

t.test('the unfinished copy of a move back is not taken for the log', async (t) => {
  const moving = await Moving.with({ log: 'young' })
  await moving.move()
  await moving.untilMoved()
  await moving.move(SOURCE)
  await moving.simulation.runUntil(() => moving.folders.includes(`${SOURCE}/t-0-future`))
  await moving.start(TARGET)
  t.notOk(await moving.put('later'))
})

/** Kafka and releases up to 0.5 rename the copy before the old log, and 0.5 then notes only the end offset. */
for (const isNoted of [false, true]) {
  t.test(
    `two logs that an earlier release has left, ${isNoted ? 'with' : 'without'} its note, open whole`,
    async (t) => {
      const moving = await Moving.with({ log: 'young' })
      const { topicId } = moving.partition!
      await moving.nodes.stop(1)
      const { disk } = moving.node.restart()
      disk.makeDirectory(`${TARGET}/t-0`)
      for (const { name } of disk.list(`${SOURCE}/t-0`)) {
        writeFile(disk, `${TARGET}/t-0/${name}`, moving.node.disk.bytes(`${SOURCE}/t-0/${name}`))
      }
      if (isNoted) writeFile(disk, `${SOURCE}/.milena-moved-logs`, `0\n1\n${topicId}/0 3\n`)
      await moving.start()
      t.strictSame(moving.folders, [`${SOURCE}/t-0`, `${TARGET}/t-0-stray`])
      await moving.checkRecords()
    },
  )
}

t.test('a producer waits for a swap, which then blocks the event loop only for its renames', async (t) => {
  const moving = await Moving.with({ log: 'young' })
  const mostSyncs = watchSyncs(moving)
  await moving.move()
  await moving.simulation.runUntil(() => moving.partition!.pause !== null)
  t.ok(await moving.put('waiting'))
  t.strictSame([moving.place, mostSyncs()], [TARGET, 2])
  await moving.checkRecords()
})

t.test('many moves block no turn with more fsyncs than one does', (t) => checkManyMoves(t, 40))

t.test('a sample of faults in a move loses no record', async (t) => {
  const scenario = SWAPS.find(({ name }) => name === 'absentTarget')!
  t.equal((await atEveryCall(scenario, { draws: 1, maxSingleCases: 6, maxDoubleCases: 2 })).cases, 8)
})

t.test('the journal keeps the records of a log whose start fails on the other disk', async (t) => {
  const moving = await Moving.with({ log: 'young' })
  await moving.move()
  await moving.untilMoved()
  for (const key of ['first', 'second', 'third']) t.ok(await moving.put(key))
  moving.node.kill()
  // The start has to withdraw the note of the move before it opens the log.
  moving.node.disk.fault = (call, path) =>
    call === 'rename' && path.startsWith(`${SOURCE}/.milena-moved-logs`) ? 'failed' : null
  await moving.start()
  t.equal(moving.partition, undefined)
  moving.node.crash()
  moving.node.disk.fault = null
  await moving.start()
  await moving.checkRecords()
})

t.test("the old disk's journal is used although the disk to which a log has moved is lost", async (t) => {
  const moving = await Moving.with({ log: 'young' })
  await moving.move()
  await moving.untilMoved()
  await moving.simulation.run(500)
  moving.node.crash()
  moving.node.disk.fault = (_, path) => (`${path}/`.startsWith(`${TARGET}/`) ? 'failed' : null)
  await moving.start()
  t.equal(moving.partition, undefined)
  t.equal(moving.replicas.directories[0]!.journal.problem, null)
})
