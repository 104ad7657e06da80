// A log that starts anew at another offset, and meets a disk error or a power failure.

import t from 'tap'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { append, DIRECTORY, openDirectory, openLog, readAllOffsets, TOPIC_ID } from '../logs.ts'

const nameOf = (offset: number) => `${String(offset).padStart(20, '0')}.log`

async function failAt(t, suffix: string, seed: number) {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const log = openLog(node, { flushMessages: 1 })
  log.truncateFullyAndStartAt(10)
  for (const value of ['old', 'older']) append(log, value)
  await simulation.run(100)
  node.disk.fault = (call, path) => (call === 'open' && path.endsWith(`100${suffix}`) ? 'full' : null)
  t.throws(() => log.truncateFullyAndStartAt(100), { reason: 'full' })
  node.disk.fault = null
  const segmentNames = () => node.disk.names(DIRECTORY).filter((name) => name.endsWith('.log'))
  return { simulation, node, log, segmentNames }
}

for (const suffix of ['.log', '.timeindex']) {
  t.test(`without space for its ${suffix} file, the log is empty, and can start anew later`, async (t) => {
    const { simulation, log, segmentNames } = await failAt(t, suffix, 1)
    t.match(log, { logStartOffset: 0, logEndOffset: 0, isOffline: false })
    t.equal(runBlocking(log.expire(Number.MAX_SAFE_INTEGER)), null)
    t.same(log.producers.active(), [])
    log.truncateFullyAndStartAt(200)
    append(log)
    await simulation.run(100)
    t.same([readAllOffsets(log), segmentNames()], [[200], [nameOf(200)]])
  })

  t.test(`a record that follows a failure at the ${suffix} file survives a power failure alone`, async (t) => {
    for (let seed = 1; seed <= 20; seed++) {
      const { simulation, node, log, segmentNames } = await failAt(t, suffix, seed)
      append(log, 'new')
      await simulation.runUntil(() => log.durableEndOffset === 1)
      node.crash()
      node.restart()
      t.same([readAllOffsets(openLog(node)), segmentNames()], [[0], [nameOf(0)]], `seed ${seed}`)
    }
  })
}

t.test('an fsync that was due waits until the disk has space for the new segment', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const log = openLog(node, { segmentBytes: 100 })
  for (const value of ['old', 'older', 'oldest']) append(log, value)
  await simulation.run(0)
  log.roll()
  log.requestSync()
  let isRemoved = false
  node.disk.fault = (call, path) => {
    isRemoved ||= call === 'remove' && path.endsWith('.log')
    return isRemoved && call === 'open' ? 'full' : null
  }
  t.throws(() => log.truncateFullyAndStartAt(100), { reason: 'full' })
  await simulation.run(1000)
  t.notOk(log.isOffline)
})

t.test('a segment that cannot be removed takes the log offline', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const log = openLog(node)
  append(log)
  await simulation.run(100)
  node.disk.fault = (call, path) => (call === 'remove' && path.endsWith('.log') ? 'failed' : null)
  t.throws(() => log.truncateFullyAndStartAt(100), { reason: 'failed' })
  t.ok(log.isOffline)
})

t.test('a log that has started anew at a lower offset keeps its new records through a power failure', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const config = { ...defaultLogConfig, flushMessages: 1 }
  const directory = openDirectory(node)
  const log = directory.openLog('topic', TOPIC_ID, 0, config)
  log.truncateFullyAndStartAt(1000)
  directory.checkpoint()
  await simulation.complete(log.restartLater(0, () => {}))
  append(log, 'new')
  await simulation.runUntil(() => log.durableEndOffset === 1)
  node.crash()
  node.restart()
  t.same(readAllOffsets(openDirectory(node).openLog('topic', TOPIC_ID, 0, config)), [0])
})
