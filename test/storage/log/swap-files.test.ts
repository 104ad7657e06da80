import t from 'tap'
import { DiskError } from '../../../host/disk.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readFile, writeFile } from '../../../storage/checkpoint.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { CLEANED_SUFFIX, SEGMENT_SUFFIXES, SWAP_SUFFIX } from '../../../storage/file-names.ts'
import { completeSwaps } from '../../../storage/log/swap-files.ts'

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

/** The first `swapCount` files of the replacement have been renamed to .swap. */
function interruptTwice(swapCount: number, inStart: number) {
  const node = simulate(1).node('a')
  const { disk } = node.host
  const environment = createStorageEnvironment(node.host)
  const start = () => runBlocking(completeSwaps(environment, '/data/t-0'))
  const base = '/data/t-0/00000000000000000000'
  disk.makeDirectory('/data/t-0')
  writeFile(disk, `${base}.log`, 'old')
  for (const [at, suffix] of SEGMENT_SUFFIXES.entries()) {
    writeFile(disk, base + suffix + (at < swapCount ? SWAP_SUFFIX : CLEANED_SUFFIX), 'new')
  }
  const hasStarted = survives(node, inStart, start)
  const texts = start().names.map((name) => Buffer.from(readFile(disk, `/data/t-0/${name}`, 3)!).toString())
  return { hasStarted, left: texts.join() }
}

t.test('no segment gets the indexes of another, wherever a swap and the next start end', async (t) => {
  for (let swapCount = 0; swapCount <= SEGMENT_SUFFIXES.length; swapCount++) {
    const runs = Array.from({ length: 24 }, (_, point) => interruptTwice(swapCount, point))
    const expected = swapCount === SEGMENT_SUFFIXES.length ? 'new,new,new,new' : 'old'
    t.strictSame([...new Set(runs.map(({ left }) => left))], [expected])
    t.ok(runs.at(-1)!.hasStarted, 'all points are tried')
  }
})
