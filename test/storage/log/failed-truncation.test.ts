// A transient error begins at each disk call of a truncation in turn, and lasts until the truncation has ended.

import assert from 'node:assert/strict'
import { basename, dirname } from 'node:path/posix'
import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { append, openDirectory, readAllOffsets, TOPIC_ID } from '../logs.ts'

const config = { ...defaultLogConfig, flushMessages: 1 }
const storage = { journalSize: 1 << 20, journalAfterSyncs: 0, tailCacheSize: 1 << 20 }
const DRAWS = 3
const LOG_START = 1002

const TRUNCATIONS = {
  'within the last segment': (log) => log.truncateLater(1010, () => {}),
  'of several segments': (log) => log.truncateLater(1003, () => {}),
  'below the log start offset': (log) => log.truncateLater(1001, () => {}),
  'below the first segment': (log) => log.truncateLater(500, () => {}),
  'to a later start': (log) => log.restartLater(2000, () => {}),
  'to an earlier start, on the event loop': async (log) => log.truncateFullyAndStartAt(500),
}

const ERRORS = {
  'a full disk': { reason: 'full', calls: ['create', 'write', 'rename'] },
  'a lack of file descriptors': { reason: 'exhausted', calls: ['open', 'create', 'syncDirectory'] },
  'a full copy-on-write file system': { reason: 'full', calls: ['remove', 'truncate', 'sync'], mayGoOffline: true },
}

function kindOf(disk, call, path) {
  if (call === 'open' && !disk.names(dirname(path)).includes(basename(path))) return 'create'
  return call === 'sync' && disk.names(path).length > 0 ? 'syncDirectory' : call
}

/** Returns null if the truncation makes no more than `skipCount` of the failing calls. */
async function failedTruncation(seed, truncate, { reason, calls }, skipCount) {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const open = () => {
    const directory = openDirectory(node, storage)
    return { directory, log: directory.openLog('topic', TOPIC_ID, 0, config) }
  }
  const { directory, log } = open()
  await simulation.complete(directory.whenRecovered())
  const appendDurably = async (count) => {
    for (let at = 0; at < count; at++) {
      assert.equal(append(log, 'r'.repeat(3000)), ErrorCode.NONE)
      await simulation.runUntil(() => log.durableEndOffset === log.logEndOffset)
    }
    log.updateHighWatermark(log.logEndOffset)
  }
  log.truncateFullyAndStartAt(1000)
  for (let segment = 0; segment < 3; segment++) {
    log.roll()
    await appendDurably(4)
  }
  log.deleteRecordsBefore(LOG_START)
  await simulation.run(500)
  directory.checkpoint()

  let count = 0
  node.disk.fault = (call, path) =>
    calls.includes(kindOf(node.disk, call, path)) && count++ >= skipCount ? reason : null
  await simulation.complete(truncate(log).catch((error) => assert.equal(error.reason, reason, error)))
  node.disk.fault = null
  const afterPowerFailure = () => {
    node.crash()
    node.restart()
    const { directory, log } = open()
    return { offsets: readAllOffsets(log), hasLostRecords: directory.hasLostRecords('topic', 0) }
  }
  return count > skipCount ? { simulation, node, directory, log, open, appendDurably, afterPowerFailure } : null
}

async function atEachCall(t, truncate, error, check) {
  for (let skipCount = 0; skipCount < 200; skipCount++) {
    for (let seed = 1; seed <= DRAWS; seed++) {
      const outcome = await failedTruncation(seed + DRAWS * skipCount, truncate, error, skipCount)
      if (outcome === null) return t.ok(skipCount > 0, `${skipCount} calls`)
      await check(outcome, `after ${skipCount} calls, draw ${seed}`)
    }
  }
  t.fail('the truncation makes too many calls')
}

for (const [kind, truncate] of Object.entries(TRUNCATIONS)) {
  for (const [cause, error] of Object.entries(ERRORS)) {
    t.test(`after ${cause} in a truncation ${kind}, new records survive a power failure`, (t) =>
      atEachCall(t, truncate, error, async ({ simulation, log, appendDurably, afterPowerFailure }, place) => {
        // The periodic checkpoints are not due yet.
        await simulation.run(1000)
        const kept = readAllOffsets(log)
        if (log.isOffline) return assert.ok(error.mayGoOffline, place)
        const end = log.logEndOffset
        await appendDurably(2)
        assert.deepEqual(afterPowerFailure(), { offsets: [...kept, end, end + 1], hasLostRecords: false }, place)
      }),
    )
  }
}

t.test('a restart of the log that meets a full disk brings no deleted record back', (t) =>
  atEachCall(t, TRUNCATIONS['to a later start'], ERRORS['a full disk'], ({ afterPowerFailure }, place) => {
    const deleted = afterPowerFailure().offsets.filter((offset) => offset < LOG_START)
    assert.deepEqual(deleted, [], place)
  }),
)

t.test('appends are refused while a checkpoint would hide them, and accepted once it is written', async (t) => {
  const error = { reason: 'full', calls: ['rename'] }
  const truncate = TRUNCATIONS['below the first segment']
  const { simulation, node, log, appendDurably, afterPowerFailure } = await failedTruncation(1, truncate, error, 0)
  node.disk.fault = (call, path) => (call === 'open' && path.includes('log-start-offset') ? 'exhausted' : null)
  t.equal(append(log), ErrorCode.KAFKA_STORAGE_ERROR)
  node.disk.fault = null
  await simulation.run(1000)
  await appendDurably(1)
  t.same(afterPowerFailure(), { offsets: [500], hasLostRecords: false })
})

t.test('a log whose truncation waits for space can still free its last segment', async (t) => {
  const truncate = TRUNCATIONS['within the last segment']
  const { simulation, node, directory, log } = await failedTruncation(
    1,
    truncate,
    { reason: 'full', calls: ['rename'] },
    0,
  )
  node.disk.fault = (call, path) => (call === 'write' && path.includes('replication-offset') ? 'full' : null)
  t.equal(append(log), ErrorCode.KAFKA_STORAGE_ERROR)
  log.deleteRecordsBefore(log.logEndOffset)
  for (let pass = 0; pass < 10; pass++) {
    directory.applyRetention()
    await simulation.run(2000)
  }
  t.equal(log.size, 0)
})

t.test('records that are deleted after a failed truncation stay deleted through a clean stop', (t) =>
  atEachCall(t, TRUNCATIONS['of several segments'], ERRORS['a lack of file descriptors'], async (outcome, place) => {
    const { simulation, directory, log, open } = outcome
    const start = log.deleteRecordsBefore(log.logEndOffset)
    await simulation.complete(directory.close(1))
    assert.equal(open().log.logStartOffset, start, place)
  }),
)
