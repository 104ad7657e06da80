import t from 'tap'
import { RateLimitedLog } from '../../host/logging/rate-limited-log.ts'
import { simulate } from '../../host/simulated/simulation.ts'

function setUp() {
  const simulation = simulate(1)
  const { host, logger } = simulation.node('broker')
  const lines = () => logger.lines().map((line) => line.replace(/^\S+ WARN +/, ''))
  return { simulation, log: new RateLimitedLog(logger, host.timers), lines }
}

t.test('a flood is counted, hides no other cause, and leaves the next interval alone', async (t) => {
  const { simulation, log, lines } = setUp()
  for (let index = 0; index < 1000; index++) log.write('warn', 'closed', `a frame of ${index} bytes`, { index })
  log.write('warn', 'closed', 'another cause', { index: 'other' })
  await simulation.run(10_000)
  log.write('warn', 'closed', 'a frame of 1 bytes', { index: 'later' })
  await simulation.run(10_000)
  const first = Array.from({ length: 10 }, (_, index) => `closed index=${index}`)
  t.strictSame(lines(), [...first, 'closed index=other', 'closed index=999 suppressed=990', 'closed index=later'])
})

t.test('causes that all differ give a bounded number of lines', async (t) => {
  const { log, lines } = setUp()
  for (let length = 1; length <= 1000; length++) log.write('warn', 'closed', 'x'.repeat(length), {})
  log.flush()
  t.equal(lines().length, 100 + 10 + 1)
  t.equal(lines().at(-1), 'closed suppressed=890')
})
