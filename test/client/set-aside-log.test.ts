// Which records of a cut log are exported, when it has transactions and damage.

import t from 'tap'
import { type LogPiece, readSetAsideLog } from '../../client/records/set-aside-log.ts'
import { buildBatch } from '../../protocol/records/builder.ts'
import { buildEndTransactionBatch } from '../../protocol/records/control.ts'

/** `a1` is a record of the transactional producer 1, `commit1` its marker, and `a` a record without a transaction. */
async function exported(words: string, { keepsUncommitted = false, mayLackSegments = false } = {}): Promise<string> {
  async function* read(): AsyncGenerator<LogPiece> {
    for (const [baseOffset, word] of words.split(' ').entries()) {
      const [, name, producer] = /^(\D+)(\d?)$/.exec(word)!
      const options = { baseOffset, producerId: BigInt(producer || -1), producerEpoch: 0, timestamp: 1 }
      const records = [{ key: null, value: Buffer.from(name!) }]
      if (name === 'damage') yield { batches: new Uint8Array(0), damagedSize: 9 }
      else if (name === 'commit' || name === 'abort')
        yield { batches: buildEndTransactionBatch(options, name, 0), damagedSize: 0 }
      else if (name !== 'gap')
        yield { batches: buildBatch({ ...options, transactional: producer !== '', records }), damagedSize: 0 }
    }
  }
  const events = readSetAsideLog(
    { topic: 't', partition: 0, fromOffset: 0, mayLackSegments, read },
    keepsUncommitted,
    async () => {},
  )
  const texts = await Array.fromAsync(events, (event) =>
    event.kind === 'records' ? Buffer.from(event.records[0]!.value!).toString() : event.kind,
  )
  return texts.join(' ')
}

t.test('only committed transactions are exported, unless all are asked for, and markers never are', async (t) => {
  const log = 'commit2 a1 b2 c abort1 d1 commit2 commit1 e2'
  t.equal(await exported(log), 'aborted b c d undecided')
  t.equal(await exported(log, { keepsUncommitted: true }), 'a b c d e')
})

t.test('a commit does not cover records whose abort marker may be lost', async (t) => {
  t.equal(await exported('a1 damage b1 commit1'), 'undecided damage b')
  t.equal(await exported('a1 gap b1 commit1', { mayLackSegments: true }), 'undecided b')
  t.equal(await exported('a1 gap b1 commit1'), 'a b')
})
