// The scenarios in which a follower sets records aside, removes them from its log, and appends others.

import { strict as assert } from 'node:assert'
import { readRecords } from '../../../protocol/records/record.ts'
import type { Log } from '../../../storage/log/log.ts'
import type { Scenario } from '../../sim/every-call.ts'
import { batchOf, by, StoredLog } from './stored-log.ts'

export const truncation = removal('truncation', 2, 2, (log) => log.truncateLater(2, () => {}))
export const restart = removal('restart', 0, 20, (log) => log.restartLater(20, () => {}))

/** The records from `fromOffset` on are removed, and the next one gets `nextOffset`. */
function removal(name: string, fromOffset: number, nextOffset: number, remove: (log: Log) => Promise<void>): Scenario {
  const prepare = async (seed: number) => {
    const stored = await new StoredLog(seed, {}, { journalSize: 16_384, journalAfterSyncs: 0 }).open()
    const { simulation } = stored
    await stored.append(batchOf('a', by(1n)))
    await stored.appendSegments(batchOf('b', by(1n, 1)))
    await stored.append(batchOf('c', by(1n, 2)))
    await stored.appendSegments(batchOf('d'), batchOf('e'))
    await simulation.run(2000)
    await stored.append(batchOf('f'))
    const before = await stored.records()
    const after = [...before.slice(0, fromOffset), `${nextOffset}:new`]
    let done: 'nothing' | 'removal' | 'append' = 'nothing'
    const operate = async () => {
      await simulation.complete(stored.directory.setAside.keep(stored.log, fromOffset, 'diverged'))
      await simulation.complete(remove(stored.log))
      done = 'removal'
      stored.leaderEpoch++
      await stored.append(batchOf('new'))
      done = 'append'
    }
    return stored.trial(operate, async () => {
      const { log } = stored
      const records = await stored.records()
      if (done === 'nothing') assert.deepEqual(records, before.slice(log.logStartOffset, log.logEndOffset))
      else assert.deepEqual(records, done === 'append' || records.length === after.length ? after : after.slice(0, -1))
      assert.ok(log.logEndOffset >= fromOffset)
      const kept = [...records, ...(await setAsideRecords(stored))]
      const lost = before.filter((text) => !kept.includes(text))
      assert.deepEqual(lost, [])
      if (records.includes('1:b')) assert.equal(log.isRetry(batchOf('c', by(1n, 2))), records.includes('2:c'))
      if (records.includes(after.at(-1)!)) assert.equal(log.epochForOffset(nextOffset), 2)
      await stored.checkSound()
    })
  }
  return { name, prepare }
}

async function setAsideRecords({ simulation, directory: { setAside } }: StoredLog): Promise<string[]> {
  const texts: string[] = []
  for (const { id } of setAside.list()) {
    for (let position = 0; position >= 0;) {
      const { batches, nextPosition } = await simulation.complete(setAside.read(id, position, 1 << 16))
      texts.push(...readRecords(batches).map(({ offset, value }) => `${offset}:${Buffer.from(value!)}`))
      position = nextPosition
    }
  }
  return texts
}
