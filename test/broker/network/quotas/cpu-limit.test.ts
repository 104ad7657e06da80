import t from 'tap'
import { Client } from '../../../harness/broker.ts'
import { Nodes } from '../../../harness/nodes.ts'

const COST_MS = 5
const SECONDS = 30

t.test('clients get the CPU time that is left, also on new connections, and brokers never wait', async (t) => {
  const nodes = new Nodes()
  const { simulation } = nodes
  const { host } = nodes.node(1)
  let cpuMs = 0
  let backgroundShare = 0
  const cpuSeconds = () => (cpuMs + backgroundShare * host.clock.monotonic()) / 1000
  const usage = () => ({ cpuSeconds: cpuSeconds(), busySeconds: 0, residentBytes: 0, startedAtSeconds: 0 })
  Object.assign(host, { usage })
  await nodes.start(1, {
    listeners: 'PLAINTEXT://node1:9092,CLIENT://node1:9094',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT',
    'milena.limit.cpu.percent': '20',
  })
  const { network, timers } = simulation.node('client').host
  const countRequests = async (port: number, costMs: number) => {
    let count = 0
    for (const endMs = host.clock.monotonic() + SECONDS * 1000; host.clock.monotonic() < endMs; count++) {
      const connection = await network.connect({ host: 'node1', port })
      await new Client(simulation, connection, 'test').send('Metadata', 9, { topics: [] })
      connection.destroy()
      cpuMs += costMs
      await new Promise<void>((resolve) => timers.after(costMs || 100, resolve))
    }
    return count
  }
  const share = ((await simulation.complete(countRequests(9094, COST_MS))) * COST_MS) / (SECONDS * 1000)
  t.ok(share > 0.18 && share < 0.24, `clients took ${share} of a core`)

  backgroundShare = 1
  const [ofClient, ofBroker] = await simulation.complete(Promise.all([countRequests(9094, 0), countRequests(9092, 0)]))
  t.ok(ofClient >= SECONDS / 3 && ofClient < 2 * SECONDS, `${ofClient} requests beside work that takes a whole core`)
  t.ok(ofBroker > 9 * SECONDS, `${ofBroker} requests of a broker`)
})
