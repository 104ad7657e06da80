import t from 'tap'
import { MAX_SLOWDOWN } from '../../host/scheduling/slowdown.ts'
import { Starvation } from '../../host/scheduling/starvation.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { seed } from './implementations.ts'

function measured(isWorking = false) {
  const simulation = simulate(seed)
  const node = simulation.node('a')
  const { clock, timers } = node.host
  const usage = () => {
    const cpuSeconds = isWorking ? simulation.nowMs / 1000 : 0
    return { cpuSeconds, busySeconds: cpuSeconds, residentBytes: 0, startedAtSeconds: 0 }
  }
  const starvation = new Starvation({ clock, timers, usage })
  t.equal(starvation.slowdown, 1)
  const stall = async (count: number, stallMs: number, runMs: number) => {
    for (let index = 0; index < count; index++) {
      node.pause()
      await simulation.run(stallMs)
      node.resume()
      await simulation.run(runMs)
    }
  }
  return { simulation, starvation, stall }
}

t.test('the slowdown rises within two seconds of starvation, and falls within a minute of its end', async (t) => {
  const { simulation, starvation, stall } = measured()
  await stall(6, 320, 1)
  t.equal(starvation.slowdown, MAX_SLOWDOWN)
  await simulation.run(15_000)
  t.equal(starvation.slowdown, MAX_SLOWDOWN)
  await simulation.run(45_000)
  t.equal(starvation.slowdown, 1)
})

t.test('pauses that are a second apart are not starvation', async (t) => {
  const { starvation, stall } = measured()
  await stall(10, 5000, 1000)
  t.equal(starvation.slowdown, 1)
})

t.test('a short burst of load is not starvation', async (t) => {
  const { starvation, stall } = measured()
  await stall(5, 140, 1)
  await stall(1, 0, 1000)
  t.equal(starvation.slowdown, 1)
})

t.test('timers that are late because the process works are not starvation', async (t) => {
  const { starvation, stall } = measured(true)
  await stall(10, 300, 1)
  t.equal(starvation.slowdown, 1)
})

t.test('a stopped measurement leaves no timer', async (t) => {
  const { simulation, starvation } = measured()
  starvation.stop()
  t.equal(starvation.slowdown, 1)
  await simulation.run(1000)
  t.equal(simulation.eventCount, 0)
})
