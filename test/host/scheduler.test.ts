import t from 'tap'
import { realTimers } from '../../host/real/time.ts'
import { TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { Priority } from '../../host/scheduling/scheduler.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { ManualLoop } from '../harness/manual-loop.ts'

const PRIORITIES = ['cluster', 'request', 'bulk', 'background'] as const
const work = (priority: Priority, name: string = priority) => ({ priority, name })

/** Starts a loop that never ends. */
function busy(loop: ManualLoop, priority: Priority, name: string = priority, stepMs = 1 / 16) {
  const spent = { ms: 0 }
  const budget = new TimeBudget(loop, priority, name)
  void budget.next().then(async () => {
    for (;;) {
      loop.nowMs += stepMs
      spent.ms += stepMs
      if (budget.isOver) await budget.next()
    }
  })
  return spent
}

t.test('an idle thread starts work of every class at once, and is not woken afterwards', async (t) => {
  const loop = new ManualLoop()
  for (const priority of PRIORITIES) {
    loop.nowMs += 1000
    t.ok(loop.scheduler.mayStart(work(priority)))
    await loop.turn()
    t.ok(loop.isIdle)
  }
})

t.test('as a turn gets longer, only the more urgent classes may start', async (t) => {
  const loop = new ManualLoop()
  const admitted = [0, 1, 3, 5].map((nowMs) => {
    loop.nowMs = nowMs
    return PRIORITIES.filter((priority) => loop.scheduler.mayStart(work(priority)))
  })
  t.same(admitted, [PRIORITIES, ['cluster', 'request'], ['cluster'], []])
})

t.test('on both hosts, jobs run by class and then in order, each with its promise callbacks', async (t) => {
  const simulation = simulate(1)
  const { timers } = simulation.node('a').host
  const order: string[] = []
  const job = (name: string) => async () => {
    for (let count = 0; count < 10 - order.length; count++) await null
    order.push(name)
  }
  for (const priority of PRIORITIES.toReversed()) {
    for (const index of [1, 2]) timers.scheduler.post(work(priority), job(priority + index))
  }
  timers.endOfTurn(() => order.push('fsync'))
  await simulation.run(0)
  t.same(order.splice(0), ['fsync', ...PRIORITIES.flatMap((priority) => [`${priority}1`, `${priority}2`])])
  realTimers.scheduler.post(work('bulk'), job('first'))
  await new TimeBudget({ timers: realTimers }, 'bulk', 'bulk').next()
  t.same(order, ['first'])
})

t.test('new work overtakes no job of its kind', async (t) => {
  const { scheduler } = new ManualLoop()
  scheduler.post(work('bulk', 'a'), () => {})
  t.notOk(scheduler.mayStart(work('bulk', 'a')))
  t.ok(scheduler.mayStart(work('bulk', 'b')))
})

t.test('ten loops share one budget equally', async (t) => {
  const loop = new ManualLoop()
  const loops = Array.from({ length: 10 }, (_, index) => busy(loop, 'background', `kind ${index % 5}`))
  t.same(await loop.turns(30), Array(30).fill(1))
  t.same(loops, Array(10).fill({ ms: 3 }))
})

t.test('a kind with a thousand jobs gets no more time than a kind with one', async (t) => {
  const loop = new ManualLoop()
  for (let count = 0; count < 1000; count++) busy(loop, 'bulk', 'handshake')
  const transfer = busy(loop, 'bulk', 'transfer')
  await loop.turns(20)
  t.equal(transfer.ms, 10)
})

t.test('every class gets its share while all are busy, and turns stay short', async (t) => {
  const loop = new ManualLoop()
  const loops = PRIORITIES.map((priority) => busy(loop, priority))
  t.ok(Math.max(...(await loop.turns(300))) < 12)
  t.same(
    loops.map(({ ms }) => Math.round((100 * ms) / loop.nowMs)),
    [45, 20, 20, 15],
  )
})

t.test('a class gets its share beside work that never asks, and no more by taking long steps', async (t) => {
  for (const stepMs of [1 / 16, 3]) {
    const loop = new ManualLoop()
    const spent = busy(loop, 'background', 'compaction', stepMs)
    for (let count = 0; count < 200; count++) {
      loop.nowMs += 10
      await loop.turn()
    }
    t.equal(Math.round((100 * spent.ms) / loop.nowMs), 15)
  }
})

t.test('a stall is not followed by a long turn', async (t) => {
  const loop = new ManualLoop()
  busy(loop, 'bulk')
  loop.nowMs += 10_000
  t.same(await loop.turns(3), [0, 4, 1])
})

t.test('a job that posts itself runs once per turn', async (t) => {
  const loop = new ManualLoop()
  let count = 0
  const job = (): void => {
    count++
    loop.scheduler.post(work('cluster'), job)
  }
  job()
  await loop.turns(3)
  t.equal(count, 4)
})

t.test('a paused process runs its jobs when it resumes, and a killed one never', async (t) => {
  const simulation = simulate(1)
  const node = simulation.node('a')
  const ran: string[] = []
  for (const action of ['pause', 'kill', 'restart'] as const) {
    node.host.timers.scheduler.post(work('bulk'), () => {
      ran.push(action)
      node[action]()
    })
  }
  await simulation.run(100)
  t.same(ran, ['pause'])
  node.resume()
  await simulation.run(100)
  t.same(ran, ['pause', 'kill'])
})
