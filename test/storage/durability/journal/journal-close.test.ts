// Closing the journal while records or preallocation are in flight.

import t from 'tap'
import { simulate } from '../../../../host/simulated/simulation.ts'
import { Journal } from '../../../../storage/durability/journal/journal.ts'
import type { JournalRecord } from '../../../../storage/durability/journal/journal-record.ts'
import { createStorageEnvironment } from '../../../../storage/environment.ts'
import { append, id, open } from './journaled-logs.ts'

t.test('a pool write that completes after the close counts as failed, and opens no file', async (t) => {
  for (const isClean of [true, false]) {
    const simulation = simulate(10)
    const node = simulation.node('a', { disk: { syncLatencyMs: [1, 1], writeLatencyMs: [5, 5] } })
    node.host.disk.makeDirectory('/data')
    const options = { journalSize: 65_536, journalAfterSyncs: 0, slowWriteMs: 0, poolWriteFromSize: 1 }
    const environment = createStorageEnvironment(node.host, options)
    const journal = new Journal(environment, '/data', true, () => t.fail('nothing was lost'))
    journal.recovered()
    journal.admits(1)
    await simulation.run(500)
    t.ok(journal.admits(1))
    const results: string[] = []
    const log = {
      fillEntry(record: JournalRecord) {
        record.beginEntry(id, 0, results.length)
        record.append(new Uint8Array(100))
        record.endEntry()
        return results.length + 1
      },
      onJournaled: () => results.push('durable'),
      onEntryFailed: () => results.push('failed'),
      onLeftOut: () => results.push('left out'),
      syncOwnFile: () => {},
    }
    for (let writes = 0; writes < 2; writes++) environment.writer.policy.wroteInLoop(environment.writer.policy.now())
    journal.add(log, 100)
    await simulation.run(10)
    t.same(results, ['durable'], 'by way of the pool')
    journal.add(log, 100)
    await simulation.run(1)
    t.equal(journal.recordCount, 2, 'in flight')
    journal.close(isClean)
    let isQuiet = false
    void journal.quiet().then(() => {
      isQuiet = true
    })
    await simulation.run(1)
    t.notOk(isQuiet, 'the write in flight may still reach the file')
    const touched: string[] = []
    node.disk.fault = (operation, path) => {
      if (operation !== 'write') touched.push(`${operation} ${path}`)
      return null
    }
    await simulation.run(500)
    t.ok(isQuiet)
    t.same(results, ['durable', 'failed'])
    t.same(touched, [])
  }
})

t.test('logs that wait behind two records at the close are left out', async (t) => {
  const simulation = simulate(12)
  const node = simulation.node('a', { disk: { syncLatencyMs: [10, 10] } })
  node.host.disk.makeDirectory('/data')
  const environment = createStorageEnvironment(node.host, { journalSize: 1 << 20, journalAfterSyncs: 0 })
  const journal = new Journal(environment, '/data', true, () => t.fail('nothing was lost'))
  journal.recovered()
  journal.admits(1)
  await simulation.run(500)
  const results: string[] = []
  const add = async (name: string) => {
    const log = {
      fillEntry(record: JournalRecord) {
        record.beginEntry(id, 0, 0)
        record.append(new Uint8Array(20_000))
        record.endEntry()
        return 1
      },
      onJournaled: () => results.push(`${name} durable`),
      onLeftOut: () => results.push(`${name} left out`),
      syncOwnFile: () => {},
    }
    journal.add(log, 20_000)
    await simulation.run(1)
  }
  for (const name of ['a', 'b', 'c']) await add(name)
  t.equal(journal.recordCount, 2)
  journal.close(false)
  await simulation.run(500)
  t.same(results, ['a durable', 'b durable', 'c left out'])
})

t.test('a directory is released only after the preallocation in flight has completed', async (t) => {
  const simulation = simulate(10)
  const node = simulation.node('a', { disk: { syncLatencyMs: [1, 1], writeLatencyMs: [1, 1] } })
  const { directory, log } = open(node, { journalSize: 8 << 20, journalAfterSyncs: 5 })
  const first = log(0)
  await simulation.complete(directory.whenRecovered())
  while (directory.journalRecordCount === 0) {
    append(first, 'a record')
    await simulation.run(10)
  }
  node.disk.options.writeLatencyMs = [300, 300]
  await simulation.run(60)
  await simulation.complete(directory.close(1))
  const late: string[] = []
  node.disk.fault = (operation, path) => {
    late.push(`${operation} ${path}`)
    return null
  }
  await simulation.run(1000)
  t.same(late, [])
})
