import t from 'tap'
import { DiskError } from '../../../host/disk.ts'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { readFile, writeFile } from '../../../storage/checkpoint.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { SEGMENT_SUFFIXES, SWAP_SUFFIX } from '../../../storage/file-names.ts'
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

t.test('the old segment gets no index of a withdrawn swap, wherever the withdrawal ends', async (t) => {
  for (let point = 0, isDone = false; !isDone; point++) {
    const node = simulate(1).node('a')
    const { disk } = node.host
    const environment = createStorageEnvironment(node.host)
    const replacement = new Segment(environment, '/data/t-0', 0, SWAP_SUFFIX)
    disk.makeDirectory('/data/t-0')
    writeFile(disk, '/data/t-0/00000000000000000000.log', 'old')
    for (const suffix of SEGMENT_SUFFIXES) writeFile(disk, replacement.path(suffix), 'new')
    let count = 0
    node.disk.fault = () => (count++ >= point ? 'failed' : null)
    try {
      withdrawSwap(disk, replacement)
      isDone = true
    } catch (error) {
      if (!(error instanceof DiskError)) throw error
    }
    node.disk.fault = null
    const { names } = runBlocking(completeSwaps(environment, '/data/t-0'))
    const texts = names.map((name) => Buffer.from(readFile(disk, `/data/t-0/${name}`, 3)!).toString())
    t.match(texts.join(), isDone ? /^old$/ : /^(old|new,new,new,new)$/, `at ${point}`)
  }
})
