import t from 'tap'
import { ReadPolicy } from '../../../storage/read/read-policy.ts'

/** A policy whose clock and event-loop turns the test advances. */
function world() {
  let nowMs = 1000
  let ends: (() => void)[] = []
  const policy = new ReadPolicy({
    clock: { now: () => nowMs, monotonic: () => nowMs },
    timers: {
      after: () => ({ cancel: () => {} }),
      endOfTurn: (run) => {
        ends.push(run)
      },
    },
  })
  const pass = (ms: number) => {
    nowMs += ms
  }
  return {
    policy,
    pass,
    endTurn: () => {
      const runs = ends
      ends = []
      for (const run of runs) run()
    },
    inPool: (segment: object, elapsedMs: number) => {
      const startMs = policy.startInPool()
      pass(elapsedMs)
      policy.readInPool(segment, 1024, startMs)
    },
    inLoop: (segment: object, elapsedMs: number) => {
      const startMs = policy.now()
      pass(elapsedMs)
      policy.readInLoop(segment, startMs)
    },
  }
}

t.test('a segment is read in the loop once the pool has read in it as fast as memory', async (t) => {
  const { policy, inPool } = world()
  const [slow, quick] = [{}, {}]
  t.equal(policy.isLoop(quick, 100), false)
  inPool(slow, 2)
  inPool(quick, 0.1)
  t.equal(policy.isLoop(slow, 100), false)
  t.equal(policy.isLoop(quick, 100), true)
})

t.test('in one turn the loop reads 1.5 MiB, and the pool what is beyond', async (t) => {
  const { policy, inPool, endTurn } = world()
  const segment = {}
  inPool(segment, 0)
  t.equal(policy.isLoop(segment, 2 * 1024 * 1024), false)
  t.equal(policy.isLoop(segment, 1024 * 1024), true)
  t.equal(policy.isLoop(segment, 1024 * 1024), false)
  t.equal(policy.isLoop(segment, 512 * 1024), true)
  endTurn()
  t.equal(policy.isLoop(segment, 1024 * 1024), true)
})

t.test('after two slow reads of the loop the pool reads for a second, and has to be quick again', async (t) => {
  const { policy, pass, inPool, inLoop } = world()
  const [segment, other] = [{}, {}]
  inPool(segment, 0)
  inPool(other, 0)
  inLoop(segment, 5)
  t.equal(policy.isLoop(segment, 100), true, 'a single slow read may be a descheduled thread')
  inLoop(segment, 5)
  t.equal(policy.isLoop(segment, 100), false)
  t.equal(policy.isLoop(other, 100), false)
  pass(1001)
  t.equal(policy.isLoop(other, 100), true)
  t.equal(policy.isLoop(segment, 100), false)
  inPool(segment, 0)
  t.equal(policy.isLoop(segment, 100), true)
})

t.test('slow reads far from each other, or one very slow read', async (t) => {
  const { policy, pass, inPool, inLoop } = world()
  const segment = {}
  inPool(segment, 0)
  inLoop(segment, 5)
  pass(2001)
  inLoop(segment, 5)
  t.equal(policy.isLoop(segment, 100), true)
  pass(2001)
  inLoop(segment, 20)
  t.equal(policy.isLoop(segment, 100), false)
})

t.test('the loop reads nothing while a read of the pool is slow, and for a second after it', async (t) => {
  const { policy, pass, inPool } = world()
  const [cached, cold] = [{}, {}]
  inPool(cached, 0)
  const startMs = policy.startInPool()
  t.equal(policy.isQuick(cached), true)
  pass(30)
  t.equal(policy.isQuick(cached), false)
  policy.readInPool(cold, 1024, startMs)
  pass(900)
  inPool(cold, 0)
  t.equal(policy.isQuick(cached), false)
  pass(101)
  t.equal(policy.isQuick(cached), true)
  t.equal(policy.isQuick(cold), false, 'its quick read may have been read ahead')
})

t.test('a segment stays with the loop only while it is being read', async (t) => {
  const { policy, pass, inPool, inLoop } = world()
  const [read, idle] = [{}, {}]
  for (const segment of [read, idle]) inPool(segment, 0)
  pass(3000)
  inLoop(read, 0)
  pass(3000)
  t.strictSame([policy.isQuick(read), policy.isQuick(idle)], [true, false])
})
