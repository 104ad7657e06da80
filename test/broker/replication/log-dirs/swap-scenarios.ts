// The swaps of a log for test/sim/every-call.ts: moves between disks, and the replacement by a copy.

import { strict as assert } from 'node:assert'
import type { Scenario } from '../../../sim/every-call.ts'
import { BEFORE_DIRECTORIES, Moving, rebuild, type Setting, SOURCE, TARGET } from './moving.ts'

interface Case extends Setting {
  operate(moving: Moving): Promise<void>
  /** Every start lacks this disk, or finds it failed, until the check. */
  readonly absent?: string
  readonly failed?: string
}

async function moveAndWrite(moving: Moving): Promise<void> {
  await moving.move()
  await moving.untilMoved()
  await moving.put('moved')
}

const duringSwap = (act: (moving: Moving) => Promise<unknown>) => async (moving: Moving) => {
  await moving.move()
  await moving.simulation.runUntil(() => Boolean(moving.partition?.pause) || !moving.isMoving)
  if (moving.isMoving) await act(moving)
  await moving.untilMoved()
  await moving.put('moved')
}

/** The old directory's journal has had the log's first records, and its list has the note of the first move. */
async function moveBack(moving: Moving): Promise<void> {
  await moveAndWrite(moving)
  await moving.move(SOURCE)
  await moving.untilMoved()
  await moving.put('back')
}

async function replace(moving: Moving): Promise<void> {
  await moving.simulation.complete(rebuild(moving, moving.log!)).finally(() => moving.put('replaced'))
}

const CASES: Record<string, Case> = {
  empty: { log: 'empty', operate: moveAndWrite },
  compacted: { log: 'compacted', operate: moveAndWrite },
  back: { log: 'young', operate: moveBack },
  produced: { log: 'young', operate: duringSwap((moving) => moving.put('waiting')) },
  hurried: { log: 'compacted', operate: duringSwap((moving) => moving.putAtOnce('hurried')) },
  trimmed: { log: 'compacted', operate: duringSwap((moving) => moving.deleteBefore(4)) },
  absentSource: { log: 'compacted', operate: moveAndWrite, absent: SOURCE },
  absentTarget: { log: 'young', operate: moveAndWrite, absent: TARGET },
  emptyAbsentTarget: { log: 'empty', operate: moveAndWrite, absent: TARGET },
  failedSource: { log: 'young', operate: moveAndWrite, failed: SOURCE },
  failedTarget: { log: 'compacted', operate: moveAndWrite, failed: TARGET },
  oldMetadata: { log: 'young', operate: moveAndWrite, metadataVersion: BEFORE_DIRECTORIES },
  oldMetadataFailedTarget: { log: 'young', operate: moveAndWrite, metadataVersion: BEFORE_DIRECTORIES, failed: TARGET },
  atLimit: { log: 'compacted', operate: moveBack, isAtLimit: true },
  replacement: { log: 'young', operate: replace },
  compactedReplacement: { log: 'compacted', operate: replace },
}

export const SWAPS = Object.entries(CASES).map(([name, { operate, absent, failed, ...setting }]): Scenario => {
  const isOn = (disk: string | undefined, path: string) => `${path}/`.startsWith(`${disk}/`)
  return {
    name,
    isTarget: (_, path) => [SOURCE, TARGET].some((disk) => isOn(disk, path)),
    async prepare(seed) {
      const moving = await Moving.with(setting, seed)
      const { simulation, node } = moving
      let isFailed = false
      let startCount = 0
      node.disk.fault = (_, path) => (isFailed && isOn(failed, path) ? 'failed' : null)
      return {
        simulation,
        node,
        operate: () => operate(moving),
        async recover() {
          assert.ok(moving.folders.filter((path) => path.endsWith('/t-0')).length < 2, 'there are two logs')
          isFailed = true
          await moving.start(absent)
          // Whichever log takes this record must still be the partition's log when the other disk returns.
          await moving.put(`start ${++startCount}`)
        },
        async check() {
          await simulation.run(500)
          // A partition may wait for its disk, but must not be served without its records.
          if (moving.partition?.isLeader) await moving.checkRecords()
          else assert.ok(absent ?? failed, 'the partition is not served')
          node.crash()
          isFailed = false
          await moving.start()
          await moving.untilMoved()
          await simulation.run(100)
          await moving.checkRecords()
          const kept = moving.folders.filter((path) => !path.endsWith('-delete'))
          assert.deepEqual(kept, moving.log!.hasDirectory ? [`${moving.place}/t-0`] : [])
        },
      }
    },
  }
})
