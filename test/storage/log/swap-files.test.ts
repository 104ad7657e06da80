import { strict as assert } from 'node:assert'
import t from 'tap'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { buildBatch } from '../../../protocol/records/builder.ts'
import { writeFile } from '../../../storage/checkpoint.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { CLEANED_SUFFIX, SEGMENT_SUFFIXES, SWAP_SUFFIX } from '../../../storage/file-names.ts'
import { completeSwaps } from '../../../storage/log/swap/swap-files.ts'
import { atEveryCall, type Trial } from '../../sim/every-call.ts'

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
    t.same(runBlocking(completeSwaps(createStorageEnvironment(host), '/data/t-0')), after, name)
    t.same(
      host.disk.list('/data/t-0').map((entry) => entry.name),
      after,
    )
  }
})

t.test('no segment gets the indexes of another, wherever a swap and the next start end', async (t) => {
  const base = '/data/t-0/00000000000000000000'
  // Each bit says whether one file of the replacement has been renamed to .swap.
  for (const renamed of [0b0000, 0b0001, 0b0111, 0b1010, 0b1110, 0b1111]) {
    const prepare = async (seed: number): Promise<Trial> => {
      const simulation = simulate(seed)
      const node = simulation.node('a', { directories: ['/data/t-0'] })
      const { disk } = node.host
      for (const [at, suffix] of SEGMENT_SUFFIXES.entries()) {
        if (at < 2) writeFile(disk, base + suffix, 'old', true)
        writeFile(disk, base + suffix + (renamed & (1 << at) ? SWAP_SUFFIX : CLEANED_SUFFIX), 'new', true)
      }
      disk.syncDirectory('/data/t-0')
      const start = async () => runBlocking(completeSwaps(createStorageEnvironment(node.restart()), '/data/t-0'))
      const check = () => {
        const texts = node.disk.names('/data/t-0').map((name) => Buffer.from(node.disk.bytes(`/data/t-0/${name}`)))
        assert.equal(texts.join(), renamed === 0b1111 ? 'new,new,new,new' : 'old,old')
      }
      return { simulation, node, operate: start, recover: start, check }
    }
    await t.resolves(atEveryCall({ name: `swap${renamed}`, prepare }, { maxDoubleCases: 100 }))
  }
})
