// The order of a log's offsets is kept by every operation, and a violation is an assertion.

import t from 'tap'
import { runBlocking } from '../../../host/scheduling/coroutines.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { createStorageEnvironment } from '../../../storage/environment.ts'
import { Log } from '../../../storage/log/log.ts'
import { defaultLogConfig } from '../../../storage/log/log-config.ts'
import { LogState } from '../../../storage/log/log-state.ts'
import { loadLog } from '../../../storage/log/recovery/recovery.ts'
import { append, DIRECTORY } from '../logs.ts'

async function logOfThree(): Promise<{ log: Log; state: LogState }> {
  const simulation = simulate(1)
  const environment = createStorageEnvironment(simulation.node('a').host)
  const options = { environment, directory: DIRECTORY, topic: 'topic', partition: 0, config: defaultLogConfig }
  const state = new LogState(options, runBlocking(loadLog(options)))
  const log = new Log(state)
  for (let count = 0; count < 3; count++) append(log)
  await simulation.run(1)
  log.updateHighWatermark(2)
  return { log, state }
}

t.test('a log that restarts at a later offset has its high watermark there', async (t) => {
  const { log } = await logOfThree()
  log.truncateFullyAndStartAt(100)
  t.strictSame([log.logStartOffset, log.highWatermark, log.logEndOffset], [100, 100, 100])
})

t.test('offsets out of order are an assertion that prints them', async (t) => {
  const { log, state } = await logOfThree()
  t.throws(() => log.updateHighWatermark(4), /high watermark 4 above log end 3/)
  state.local.writtenEndOffset = 4
  t.throws(() => state.written(), /start 0, high watermark 2, durable 0, written 4, end 3/)
  state.local.writtenEndOffset = 3
  t.throws(() => state.range.advanceLogStart(3), /start 3, high watermark 2/)
})
