import t from 'tap'
import { DiskError } from '../../../host/disk.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readFile, writeFile } from '../../../storage/checkpoint.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { CLEANED_SUFFIX, SEGMENT_SUFFIXES, SWAP_SUFFIX } from '../../../storage/file-names.ts'
import { completeSwaps, withdrawSwap } from '../../../storage/log/swap-files.ts'
import { Segment } from '../../../storage/segment/segment.ts'

t.test('a compaction that was interrupted is completed or forgotten', async (t) => {
  const batch = (offset: number): Uint8Array =>
    buildBatch({ baseOffset: offset, records: [{ key: null, value: new Uint8Array(10) }] })
  const cases: [string, string[], string[]][] = [
    [
      'deleted files go',
      ['00000000000000000000.log', '00000000000000000000.index.deleted'],
      ['00000000000000000000.log'],
    ],
    [
      'a finished copy replaces what it covers',
      [
        '00000000000000000000.log',
        '00000000000000000000.index',
        '00000000000000000000.log.swap',
        '00000000000000000009.log',
      ],
      ['00000000000000000000.log', '00000000000000000009.log'],
    ],
    [
      'an unfinished one goes, and copies from its offset on',
      ['00000000000000000000.log', '00000000000000000000.log.cleaned', '00000000000000000005.log.swap'],
      ['00000000000000000000.log'],
    ],
    [
      'snapshots of the metadata log stay',
      ['00000000000000000000.log', '00000000000000000005-0000000001.checkpoint.deleted'],
      ['00000000000000000000.log', '00000000000000000005-0000000001.checkpoint.deleted'],
    ],
  ]
  for (const [name, before, after] of cases) {
    const { host } = simulate(1).node('a')
    host.disk.makeDirectory('/data/t-0')
    for (const file of before)
      writeFile(host.disk, `/data/t-0/${file}`, file.includes('.log') ? batch(Number(file.slice(0, 20))) : '')
    t.same(runBlocking(completeSwaps(createStorageEnvironment(host), '/data/t-0')).names, after, name)
    t.same(
      host.disk.list('/data/t-0').map((entry) => entry.name),
      after,
    )
  }
})

/** Whether `act` ends although every operation of the disk fails from the one with this number on. */
function survives(node, point: number, act: () => void): boolean {
  let count = 0
  node.disk.fault = () => (count++ >= point ? 'failed' : null)
  try {
    act()
    return true
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    return false
  } finally {
    node.disk.fault = null
  }
}

/** The first `cleanedCount` files of the replacement have not been renamed to .swap. */
function interruptTwice(cleanedCount: number, inWithdrawal: number, inStart: number) {
  const node = simulate(1).node('a')
  const { disk } = node.host
  const environment = createStorageEnvironment(node.host)
  const start = () => runBlocking(completeSwaps(environment, '/data/t-0'))
  const base = '/data/t-0/00000000000000000000'
  disk.makeDirectory('/data/t-0')
  writeFile(disk, `${base}.log`, 'old')
  for (const [at, suffix] of SEGMENT_SUFFIXES.entries()) {
    writeFile(disk, base + suffix + (at < cleanedCount ? CLEANED_SUFFIX : SWAP_SUFFIX), 'new')
  }
  const replacement = new Segment(environment, '/data/t-0', 0, SWAP_SUFFIX)
  const isWithdrawn = survives(node, inWithdrawal, () => withdrawSwap(disk, replacement))
  const hasStarted = survives(node, inStart, start)
  const texts = start().names.map((name) => Buffer.from(readFile(disk, `/data/t-0/${name}`, 3)!).toString())
  return { isWithdrawn, hasStarted, left: texts.join() }
}

t.test('no segment gets the indexes of another, wherever a withdrawal and the next start end', async (t) => {
  const lastPoint = 24
  const wrong: string[] = []
  for (let cleanedCount = 0; cleanedCount <= SEGMENT_SUFFIXES.length; cleanedCount++) {
    for (let first = 0, isOver = false; !isOver && first <= lastPoint; first++) {
      for (let second = 0; second <= lastPoint; second++) {
        const { isWithdrawn, hasStarted, left } = interruptTwice(cleanedCount, first, second)
        const isRight = left === 'old' || (left === 'new,new,new,new' && !isWithdrawn && cleanedCount === 0)
        if (!isRight) wrong.push(`${cleanedCount} ${first} ${second}: ${left}`)
        isOver = isWithdrawn
        if (hasStarted) break
      }
    }
  }
  t.same(wrong, [])
  t.ok(
    interruptTwice(0, lastPoint, 0).isWithdrawn && interruptTwice(0, 0, lastPoint).hasStarted,
    'all points are tried',
  )
})
