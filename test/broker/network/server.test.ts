import t, { type Test } from 'tap'
import { ClientList } from '../../../broker/network/clients/client-list.ts'
import type { Reply, RequestDispatcher } from '../../../broker/network/dispatcher.ts'
import { MemoryBudget } from '../../../broker/network/memory-budget.ts'
import { type ConnectionAdmission, Server, type ServerLimits } from '../../../broker/network/server.ts'
import type { Connection, NetworkError } from '../../../host/network.ts'
import { simulate } from '../../../host/simulated/simulation.ts'
import { seed } from '../../host/implementations.ts'

function prefixed(...bytes: number[]): Uint8Array {
  return Uint8Array.of(0, 0, 0, bytes.length, ...bytes)
}

/** Answers each frame with itself; a frame that begins with 99 is malformed. */
const echo: RequestDispatcher = {
  mayOverlap: () => true,
  workOf: () => ({ priority: 'request', name: 'echo' }),
  dispatch: (frame, _peer, slot) =>
    slot.reply(frame[0] === 99 ? { close: 'malformed request: 99' } : [prefixed(...frame)]),
  forget: () => {},
}

const unlimited: ServerLimits = {
  maxFrameSize: 1000,
  maxConnections: 100,
  maxConnectionsOf: () => 100,
  protectedListener: null,
  maxConnectionsPerIp: 100,
  maxConnectionsPerIpOverrides: new Map(),
  maxIdleMs: 600_000,
}

class Client {
  connection: Connection
  received: number[] = []
  isClosed = false
  error: NetworkError | null = null
  constructor(connection: Connection) {
    this.connection = connection
    connection.start({
      onBytes: (bytes) => this.received.push(...bytes),
      onDrain: () => {},
      onClose: (error) => {
        this.isClosed = true
        this.error = error
      },
    })
  }
}

const admitAll: ConnectionAdmission = { admit: () => ({ waitMs: 0, isRefused: false }) }

async function world(
  _t: Test,
  limits: Partial<ServerLimits>,
  dispatcher: RequestDispatcher = echo,
  admission: ConnectionAdmission = admitAll,
) {
  const simulation = simulate(seed)
  const broker = simulation.node('broker')
  const { network, clock, timers, slabs, logger } = broker.host
  const current: { -readonly [Name in keyof ServerLimits]: ServerLimits[Name] } = { ...unlimited, ...limits }
  const requests = new MemoryBudget(10_000)
  const server = new Server({
    network,
    clock,
    timers,
    slabs,
    logger,
    requests,
    responses: new MemoryBudget(10_000),
    limits: current,
    admission,
    clientList: new ClientList(clock),
  })
  const address = await simulation.complete(server.listen('PLAINTEXT', { host: 'broker', port: 9092 }))
  server.serve(dispatcher)
  const connect = async (from = 'client'): Promise<Client> => {
    const { host } = simulation.node(from)
    const client = new Client(await simulation.complete(host.network.connect(address)))
    await simulation.run(10)
    return client
  }
  const lines = (): string => broker.logger.lines().join('\n')
  return { simulation, server, connect, lines, requests, limits: current }
}

t.test('a bad frame closes that connection with one line; the others notice nothing', async (t) => {
  const { simulation, connect, lines } = await world(t, {})
  const good = await connect()
  const bad = await connect()
  good.connection.write([Uint8Array.of(0, 0, 0, 1, 1)])
  bad.connection.write([Uint8Array.of(0, 0, 0, 1, 99)])
  await simulation.run(50)
  good.connection.write([Uint8Array.of(0, 0, 0, 1, 2)])
  await simulation.run(50)
  t.equal(bad.isClosed, true)
  t.same(good.received, [0, 0, 0, 1, 1, 0, 0, 0, 1, 2])
  t.equal(good.isClosed, false)
  t.equal(lines().match(/malformed request: 99/g)?.length, 1)
})

t.test('a frame over socket.request.max.bytes closes its connection before it is received', async (t) => {
  const { simulation, connect, lines } = await world(t, { maxFrameSize: 100 })
  const client = await connect()
  client.connection.write([Uint8Array.of(6, 64, 0, 0)])
  await simulation.run(50)
  t.equal(client.isClosed, true)
  t.match(lines(), /104857600 bytes was announced, the limit is 100/)
})

t.test('connections over max.connections and max.connections.per.ip are refused', async (t) => {
  const total = await world(t, { maxConnections: 2 })
  const [first, second, third] = [await total.connect(), await total.connect('b'), await total.connect('c')]
  await total.simulation.run(1100)
  t.same([first.isClosed, second.isClosed, third.isClosed], [false, false, true])
  first.connection.end()
  await total.simulation.run(50)
  t.equal((await total.connect('c')).isClosed, false, 'room again')

  const perIp = await world(t, { maxConnectionsPerIp: 1, maxConnectionsPerIpOverrides: new Map([['b', 2]]) })
  t.equal((await perIp.connect('a')).isClosed, false)
  const excess = await perIp.connect('a')
  excess.connection.write([prefixed(1)])
  await perIp.simulation.run(50)
  t.same([excess.isClosed, excess.received], [true, []])
  await perIp.connect('b')
  t.equal((await perIp.connect('b')).isClosed, false)
  t.match(perIp.lines(), /max.connections.per.ip/)
})

t.test('when max.connections is lowered, those that did nothing for longest make room', async (t) => {
  const { simulation, connect, limits } = await world(t, { maxConnections: 4 })
  const clients = [await connect(), await connect(), await connect(), await connect()]
  for (const { connection } of clients.slice(2)) connection.write([Uint8Array.of(0, 0, 0, 1, 1)])
  await simulation.run(100)
  limits.maxConnections = 2
  await simulation.run(1500)
  t.same(
    clients.map(({ isClosed }) => isClosed),
    [true, true, false, false],
  )
})

t.test('connections that were kept waiting for the rate count when their turn comes', async (t) => {
  for (const [limits, refusal] of [
    [{ maxConnectionsPerIp: 2 }, /connection refused .*max.connections.per.ip/g],
    [{ maxConnections: 2 }, /connection refused .*max.connections\b/g],
  ] as const) {
    let turn = 0
    const admission = { admit: () => ({ waitMs: 2000 * ++turn, isRefused: false }) }
    const { simulation, server, connect, lines } = await world(t, limits, echo, admission)
    const clients = [await connect(), await connect(), await connect(), await connect()]
    t.equal(server.connectionCounts.get('PLAINTEXT'), 0, 'all wait')
    await simulation.run(7500)
    t.same(
      clients.map(({ isClosed }) => isClosed),
      [false, false, true, false],
    )
    clients[0]!.connection.end()
    await simulation.run(1000)
    t.equal(clients[3]!.isClosed, false, 'its turn comes when there is room again')
    t.equal(server.connectionCounts.get('PLAINTEXT'), 2)
    t.equal(lines().match(refusal)?.length, 1)
  }
})

t.test('connections kept waiting to be closed, since their address comes too fast, count for no limit', async (t) => {
  const admission = { admit: (host: string) => ({ waitMs: host === 'fast' ? 1000 : 0, isRefused: host === 'fast' }) }
  const { simulation, connect, lines } = await world(t, { maxConnections: 2 }, echo, admission)
  const fast = [await connect('fast'), await connect('fast'), await connect('fast')]
  t.equal((await connect('slow')).isClosed, false)
  await simulation.run(1500)
  t.ok(fast.every(({ isClosed }) => isClosed))
  t.equal(lines().match(/WARN +connection refused from=fast:.*limit=connection_creation_rate/g)?.length, 3)
})

t.test('a connection that does nothing is closed after connections.max.idle.ms', async (t) => {
  const { simulation, connect, lines } = await world(t, { maxIdleMs: 1000 })
  const idle = await connect()
  const busy = await connect()
  for (let i = 0; i < 20; i++) {
    busy.connection.write([Uint8Array.of(0, 0, 0, 1, 1)])
    await simulation.run(100)
  }
  t.equal(idle.isClosed, true)
  t.equal(busy.isClosed, false)
  t.match(lines(), /^\S+ INFO +idle connection closed from=\S+ reason=".*connections.max.idle.ms"$/)
})

t.test('a producer that is not read from for lack of memory does not count as idle', async (t) => {
  const { simulation, connect, requests } = await world(t, { maxIdleMs: 1000 })
  const producer = await connect()
  requests.chargeUnwritten(requests.limit)
  producer.connection.write([prefixed(1)])
  await simulation.run(100)
  producer.connection.write([prefixed(2)])
  await simulation.run(10_000)
  t.same(producer.received, [...prefixed(1)], 'the second request waits in the socket')
  requests.releaseUnwritten(requests.limit)
  await simulation.run(100)
  t.same(producer.received, [...prefixed(1), ...prefixed(2)])
  t.equal(producer.isClosed, false)
  await simulation.run(3_000)
  t.equal(producer.isClosed, true, 'its idle time begins when it is read from again')
})

t.test('a flood of refused connections is logged in a few lines that count them all', async (t) => {
  const { simulation, server, connect, lines } = await world(t, { maxConnections: 1 })
  for (let index = 0; index <= 50; index++) await connect()
  await simulation.complete(server.close())
  t.equal(lines().match(/connection refused .*limit=max.connections/g)?.length, 11)
  t.match(lines(), / suppressed=40$/)
})

t.test('a peer that goes while it is muted does not keep its connection until the end of that time', async (t) => {
  const muting: RequestDispatcher = {
    ...echo,
    dispatch: (frame, peer, slot) => {
      echo.dispatch(frame, peer, slot)
      slot.mute(3_600_000)
    },
  }
  const { simulation, server, connect } = await world(t, { maxIdleMs: 10_000 }, muting)
  const client = await connect()
  client.connection.write([Uint8Array.of(0, 0, 0, 1, 1)])
  await simulation.run(5_000)
  client.connection.end()
  await simulation.run(10_000)
  t.equal(server.connectionCounts.get('PLAINTEXT'), 0)
})

t.test('a peer that stops in the middle of a frame is cut off', async (t) => {
  const { simulation, connect, lines } = await world(t, { maxIdleMs: -1 })
  const client = await connect()
  client.connection.write([Uint8Array.of(0, 0, 0, 9, 1)])
  await simulation.run(70_000)
  t.equal(client.isClosed, true)
  t.match(lines(), /not received completely/)
})

t.test('requests that cannot go on and hold all memory make room, however small each is', async (t) => {
  const silent: RequestDispatcher = { ...echo, mayOverlap: () => false, dispatch: () => {} }
  const { simulation, connect } = await world(t, {}, silent)
  const clients = await Promise.all(Array.from({ length: 12 }, () => connect()))
  const heldUp = Buffer.alloc(4 + 900)
  heldUp.writeInt32BE(900)
  for (const { connection } of clients) connection.write([prefixed(1), heldUp])
  await simulation.run(10_000)
  const closed = clients.filter(({ isClosed }) => isClosed).length
  t.ok(closed > 0 && closed < 4, `${closed} closed`)
})

t.test('close ends every connection and stops accepting', async (t) => {
  const { simulation, server, connect } = await world(t, {})
  const clients = [await connect(), await connect()]
  await simulation.complete(server.close())
  await simulation.run(50)
  t.ok(clients.every(({ isClosed }) => isClosed))
  t.equal(server.connectionCounts.get('PLAINTEXT'), 0)
  await t.rejects(connect())
})

t.test('a stop answers what is under way, and waits for nothing else', async (t) => {
  const held = new Map<number, (response: Reply) => void>()
  const { simulation, server, connect } = await world(
    t,
    {},
    { ...echo, dispatch: (frame, _peer, slot) => held.set(frame[0] ?? 0, (response) => slot.reply(response)) },
  )
  const [busy, idle, unanswered] = [await connect(), await connect(), await connect()]
  busy.connection.write([Uint8Array.of(0, 0, 0, 1, 7)])
  unanswered.connection.write([Uint8Array.of(0, 0, 0, 1, 9)])
  await simulation.run(20)
  const closed = server.close()
  await simulation.run(20)
  t.same([busy.isClosed, idle.isClosed], [false, true])
  busy.connection.write([Uint8Array.of(0, 0, 0, 1, 8)])
  held.get(7)?.([prefixed(7)])
  await simulation.complete(closed)
  await simulation.run(20)
  t.same(busy.received, [0, 0, 0, 1, 7])
  t.equal(held.size, 2, 'nothing more was read')
  t.same([busy.isClosed, unanswered.isClosed], [true, true])
  t.same(unanswered.received, [])
})

t.test('a stop waits longer for the response to a producer, but not for ever', async (t) => {
  const held: ((response: Reply) => void)[] = []
  const dispatch: typeof echo.dispatch = (_frame, _peer, slot) => held.push((response) => slot.reply(response))
  const { simulation, server, connect } = await world(t, {}, { ...echo, mayOverlap: () => true, dispatch })
  const client = await connect()
  client.connection.write([prefixed(7), prefixed(8)])
  await simulation.run(20)
  const closed = server.close()
  await simulation.run(3000)
  held[0]!([prefixed(7)])
  await simulation.complete(closed)
  t.same(client.received, [0, 0, 0, 1, 7])
})

t.test('a half-closed connection waits only some seconds for a response', async (t) => {
  const { simulation, connect } = await world(t, {}, { ...echo, dispatch: () => {} })
  const client = await connect()
  client.connection.write([prefixed(1)])
  client.connection.end()
  await simulation.run(4000)
  t.equal(client.isClosed, false)
  await simulation.run(2000)
  t.equal(client.isClosed, true)
})
