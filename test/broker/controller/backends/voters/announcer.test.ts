// The end of a voter's announcer.

import t from 'tap'
import { Announcer } from '../../../../../broker/controller/backends/voters/list/announcer.ts'
import { simulate } from '../../../../../host/simulated/simulation.ts'

await t.test('an announcer that is stopped during its poll makes no announcement', async (t) => {
  const simulation = simulate(1)
  const poll = Promise.withResolvers()
  const known = { quorum: {}, poll: () => poll.promise }
  const announcement = t.captureFn(async () => null)
  const announcer = new Announcer({ host: simulation.node('a').host, known, announcement })
  announcer.wake()
  announcer.stop()
  poll.resolve({ statuses: new Map() })
  await simulation.run(10)
  t.equal(announcement.calls.length, 0)
})
