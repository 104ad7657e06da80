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
