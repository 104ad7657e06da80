import t from 'tap'
import { Nodes } from '../../../harness/nodes.ts'

t.test('a fault is held twice as long with each relapse, up to a limit, and briefly after a quiet time', async (t) => {
  const nodes = await Nodes.start(2)
  const { simulation } = nodes
  const { events } = nodes.node(2).logger
  const isUnhealthy = () => /unhealthy/.test(events.findLast(({ message }) => /healthy/.test(message))?.message)
  let problem: string | null = null
  Object.defineProperty(nodes.services(2).encryption.keyWatch, 'problem', { get: () => problem, set() {} })
  /** Resolves to the seconds of virtual time from the last check that has seen the fault until the recovery. */
  const heldSeconds = async () => {
    problem = 'no key'
    await simulation.runUntil(isUnhealthy)
    problem = null
    const startMs = simulation.nowMs
    await simulation.runUntil(() => !isUnhealthy())
    return Math.floor((simulation.nowMs - startMs) / 1000 + 0.1)
  }
  const held = []
  for (let count = 0; count < 5; count++) held.push(await heldSeconds())
  t.strictSame(held, [1, 2, 4, 8, 8])
  await simulation.run(601_000)
  t.equal(await heldSeconds(), 1)
})
