// One suite for every Network, then what only a simulated one can show.

import t from 'tap'
import { DiskError } from '../../host/disk.ts'
import type { FilePart } from '../../host/file-part.ts'
import type { Timers } from '../../host/host.ts'
import { SlabPool } from '../../host/memory/slab.ts'
import {
  type Connection,
  type ConnectionEvents,
  canonicalAddress,
  type Listener,
  type Network,
} from '../../host/network.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { Authority, clientOptions } from '../harness/certificates.ts'
import { seed, subjects } from './implementations.ts'

/** As much as both ends and the kernel between them hold and then some. */
const MANY_CHUNKS = 120
const CHUNK_SIZE = 100_000

/** What has happened on a connection. */
class Peer {
  readonly connection: Connection
  readonly #pieces: Uint8Array[] = []
  receivedSize = 0
  drains = 0
  closes = 0
  error: string | null = null
  onChange: () => void = () => {}
  readonly events: ConnectionEvents
  /** Received into, from its begin to its end. */
  target: Buffer | null = null
  targetSize = 0

  constructor(connection: Connection) {
    this.connection = connection
    this.events = {
      onBytes: (bytes) => {
        if (this.target?.buffer === bytes.buffer) {
          this.targetSize += bytes.length
          if (this.targetSize === this.target.length) this.target = null
        }
        this.#pieces.push(new Uint8Array(bytes))
        this.receivedSize += bytes.length
        this.onChange()
      },
      receiveInto: () => this.target?.subarray(this.targetSize) ?? null,
      onDrain: () => {
        this.drains++
        this.onChange()
      },
      onClose: (error) => {
        this.closes++
        this.error = error?.code ?? null
        this.onChange()
      },
    }
    connection.start(this.events)
  }

  get received(): Buffer {
    return Buffer.concat(this.#pieces)
  }

  send(text: string): boolean {
    return this.connection.write([Buffer.from(text)])
  }

  until(isDone: (peer: Peer) => boolean): Promise<void> {
    return new Promise((resolve) => {
      this.onChange = () => {
        if (isDone(this)) resolve()
      }
      this.onChange()
    })
  }
}

/** Has each second piece at once. */
class Part implements FilePart {
  readonly length: number
  readonly byteLength: number
  leftSize: number
  isFaulty = false
  drops = 0
  readonly #content: Uint8Array
  readonly #pieceSize: number
  readonly #timers: Timers
  #isHere = false

  constructor(content: Uint8Array, pieceSize: number, timers: Timers) {
    this.length = content.length
    this.byteLength = content.length
    this.leftSize = content.length
    this.#content = content
    this.#pieceSize = pieceSize
    this.#timers = timers
  }

  take(onReady: () => void): Uint8Array | null {
    if (this.isFaulty) throw new DiskError('missing', 'part', 'it is gone')
    this.#isHere = !this.#isHere
    if (this.#isHere) {
      this.#timers.after(1, onReady)
      return null
    }
    const start = this.length - this.leftSize
    const piece = this.#content.subarray(start, start + this.#pieceSize)
    this.leftSize -= piece.length
    return piece
  }

  drop(): void {
    this.drops++
  }
}

interface Pair {
  readonly client: Peer
  readonly server: Peer
  readonly listener: Listener
}

async function pair(server: Network, client = server, host = '127.0.0.1'): Promise<Pair> {
  let accept: (peer: Peer) => void = () => {}
  const accepted = new Promise<Peer>((resolve) => {
    accept = resolve
  })
  const listener = await server.listen({ host: '127.0.0.1', port: 0 }, (connection) => accept(new Peer(connection)))
  const connection = await client.connect({ host, port: listener.address.port })
  return { client: new Peer(connection), server: await accepted, listener }
}

function withTls(network: Network): Network {
  const authority = new Authority()
  const options = { ...clientOptions(authority, authority.issue('CN=node')), clientAuth: 'required' } as const
  return {
    listen: (address, onConnection) => network.listen(address, onConnection, () => options),
    connect: (address) => network.connect(address, options),
    checkTls: (other) => network.checkTls(other),
    rehearseTls: (client, server) => network.rehearseTls(client, server),
    addressesOf: (host) => network.addressesOf(host),
    ownAddresses: () => network.ownAddresses(),
    ownName: () => network.ownName(),
  }
}

const plain = subjects(t)
const real = plain[0]!
const secured = { ...real, name: 'real with TLS', host: { ...real.host, network: withTls(real.host.network) } }

for (const subject of [...plain, secured]) {
  const { complete } = subject
  const { network, timers } = subject.host

  t.test(`network, ${subject.name}`, async (t) => {
    t.test('chunks arrive in order, both ways', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      t.equal(client.connection.remote.port, listener.address.port)
      t.equal(server.connection.remote.port, client.connection.local.port)
      t.equal(client.connection.write([Buffer.from('a'), Buffer.alloc(0), Buffer.from('bc')]), true)
      client.send('d')
      await complete(server.until((peer) => peer.receivedSize === 4))
      t.equal(server.received.toString(), 'abcd')
      server.send('answer')
      await complete(client.until((peer) => peer.receivedSize === 6))
      client.connection.destroy()
      await complete(server.until((peer) => peer.closes > 0))
      await complete(listener.close())
      t.equal(client.closes, 1)
      t.equal(server.closes, 1)
      t.equal(client.error, null)
    })

    t.test('a reset closes both ends', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      client.send('a')
      await complete(server.until((peer) => peer.receivedSize === 1))
      server.send('b')
      await complete(client.until((peer) => peer.receivedSize === 1))
      client.connection.reset()
      client.connection.reset()
      await complete(server.until((peer) => peer.closes > 0))
      await complete(client.until((peer) => peer.closes > 0))
      await complete(listener.close())
      t.strictSame([client.closes, client.error], [1, null])
      if (subject === real || subject === secured) t.equal(server.error, 'ECONNRESET')
    })

    t.test('a peer that does not read fills the sender, which drains when it reads again', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      server.connection.pause()
      const chunk = Buffer.alloc(256 * 1024, 7)
      let sentSize = 0
      let accepted = true
      while (accepted) {
        accepted = client.connection.write([chunk])
        sentSize += chunk.length
      }
      t.ok(client.connection.unsentSize() > 0)
      t.equal(client.drains, 0)
      server.connection.resume()
      await complete(client.until((peer) => peer.drains > 0))
      await complete(server.until((peer) => peer.receivedSize === sentSize))
      t.equal(client.connection.unsentSize(), 0)
      t.ok(server.received.every((byte) => byte === 7))
      client.connection.destroy()
      await complete(listener.close())
    })

    t.test('end sends what is unsent, and closes both sides in order', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      const chunk = Buffer.alloc(3_000_000, 1)
      client.connection.write([chunk])
      client.connection.end()
      await complete(server.until((peer) => peer.closes > 0))
      t.equal(server.receivedSize, chunk.length)
      t.equal(server.error, null)
      await complete(client.until((peer) => peer.closes > 0))
      t.equal(client.error, null)
      server.connection.destroy()
      server.send('into the void')
      await complete(listener.close())
    })

    t.test(
      'an owner that pauses at any read gets its own bytes in order, none while paused, then the end',
      async (t) => {
        const pairs = [await complete(pair(network)), await complete(pair(network))]
        const transfers = pairs.map(async ({ client, server, listener }, index) => {
          const sent = Buffer.alloc(1_000_000)
          for (let at = 0; at < sent.length; at += 4) sent.writeInt32LE(at + index * sent.length, at)
          let [reads, readsWhilePaused, isPaused] = [0, 0, false]
          const closed = server.until(({ closes, connection }) => {
            if (closes > 0) return true
            if (isPaused) readsWhilePaused++
            if (++reads % 3 === index) return false
            isPaused = true
            connection.pause()
            timers.endOfTurn(() => {
              isPaused = false
              connection.resume()
            })
            return false
          })
          client.connection.write([sent])
          client.connection.end()
          await closed
          await listener.close()
          t.strictSame([server.received.equals(sent), readsWhilePaused, server.error], [true, 0, null])
        })
        await complete(Promise.all(transfers))
      },
    )

    const isStream = subject === secured
    const skip = isStream && 'a stream receives into its own buffers'
    t.test('bytes arrive where their owner wants them', { skip }, async (t) => {
      const { client, server, listener } = await complete(pair(network))
      const sent = Buffer.alloc(1_000_000)
      for (let at = 0; at < sent.length; at += 4) sent.writeInt32LE(at, at)
      client.send('the beginning')
      const target = Buffer.alloc(600_000)
      await complete(
        server.until((peer) => {
          if (peer.receivedSize > 0) peer.target ??= target
          return peer.receivedSize > 0
        }),
      )
      server.onChange = () => {}
      client.send('!')
      await complete(server.until((peer) => peer.receivedSize === 14))
      client.connection.write([sent])
      await complete(server.until((peer) => peer.receivedSize === 14 + sent.length))
      t.ok(server.received.subarray(14).equals(sent))
      t.equal(server.target, null, 'the target is full')
      const at = server.received.indexOf(target)
      t.ok(at === 13 || at === 14, `what it holds came at ${at}`)
      client.connection.destroy()
      await complete(listener.close())
    })

    t.test('parts of files arrive in their place, whatever is written meanwhile', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      const content = Buffer.alloc(5_000_000)
      for (let at = 0; at < content.length; at += 4) content.writeInt32LE(at, at)
      const part = new Part(content, 700_000, timers)
      const small = new Part(content.subarray(0, 10), 10, timers)
      t.equal(client.connection.write([Buffer.from('a'), part, Buffer.from('b'), small, Buffer.from('c')]), false)
      t.ok(client.connection.unsentSize() >= content.length - 700_000)
      client.send('d')
      client.connection.write([new Part(content.subarray(0, 4), 4, timers)])
      client.connection.end()
      client.send('lost')
      await complete(server.until((peer) => peer.closes > 0))
      const ends = [Buffer.from('b'), content.subarray(0, 10), Buffer.from('cd'), content.subarray(0, 4)]
      t.ok(server.received.equals(Buffer.concat([Buffer.from('a'), content, ...ends])))
      t.equal(client.connection.unsentSize(), 0)
      await complete(listener.close())
    })

    t.test('whoever has waited for parts of files is told that they are sent', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      const size = 3_000_000
      t.equal(client.connection.write([new Part(Buffer.alloc(size), 500_000, timers)]), false)
      await complete(client.until((peer) => peer.drains > 0))
      t.equal(client.send('.'), true)
      await complete(server.until((peer) => peer.receivedSize === size + 1))
      t.equal(client.drains, 1)
      client.connection.destroy()
      await complete(listener.close())
    })

    t.test('a peer that ends its half gets the rest of a part', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      const size = 8_000_000
      server.connection.write([new Part(Buffer.alloc(size), 500_000, timers)])
      client.connection.end()
      await complete(Promise.all([client, server].map((peer) => peer.until(({ closes }) => closes > 0))))
      t.equal(client.receivedSize, size)
      t.equal(client.error ?? server.error, null)
      await complete(listener.close())
    })

    t.test('an owner that listens for the end of its peer can still write', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      server.events.onEnd = () =>
        timers.after(5, () => {
          server.send('late')
          server.connection.end()
        })
      client.connection.end()
      await complete(Promise.all([client, server].map((peer) => peer.until(({ closes }) => closes > 0))))
      t.strictSame([client.received.toString(), client.error, server.error], ['late', null, null])
      await complete(listener.close())
    })

    t.test('a part that cannot be read ends its connection, and what is behind it is dropped', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      // A connection that fails drops all unsent bytes, so the one that is to arrive is awaited.
      client.send('a')
      await complete(server.until((peer) => peer.receivedSize === 1))
      const [faulty, other] = [new Part(Buffer.alloc(100), 50, timers), new Part(Buffer.alloc(100), 50, timers)]
      client.connection.write([faulty, Buffer.from('b'), other])
      faulty.isFaulty = true
      await complete(Promise.all([client, server].map((peer) => peer.until(({ closes }) => closes > 0))))
      t.equal(client.error, 'EIO')
      t.equal(server.receivedSize, 1)
      t.equal(faulty.drops, 1)
      t.equal(other.drops, 1)
      await complete(listener.close())
    })

    t.test('chunks are let go of once they are sent, not before', async (t) => {
      const slabs = new SlabPool({ poisons: true, keepSize: Infinity })
      const { client, server, listener } = await complete(pair(network))
      let taken = 0
      const chunk = (size: number): Buffer => {
        taken += size > 64 * 1024 ? 128 * 1024 : 64 * 1024
        return slabs.take(size).fill(7)
      }
      const sizes = [[10], [10, 20], [10, CHUNK_SIZE], [CHUNK_SIZE], [0, 10], [5000, 20, 3, 70_000]]
      for (let count = 0; count < MANY_CHUNKS; count++) sizes.push([10], [10, 10], [10, CHUNK_SIZE])
      const writes = sizes.map((sizes) => sizes.map(chunk))
      for (const chunks of writes) client.connection.write(chunks)
      t.ok(slabs.freeSize < taken, 'the peer cannot have taken all of it yet')
      const size = 275_083 + MANY_CHUNKS * (CHUNK_SIZE + 40)
      await complete(server.until((peer) => peer.receivedSize === size))
      t.ok(server.received.equals(Buffer.alloc(size, 7)))
      client.send('.')
      await complete(server.until((peer) => peer.receivedSize === size + 1))
      t.equal(slabs.freeSize, taken)
      client.connection.destroy()
      await complete(listener.close())
    })

    t.test('a connection that is destroyed lets go of what it has not sent, once', async (t) => {
      const slabs = new SlabPool({ keepSize: Infinity })
      const { client, server, listener } = await complete(pair(network))
      server.connection.pause()
      const writes = Array.from({ length: MANY_CHUNKS }, () => [slabs.take(10), slabs.take(CHUNK_SIZE)])
      const single = Array.from({ length: MANY_CHUNKS }, () => [slabs.take(10)])
      const late = [slabs.take(10), slabs.take(CHUNK_SIZE)]
      for (const chunks of [...writes, ...single]) client.connection.write(chunks)
      client.connection.destroy()
      client.connection.write(late)
      await complete(client.until((peer) => peer.closes > 0))
      server.connection.destroy()
      await complete(server.until((peer) => peer.closes > 0))
      t.equal(slabs.freeSize, MANY_CHUNKS * 256 * 1024 + 192 * 1024)
      await complete(listener.close())
    })

    t.test('a listener that is closed leaves its connections open, and refuses new ones', async (t) => {
      const { client, server, listener } = await complete(pair(network))
      await complete(listener.close())
      client.send('still here')
      await complete(server.until((peer) => peer.receivedSize === 10))
      await t.rejects(complete(network.connect({ host: '127.0.0.1', port: listener.address.port })), {
        code: 'ECONNREFUSED',
        name: 'NetworkError',
      })
      server.connection.destroy()
      await complete(client.until((peer) => peer.closes > 0))
    })

    t.test('a port is taken once', async (t) => {
      const listener = await complete(network.listen({ host: '127.0.0.1', port: 0 }, () => {}))
      await t.rejects(complete(network.listen(listener.address, () => {})), { code: 'EADDRINUSE' })
      await complete(listener.close())
    })

    t.test('of two that ask for a port at the same moment one gets it', async (t) => {
      const found = await complete(network.listen({ host: '127.0.0.1', port: 0 }, () => {}))
      await complete(found.close())
      const one = network.listen(found.address, () => {})
      await new Promise((resolve) => process.nextTick(resolve))
      const both = await complete(Promise.allSettled([one, network.listen(found.address, () => {})]))
      t.same(both.map(({ status }) => status).toSorted(), ['fulfilled', 'rejected'])
      for (const each of both) if (each.status === 'fulfilled') await complete(each.value.close())
    })

    t.test('a connection destroyed before its start is told closed once', async (t) => {
      const { listener, client } = await complete(pair(network))
      const connection = await complete(network.connect({ host: '127.0.0.1', port: listener.address.port }))
      connection.destroy()
      const peer = new Peer(connection)
      t.equal(peer.closes, 0, 'not inside start')
      await complete(peer.until((peer) => peer.closes > 0))
      t.equal(peer.closes, 1)
      client.connection.destroy()
      await complete(listener.close())
    })
  })
}

t.test('TLS records that arrive together wait in order when their owner pauses after the first', async (t) => {
  const { client, server, listener } = await pair(secured.host.network)
  const endOfTurn = () => new Promise<void>((resolve) => secured.host.timers.endOfTurn(resolve))
  client.send('>')
  await server.until((peer) => peer.receivedSize === 1)
  server.connection.pause()
  for (const record of ['one ', 'two ', 'three']) {
    client.send(record)
    while (client.connection.unsentSize() > 0) await endOfTurn()
  }
  server.connection.resume()
  await server.until((peer) => {
    if (peer.receivedSize > 1) peer.connection.pause()
    return peer.receivedSize > 1
  })
  server.send('bytes of another connection')
  await client.until((peer) => peer.receivedSize > 0)
  t.equal(server.received.toString(), '>one ')
  const rest = server.until((peer) => peer.closes > 0)
  server.connection.resume()
  client.connection.end()
  await rest
  await listener.close()
  t.equal(server.received.toString(), '>one two three')
})

t.test('TLS connections receive into one buffer', async (t) => {
  const { client, server, listener } = await pair(secured.host.network)
  const memories = new Set()
  for (const { events } of [client, server]) {
    const { onBytes } = events
    events.onBytes = (bytes) => {
      // Node's own reads may share a buffer too, but each gets another part of it.
      memories.add(bytes.byteOffset === 0 ? bytes.buffer : bytes)
      onBytes(bytes)
    }
  }
  client.send('question')
  await server.until((peer) => peer.receivedSize === 8)
  server.send('answer')
  await client.until((peer) => peer.receivedSize === 6)
  client.connection.destroy()
  await listener.close()
  t.equal(memories.size, 1)
})

t.test('simulated network', async (t) => {
  t.test('a large message arrives in pieces of all sizes, whole', async (t) => {
    const simulation = simulate(seed)
    const { client, server } = await simulation.complete(
      pair(simulation.node('a').host.network, simulation.node('b').host.network, 'a'),
    )
    const sent = Buffer.from(simulation.random.fill(new Uint8Array(700_000)))
    client.connection.write([sent])
    await simulation.complete(server.until((peer) => peer.receivedSize === sent.length))
    t.ok(server.received.equals(sent))
  })

  t.test('a short partition delays, a long one ends the connection', async (t) => {
    const simulation = simulate(seed)
    const { client, server } = await simulation.complete(
      pair(simulation.node('a').host.network, simulation.node('b').host.network, 'a'),
    )
    simulation.network.partition('a', 'b')
    client.send('one ')
    client.send('two')
    await simulation.run(2000)
    t.equal(server.receivedSize, 0)
    simulation.network.heal('a', 'b')
    await simulation.complete(server.until((peer) => peer.receivedSize === 7))
    t.equal(server.received.toString(), 'one two')
    simulation.network.partition('a', 'b')
    await simulation.run(simulation.network.resetAfterMs + 1)
    t.equal(client.error, 'ETIMEDOUT')
    t.equal(server.error, 'ETIMEDOUT')
    await t.rejects(simulation.complete(simulation.node('b').host.network.connect({ host: 'a', port: 1 })), {
      code: 'ETIMEDOUT',
    })
  })

  t.test('a one-way partition holds one direction, and keeps its order when it heals', async (t) => {
    const simulation = simulate(seed)
    const { client, server } = await simulation.complete(
      pair(simulation.node('a').host.network, simulation.node('b').host.network, 'a'),
    )
    simulation.network.cut('b', 'a')
    client.send('one ')
    server.send('back')
    await simulation.run(100)
    t.strictSame([server.receivedSize, client.received.toString()], [0, 'back'])
    client.send('two')
    client.connection.destroy()
    simulation.network.heal('a', 'b')
    await simulation.complete(server.until((peer) => peer.closes > 0))
    t.equal(server.received.toString(), 'one two')
  })

  t.test('delayed bytes arrive even if their sender has been killed', async (t) => {
    const simulation = simulate(seed)
    const { client, server } = await simulation.complete(
      pair(simulation.node('a').host.network, simulation.node('b').host.network, 'a'),
    )
    simulation.network.delay('b', 'a', 1000)
    client.send('late')
    simulation.node('b').kill()
    await simulation.run(999)
    t.strictSame([server.receivedSize, server.closes], [0, 0])
    await simulation.complete(server.until((peer) => peer.closes > 0))
    t.equal(server.received.toString(), 'late')
  })

  t.test('a paused process gets its bytes and timers when it resumes', async (t) => {
    const simulation = simulate(seed)
    const node = simulation.node('a')
    const { client, server } = await simulation.complete(
      pair(node.host.network, simulation.node('b').host.network, 'a'),
    )
    const fired: string[] = []
    node.host.timers.after(1, () => {
      fired.push('first')
      second.cancel()
    })
    const second = node.host.timers.after(2, () => fired.push('second'))
    node.pause()
    client.send('hello')
    await simulation.run(1000)
    t.strictSame([server.receivedSize, fired], [0, []])
    node.resume()
    await simulation.run(1)
    t.strictSame([server.received.toString(), fired], ['hello', ['first']])
  })

  t.test('the end of a process resets its connections, and its port is free', async (t) => {
    for (const how of ['kill', 'crash'] as const) {
      const simulation = simulate(seed)
      const node = simulation.node('a')
      const { client, server, listener } = await simulation.complete(
        pair(node.host.network, simulation.node('b').host.network, 'a'),
      )
      node[how]()
      client.send('anyone?')
      await simulation.complete(client.until((peer) => peer.closes > 0))
      t.equal(client.error, 'ECONNRESET', how)
      t.equal(server.closes, 0, 'a process that has ended hears nothing')
      await simulation.complete(node.restart().network.listen(listener.address, () => {}))
    }
  })
})

t.test('an address is written in one way, as sockets show it', async (t) => {
  t.equal(canonicalAddress('2001:DB8:0:0:0:0:0:5'), '2001:db8::5')
  t.equal(canonicalAddress('[0:0:0:0:0:0:0:1]'), '::1')
  t.equal(canonicalAddress('FE80:0:0:0:0:0:0:1%eth0'), 'fe80::1%eth0')
  for (const one of ['::ffff:10.0.0.1', '::FFFF:a00:1', '0:0:0:0:0:ffff:a00:1'])
    t.equal(canonicalAddress(one), '10.0.0.1')
  const unchanged = ['::1', '10.0.0.1', 'fe80::1%eth0', '::ffff:1', '::ffff:0:a00:1', 'name', ':::', '::1]:80/[']
  for (const one of unchanged) t.equal(canonicalAddress(one), one)
})
