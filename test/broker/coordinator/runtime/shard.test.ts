// The `committed` callback of an outcome, with which a coordinator acts outside its own log.

import t from 'tap'
import { Shard } from '../../../../broker/coordinator/runtime/shard.ts'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { MemoryPartition } from './memory-partition.ts'

async function loadedShard() {
  const simulation = simulate(1)
  const partition = new MemoryPartition()
  partition.isEager = false
  const shard = new Shard({
    host: simulation.node('a').host,
    name: 'state-0',
    partition,
    format: { baseSequence: 0, encode: (key) => ({ key, value: null }), decode: (key) => key, describe: () => ({}) },
    createMachine: () => ({ replay() {}, replayMarker() {}, onLoaded: () => [] }),
    compression: () => 'none',
    commitTimeoutMs: () => 5000,
  })
  await simulation.run(1)
  const committed: string[] = []
  const write = (name: string) =>
    shard.runOnceLoaded(() => ({ records: [Buffer.from(name)], committed: () => committed.push(name) }))
  const commit = async (endOffset: number) => {
    partition.commit(endOffset)
    await simulation.run(1)
    return committed
  }
  return { simulation, partition, write, commit }
}

t.test('a callback runs when the high watermark passes its record', async (t) => {
  const { write, commit } = await loadedShard()
  write('first')
  write('second')
  t.strictSame(await commit(0), [])
  t.strictSame(await commit(1), ['first'])
  t.strictSame(await commit(2), ['first', 'second'])
})

t.test('the callback of a lost record does not run when another record is committed at its offset', async (t) => {
  const { simulation, partition, write, commit } = await loadedShard()
  write('lost')
  partition.fail()
  await simulation.run(1)
  write('kept')
  t.strictSame(await commit(1), ['kept'])
})
