import t from 'tap'
import { Tunnels } from '../../../../../broker/controller/backends/voters/tunnels.ts'
import { simulate } from '../../../../../host/simulated/simulation.ts'
import { seed } from '../../../../host/implementations.ts'

/** `ends` are the connections of the member and of the other voter. `closed` lists those that have closed. */
async function openTunnel(isToPeer: boolean) {
  const simulation = simulate(seed)
  const { host } = simulation.node('voter')
  const [ends, closed] = [{}, []]
  const connectTo = async (end: string, port: number) => {
    const address = { host: 'voter', port }
    await host.network.listen(address, (connection) => {
      ends[end] = connection
      connection.start({ onBytes() {}, onDrain() {}, onClose: () => void closed.push(end) })
    })
    return await host.network.connect(address)
  }
  const local = await simulation.complete(connectTo('member', 1))
  new Tunnels(host).forward(local, connectTo('other', 2), isToPeer)
  await simulation.run(100)
  const closedAfter = async (ms: number) => {
    await simulation.run(ms)
    return closed.toSorted()
  }
  return { ends, closedAfter }
}

t.test("a member's stream stays open while heartbeats arrive, and closes within seconds of the last", async (t) => {
  const { ends, closedAfter } = await openTunnel(true)
  for (let count = 0; count < 20; count++) {
    ends.other.write([new Uint8Array(1)])
    t.strictSame(await closedAfter(1700), [])
  }
  t.strictSame(await closedAfter(5000), ['member', 'other'])
})

t.test('a member that has sent its database may wait for a slow disk', async (t) => {
  const { ends, closedAfter } = await openTunnel(true)
  ends.member.write([new Uint8Array(2_000_000)])
  t.strictSame(await closedAfter(50_000), [])
  t.strictSame(await closedAfter(20_000), ['member', 'other'])
})

t.test("a client's tunnel outlasts the longest call, but not a caller that has vanished", async (t) => {
  const { closedAfter } = await openTunnel(false)
  t.strictSame(await closedAfter(200_000), [])
  t.strictSame(await closedAfter(200_000), ['member', 'other'])
})
