import t from 'tap'
import { watchedLogger } from '../../host/logging/watched-logger.ts'
import { Failures } from '../../host/scheduling/failures.ts'
import { Task } from '../../host/scheduling/task.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { seed } from './implementations.ts'

function setUp() {
  const simulation = simulate(seed)
  const machine = simulation.node('a').host
  const failures = new Failures(machine.clock)
  const after = async (seconds: number) => {
    await simulation.run(seconds * 1000)
    return failures.lasting().map(({ job, error }) => `${job}: ${error}`)
  }
  return { host: { ...machine, failures }, failures, after }
}

const policy = (retryMs: number) => ({ job: 'working', retry: { firstMs: retryMs, maxMs: retryMs }, log: () => {} })
const refuse = () => Promise.reject(new Error('refused'))

for (const way of ['throws', 'reports']) {
  await t.test(`a task that ${way} errors is listed until it succeeds or stops`, async (t) => {
    const { host, after } = setUp()
    let isBroken = true
    const fail = () => (way === 'throws' ? refuse() : task.report('refused'))
    const step = async () => {
      if (isBroken) await fail()
      return 1000
    }
    const task = new Task(host, step, policy(1000))
    task.wake()
    t.strictSame([await after(15), await after(10)], [[], ['working: refused']])
    isBroken = false
    t.strictSame(await after(2), [])
    isBroken = true
    t.strictSame([await after(15), await after(10)], [[], ['working: refused']])
    task.stop()
    t.strictSame(await after(0), [])
  })
}

await t.test('a rare task is listed only after its second failure', async (t) => {
  const { host, after } = setUp()
  new Task(host, refuse, policy(600_000)).wake()
  t.strictSame([await after(590), await after(20)], [[], ['working: refused']])
})

await t.test('an error is listed while it recurs in the log, and neither a burst nor a pair is', async (t) => {
  const { host, failures, after } = setUp()
  const logger = watchedLogger(host.logger, failures)
  const counts = []
  for (const seconds of [0, 0, 0, 200, 60, 60, 60, 80]) {
    logger.error('it broke')
    counts.push((await after(seconds)).length)
  }
  t.strictSame(counts, [0, 0, 0, 0, 0, 0, 1, 0])
})

await t.test('a step hangs 15 minutes after it has last advanced, until it ends or its task stops', async (t) => {
  const { host, after } = setUp()
  const end = Promise.withResolvers<null>()
  const tasks = ['named', policy(1000)].map((one) => new Task(host, () => end.promise, one))
  for (const task of tasks) task.wake()
  t.strictSame(await after(890), [])
  tasks[1].advance()
  t.strictSame([await after(890), await after(20)], [['named: '], ['named: ', 'working: ']])
  tasks[0].stop()
  t.strictSame(await after(0), ['working: '])
  end.resolve(null)
  t.strictSame(await after(1), [])
})
