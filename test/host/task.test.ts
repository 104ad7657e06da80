import t from 'tap'
import { sleep } from '../../host/scheduling/sleep.ts'
import { Task } from '../../host/scheduling/task.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { seed } from './implementations.ts'

const retry = { firstMs: 1000, maxMs: 4000 }

t.test('the wakes during a step cause one more step, after it', async (t) => {
  const simulation = simulate(seed)
  const { host } = simulation.node('a')
  const events = []
  const step = async () => {
    events.push('start')
    await sleep(host.timers, 10)
    events.push('end')
    return null
  }
  const task = new Task(host, step, { retry, log: t.error })
  for (const _ of [1, 2, 3]) task.wake()
  await simulation.run(1000)
  t.strictSame(events, ['start', 'end', 'start', 'end'])
})

t.test('a step that fails is retried with a backoff and logged once it lasts, until the task stops', async (t) => {
  const simulation = simulate(seed)
  const seconds = () => Math.round(simulation.nowMs / 1000)
  const [attempts, logged] = [[], []]
  const step = async () => {
    attempts.push(seconds())
    throw new Error('failed')
  }
  const task = new Task(simulation.node('a').host, step, { retry, logFromMs: 4000, log: () => logged.push(seconds()) })
  task.wake()
  await simulation.run(12_000)
  task.stop()
  await simulation.run(12_000)
  t.strictSame({ attempts, logged }, { attempts: [0, 1, 3, 7, 11], logged: [3] })
})

t.test('schedule keeps a run that is scheduled already, and reschedule replaces it', async (t) => {
  const simulation = simulate(seed)
  const seconds = []
  const task = new Task(simulation.node('a').host, () => {
    seconds.push(Math.round(simulation.nowMs / 1000))
    return null
  })
  for (const method of ['schedule', 'reschedule']) {
    task.schedule(3000)
    task[method](1000)
    await simulation.run(10_000)
  }
  task.stop()
  task.schedule(0)
  await simulation.run(10_000)
  t.strictSame(seconds, [3, 11])
})

t.test('a run that is scheduled during a step takes place once, unless the step asks for its own', async (t) => {
  const simulation = simulate(seed)
  const seconds = []
  const task = new Task(simulation.node('a').host, () => {
    if (seconds.push(Math.round(simulation.nowMs / 1000)) <= 2) task.schedule(1000)
    return seconds.length === 2 ? 5000 : null
  })
  task.wake()
  await simulation.run(20_000)
  t.strictSame(seconds, [0, 1, 6])
})
