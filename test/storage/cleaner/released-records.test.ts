import t from 'tap'
import { simulate } from '../../../host/simulated/simulation.ts'
import { BATCH_LENGTH } from '../../../protocol/records/layout.ts'
import { AwaitsRepair } from '../../../storage/cleaner/checked-cleaning.ts'
import { CleaningAborted, Pace } from '../../../storage/cleaner/pace.ts'
import { sampleInlet } from '../../../storage/cleaner/released-records.ts'
import { append, openLog } from '../logs.ts'

t.test('a sample that meets damage during another rewrite is repeated, and then asks for a repair', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const log = openLog(node, { isInlet: true })
  append(log)
  log.roll()
  log.requestSync()
  await simulation.run(1000)
  log.updateHighWatermark(1)
  node.disk.flipBit(log.segments[0].path('.log'), BATCH_LENGTH + 2, 0)
  const pace = new Pace(
    node.host,
    () => Number.POSITIVE_INFINITY,
    () => false,
  )
  const sample = () => sampleInlet(log.integrity.environment, log, pace).catch((error) => error)
  t.type(await simulation.complete(log.integrity.exclusively(sample)), CleaningAborted)
  t.type(await simulation.complete(sample()), AwaitsRepair)
})
