import t from 'tap'
import { ClientConnection } from '../../../broker/network/connection.ts'
import type { Reply, RequestDispatcher, ResponseSlot } from '../../../broker/network/dispatcher.ts'
import { FrameAssembler } from '../../../broker/network/frame-assembler.ts'
import { LargeRequests } from '../../../broker/network/large-requests.ts'
import { MemoryBudget } from '../../../broker/network/memory-budget.ts'
import { PendingLogins } from '../../../broker/network/pending-logins.ts'
import { MAX_OVERLAP_SIZE } from '../../../broker/network/request-queue.ts'
import { FlushQueue } from '../../../broker/network/slot.ts'
import { type Chunk, dropChunks, isPart, MAX_PIECE_SIZE } from '../../../host/file-part.ts'
import { release, releaseAll, SlabPool } from '../../../host/memory/slab.ts'
import type { Connection, ConnectionEvents } from '../../../host/network.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { ManualLoop } from '../../harness/manual-loop.ts'
import { seed } from '../../host/implementations.ts'

function frame(...bytes: number[]): Uint8Array {
  return Uint8Array.of(0, 0, 0, bytes.length, ...bytes)
}

function prefixOf(size: number): Uint8Array {
  const prefix = Buffer.alloc(4)
  prefix.writeInt32BE(size)
  return prefix
}

function concat(...parts: Uint8Array[]): Uint8Array {
  return new Uint8Array(Buffer.concat(parts))
}

/** A peer that takes what it is given until it is told to stop, and remembers what it got. */
class FakeConnection implements Connection {
  readonly remote = { host: '127.0.0.1', port: 50_000 }
  readonly local = { host: '127.0.0.1', port: 9092 }
  events: ConnectionEvents | null = null
  writes: Uint8Array[] = []
  takes = true
  /** Of the last write. */
  takenSize = 0
  paused = false
  ended = false

  start(events: ConnectionEvents): void {
    this.events = events
  }
  write(chunks: readonly Chunk[]): boolean {
    // Of parts of files the length is looked at, and no more.
    this.writes.push(concat(...chunks.map((chunk) => (isPart(chunk) ? new Uint8Array(chunk.length) : chunk))))
    dropChunks(chunks)
    return this.takes
  }
  unsentSize(): number {
    return this.takes ? 0 : (this.writes.at(-1)?.length ?? 0) - this.takenSize
  }
  pause(): void {
    this.paused = true
  }
  resume(): void {
    this.paused = false
  }
  end(): void {
    if (this.ended) return
    this.ended = true
    this.events?.onClose(null)
  }
  destroy(): void {
    this.end()
  }
}

/** Keeps requests until the test answers them. A frame that begins with 0 may overlap. */
class HeldDispatcher implements RequestDispatcher {
  /** Size of its answer, of each request from now on; -1: they are held. */
  responsesAtOnce = -1
  readonly held: { frame: Uint8Array; reply: (response: Reply) => void }[] = []
  /** Indexes into `held` of the requests that have none ahead of them, or whose connection has closed. */
  readonly heads: number[] = []
  mayOverlap(frame: Uint8Array): boolean {
    return frame[0] === 0
  }
  work = { priority: 'request', name: 'test' }
  workOf() {
    return this.work
  }
  onDispatch = () => {}
  pausesReading = false
  dispatch(frame: Uint8Array, _peer: unknown, slot: ResponseSlot): void {
    this.held.push({ frame: frame.slice(), reply: (response) => slot.reply(response) })
    this.onDispatch()
    const index = this.held.length - 1
    if (this.pausesReading) slot.pauseReading()
    slot.whenHead({ onHead: () => this.heads.push(index) })
    if (this.responsesAtOnce >= 0) slot.reply([new Uint8Array(this.responsesAtOnce)])
  }
  forget(): void {}
}

function open(budget = new MemoryBudget(1000), responses = new MemoryBudget(1000), maxFrameSize = 100, login = null) {
  const connection = new FakeConnection()
  const dispatcher = new HeldDispatcher()
  const closed: (string | null)[] = []
  const slabs = new SlabPool({ poisons: true })
  const time = { now: 0 }
  const timers = new Set<() => void>()
  const fireTimers = (): void => {
    for (const run of [...timers]) if (timers.delete(run)) run()
  }
  const loop = new ManualLoop()
  const client = new ClientConnection(
    connection,
    {
      connectionId: 1,
      host: '127.0.0.1',
      port: 50_000,
      listener: 'PLAINTEXT',
      securityProtocol: 'PLAINTEXT',
      certificatePrincipal: null,
    },
    {
      dispatcher,
      requests: budget,
      responses,
      slabs,
      scheduler: loop.scheduler,
      flushes: new FlushQueue(),
      largeRequests: new LargeRequests(budget, responses, {
        ...loop.timers,
        after: () => ({ cancel() {} }),
      }),
      maxFrameSize,
      now: () => time.now,
      after: (_ms, run) => {
        timers.add(run)
        return { cancel: () => timers.delete(run) }
      },
      onClose: (_client, reason) => closed.push(reason),
    },
    login,
  )
  client.start()
  const receive = (bytes: Uint8Array): void => connection.events?.onBytes(bytes)
  const settle = (): Promise<void> => Promise.resolve()
  return { connection, dispatcher, closed, client, receive, settle, budget, responses, slabs, time, loop, fireTimers }
}

t.test('frames come out whole however the bytes are cut', async (t) => {
  const stream = concat(frame(1, 2, 3), frame(), frame(4), frame(...Array(60).fill(7)))
  for (let cut = 1; cut < stream.length; cut++) {
    const assembler = new FrameAssembler(100, new SlabPool())
    const frames: number[][] = []
    for (let at = 0; at < stream.length; at += cut) {
      const problem = assembler.push(stream.subarray(at, at + cut), {
        onFrame: (frame) => frames.push([...frame]) > 0,
      })
      t.equal(problem, null)
    }
    t.same(frames, [[1, 2, 3], [], [4], Array(60).fill(7)], `cut every ${cut} bytes`)
    t.equal(assembler.partialSize, 0)
  }
})

t.test('a large frame arrives whole wherever the reads are cut, in its own memory or not', async (t) => {
  const random = new SeededRandom(seed)
  const [large, small] = [300_000, 700]
  const content = Buffer.from(random.fill(new Uint8Array(2 * large + small)))
  content.writeInt16BE(0, 0)
  const sent = [content.subarray(0, large), content.subarray(large, large + small), content.subarray(large + small)]
  const stream = concat(...sent.flatMap((frame) => [prefixOf(frame.length), frame]))
  const starts = [4, large + 4, large + small + 12]
  const cuts = starts.flatMap((start) => Array.from({ length: 16 }, (_, index) => Math.max(1, start - 8 + index)))
  for (let count = 0; count < 60; count++) cuts.push(1 + random.below(stream.length - 1))
  for (const cut of cuts) {
    const slabs = new SlabPool({ poisons: true })
    const assembler = new FrameAssembler(large, slabs)
    const frames: Uint8Array[] = []
    let inPlaceSize = 0
    let target = assembler.target()
    const receive = (from: number, to: number): void => {
      for (let at = from; at < to;) {
        // A read into the shared buffer brings less than 64 KiB here, one into the frame as much as there is.
        const bytes = target ?? new Uint8Array(60_000)
        const size = Math.min(bytes.length, to - at)
        bytes.set(stream.subarray(at, at + size))
        if (target !== null) inPlaceSize += size
        assembler.push(bytes.subarray(0, size), { onFrame: (frame) => frames.push(frame) > 0 })
        if (target === null) bytes.fill(0)
        target = assembler.target()
        if (random.chance(0.5)) assembler.unpool()
        at += size
      }
    }
    receive(0, cut)
    receive(cut, stream.length)
    const whole = frames.length === 3 && frames.every((frame, index) => sent[index]?.equals(frame))
    if (!whole || inPlaceSize < 100_000) t.fail(`cut at ${cut}, seed ${seed}: ${inPlaceSize} bytes in place`)
    releaseAll(frames)
  }
})

t.test('the memory of a frame grows with what has come of it', async (t) => {
  const slabs = new SlabPool({ poisons: true })
  const assembler = new FrameAssembler(100_000_000, slabs)
  const sink = { onFrame: () => t.fail('a frame') }
  assembler.push(concat(prefixOf(100_000_000), new Uint8Array(100)), sink)
  t.equal(assembler.target(), null, 'nothing worth a read of its own')
  assembler.push(new Uint8Array(50_000), sink)
  const size = assembler.target()?.length ?? 0
  t.ok(size > 100_000 && size < 1_000_000, `${size} bytes`)
  t.equal(slabs.freeSize, 0)
  assembler.discard()
  t.equal(slabs.freeSize, 1024 * 1024)
})

t.test('a frame that is long in coming keeps nothing but its own memory', async (t) => {
  const slabs = new SlabPool()
  const assembler = new FrameAssembler(100_000, slabs)
  assembler.push(concat(prefixOf(50_000), new Uint8Array(100)), { onFrame: () => t.fail('a frame') })
  for (let count = 0; count < 10; count++) release(slabs.cut(200_000))
  const { freeSize } = slabs
  assembler.unpool()
  t.equal(slabs.freeSize, freeSize + 1024 * 1024)
})

t.test('a frame over the limit or of negative size is a problem before anything is allocated', async (t) => {
  t.same(new FrameAssembler(100, new SlabPool()).push(Uint8Array.of(0, 0, 0, 101), { onFrame: () => true }), {
    size: 101,
    limit: 100,
  })
  t.same(new FrameAssembler(100, new SlabPool()).push(Uint8Array.of(255, 255, 255, 255), { onFrame: () => true }), {
    size: -1,
    limit: 100,
  })
})

t.test('a frame that is announced and not sent occupies what was sent', async (t) => {
  const { receive, budget } = open()
  receive(Uint8Array.of(0, 0, 0, 90, 1, 2))
  t.equal(budget.used, 6)
})

t.test('answers leave in the order of the requests', async (t) => {
  const { connection, dispatcher, receive, settle } = open()
  receive(concat(frame(0, 1), frame(0, 2), frame(0, 3)))
  t.equal(dispatcher.held.length, 3, 'requests that may overlap start at once')
  dispatcher.held[2]?.reply([frame(3)])
  dispatcher.held[1]?.reply([frame(2)])
  await settle()
  t.same(connection.writes, [])
  dispatcher.held[0]?.reply([frame(1)])
  await settle()
  t.same(connection.writes, [concat(frame(1), frame(2), frame(3))], 'in one write')
})

t.test('other requests start when their predecessors are answered', async (t) => {
  const { connection, dispatcher, receive, settle } = open()
  receive(concat(frame(0, 1), frame(9, 2), frame(0, 3)))
  t.equal(dispatcher.held.length, 1)
  dispatcher.held[0]?.reply([frame()])
  await settle()
  t.equal(dispatcher.held.length, 2)
  dispatcher.held[1]?.reply([frame()])
  await settle()
  t.equal(dispatcher.held.length, 3)
  t.equal(connection.writes.length, 2)
})

t.test('a request without a response leaves no trace in the stream', async (t) => {
  const { connection, dispatcher, receive, settle } = open()
  receive(concat(frame(0, 1), frame(0, 2)))
  dispatcher.held[0]?.reply(null)
  dispatcher.held[1]?.reply([frame(2)])
  await settle()
  t.same(connection.writes, [frame(2)])
})

t.test('a bad frame closes its connection after the responses before it', async (t) => {
  const { connection, dispatcher, receive, settle, closed } = open()
  receive(concat(frame(0, 1), frame(0, 2), frame(0, 3)))
  dispatcher.held[1]?.reply({ close: 'malformed' })
  dispatcher.held[2]?.reply([frame(3)])
  await settle()
  t.equal(connection.ended, false)
  dispatcher.held[0]?.reply([frame(1)])
  await settle()
  t.same(connection.writes, [frame(1)])
  t.same(closed, ['malformed'])
  t.equal(connection.ended, true)
})

t.test('a peer that takes no responses is not read from, and its waiting requests do not start', async (t) => {
  const { connection, dispatcher, receive, settle } = open()
  connection.takes = false
  receive(concat(frame(9, 1), frame(9, 2)))
  dispatcher.held[0]?.reply([frame(1)])
  await settle()
  t.equal(connection.paused, true)
  t.equal(dispatcher.held.length, 2, 'what could start before the write did')
  dispatcher.held[1]?.reply([frame(2)])
  receive(frame(9, 3))
  await settle()
  t.equal(dispatcher.held.length, 2)
  connection.takes = true
  connection.events?.onDrain()
  await settle()
  t.equal(dispatcher.held.length, 3)
  t.equal(connection.paused, false)
})

t.test('a connection with too many unanswered requests is not read from', async (t) => {
  const { connection, dispatcher, receive, settle } = open(new MemoryBudget(1_000_000))
  for (let i = 0; i < 300; i++) receive(frame(0))
  t.equal(connection.paused, true)
  for (const { reply } of dispatcher.held) reply([frame()])
  await settle()
  t.equal(connection.paused, false)
})

t.test('when the budget is spent, connections wait their turn and none is forgotten', async (t) => {
  const budget = new MemoryBudget(50)
  const first = open(budget)
  const second = open(budget)
  budget.chargeUnwritten(50)
  first.receive(concat(frame(...Array(40).fill(0)), frame(...Array(20).fill(0))))
  second.receive(frame(0, 1))
  t.equal(first.connection.paused, true)
  t.equal(second.connection.paused, true)
  t.equal(second.dispatcher.held.length, 1, 'what has arrived is handled')
  for (const { reply } of first.dispatcher.held) reply([frame()])
  await first.settle()
  t.equal(first.connection.paused, true, 'answered, and not written')
  budget.releaseUnwritten(50)
  t.equal(first.connection.paused, false)
  t.equal(second.connection.paused, false)
  t.equal(budget.used, 0)
})

t.test('who neither produces nor holds a part of the memory is read from though it is spent', async (t) => {
  const budget = new MemoryBudget(50)
  const other = open(budget)
  budget.chargeUnwritten(50)
  other.receive(frame(9, 1))
  t.equal(other.connection.paused, false)
  other.dispatcher.held[0]?.reply([frame()])
  other.receive(concat(frame(9, 1), frame(9, 2)))
  t.equal(other.connection.paused, true, 'a request waits for the one before')
  other.dispatcher.held[1]?.reply([frame()])
  await other.settle()
  t.equal(other.connection.paused, false)
  other.receive(concat(frame(9, 1).subarray(0, 5)))
  t.equal(other.connection.paused, true, 'half a request')
})

t.test('answers of pipelined requests are charged before the next is handled', async (t) => {
  const { connection, dispatcher, receive, responses, settle } = open()
  receive(concat(...Array.from({ length: 9 }, (_, number) => frame(9, number))))
  connection.takes = false
  // From here on each is answered as it starts.
  dispatcher.responsesAtOnce = 100_000
  dispatcher.held[0]?.reply([new Uint8Array(100_000)])
  await settle()
  t.equal(dispatcher.held.length, 3)
  t.equal(responses.used, 300_000)
})

t.test('a slow peer is alive as long as it takes a part of its responses', async (t) => {
  const { connection, dispatcher, receive, client, settle, time } = open()
  receive(frame(9, 1))
  connection.takes = false
  dispatcher.held[0]?.reply([new Uint8Array(100)])
  await settle()
  t.ok(client.hasUnsentResponses)
  time.now = 1000
  client.checkProgress()
  t.equal(client.lastActive, 0)
  connection.takenSize = 10
  client.checkProgress()
  t.equal(client.lastActive, 1000)
})

t.test('half-received frames cannot block each other for ever: a few read on until they are whole', async (t) => {
  const budget = new MemoryBudget(20)
  const peers = Array.from({ length: 20 }, () => open(budget))
  for (const { receive } of peers) receive(concat(Uint8Array.of(0, 0, 0, 60), new Uint8Array(30)))
  const reading = () => peers.filter(({ connection, closed }) => !connection.paused && closed.length === 0)
  const few = reading()
  t.ok(few.length > 0 && few.length < 10, `${few.length} of 20 read on`)
  few[0]?.receive(new Uint8Array(20))
  t.same(reading().length, few.length)
  t.equal(few[0]?.connection.paused, false, 'until its frame is whole')
  const done = new Set<unknown>()
  for (let round = 0; round < 200 && done.size < 20; round++) {
    for (const peer of reading()) {
      peer.receive(new Uint8Array(10))
      for (const { reply } of peer.dispatcher.held.splice(0)) {
        done.add(peer)
        reply([frame()])
      }
      await peer.settle()
    }
  }
  t.equal(done.size, 20, 'all get through')
})

t.test('neither an idle connection nor a long poll stands in the way of half-received frames', async (t) => {
  const budget = new MemoryBudget(20)
  const poller = open(budget)
  poller.receive(frame(9, ...Array(30).fill(0)))
  t.equal(budget.used, 0, 'a parked request holds no memory')
  const idle = open(budget)
  const [first, second] = [open(budget), open(budget)]
  first.receive(concat(Uint8Array.of(0, 0, 0, 60), new Uint8Array(55)))
  idle.receive(frame(0, 1))
  idle.dispatcher.held[0]?.reply([frame()])
  await idle.settle()
  second.receive(concat(Uint8Array.of(0, 0, 0, 60), new Uint8Array(55)))
  t.equal(first.connection.paused || second.connection.paused, false)
})

t.test('memory of a lost connection comes back', async (t) => {
  const { connection, dispatcher, receive, budget, closed } = open()
  receive(concat(frame(0, 1), frame(9, 2), Uint8Array.of(0, 0, 0, 9, 1)))
  connection.events?.onClose(null)
  t.same(closed, [null])
  t.equal(budget.used, 0)
  dispatcher.held[0]?.reply([frame()])
  t.equal(budget.used, 0)
})

t.test('a frame is let go of when it is dispatched', async (t) => {
  const { receive, slabs, dispatcher, settle } = open(new MemoryBudget(1_000_000), undefined, 400_000)
  receive(concat(prefixOf(300_000), new Uint8Array(300_000)))
  t.equal(slabs.freeSize, 512 * 1024)
  receive(concat(frame(9, 1), prefixOf(300_000), new Uint8Array(300_000)))
  t.equal(slabs.freeSize, 0, 'it waits for its predecessor')
  dispatcher.held[0]?.reply(null)
  await settle()
  dispatcher.held[1]?.reply(null)
  await settle()
  t.equal(dispatcher.held.length, 3)
  t.equal(slabs.freeSize, 512 * 1024)
})

t.test('a connection that is lost lets go of frames and answers, each once', async (t) => {
  const { connection, dispatcher, receive, slabs, settle } = open(new MemoryBudget(1_000_000), undefined, 400_000)
  const response = (): Uint8Array[] => [prefixOf(100_000), slabs.take(100_000)]
  const size = 128 * 1024
  receive(concat(frame(0, 1), frame(0, 2), frame(0, 3), frame(9, 4)))
  receive(concat(prefixOf(300_000), new Uint8Array(300_000), prefixOf(300_000), new Uint8Array(200_000)))
  dispatcher.held[1]?.reply(response())
  await settle()
  t.equal(slabs.freeSize, 0)
  connection.destroy()
  t.equal(slabs.freeSize, size + 2 * 512 * 1024, 'the answer that was not due, the waiting frame, the half frame')
  dispatcher.held[0]?.reply(response())
  t.equal(slabs.freeSize, size + 2 * 512 * 1024, 'what comes later is as free as it was')
  dispatcher.held[2]?.reply({ close: null })
  t.equal(connection.writes.length, 0)
})

t.test('answers behind one that closes the connection are let go of', async (t) => {
  const { dispatcher, receive, slabs, settle, closed } = open()
  receive(concat(frame(0, 1), frame(0, 2), frame(0, 3)))
  dispatcher.held[2]?.reply([slabs.take(100_000)])
  dispatcher.held[1]?.reply({ close: 'malformed' })
  dispatcher.held[0]?.reply([slabs.take(100_000)])
  await settle()
  t.same(closed, ['malformed'])
  t.equal(slabs.freeSize, 2 * 128 * 1024)
})

t.test('a half-received frame that we do not read on, for want of memory, is not held up by its peer', async (t) => {
  const budget = new MemoryBudget(1000)
  budget.charge(2000)
  // So many may go over the limit, to give back what they hold.
  for (let count = 0; count < 8; count++) {
    budget.wait({ isMidFrame: true, missingSize: 1, onRoom: () => {}, evict: () => {} })
  }
  const { connection, client, receive } = open(budget)
  receive(concat(prefixOf(90), new Uint8Array(50)))
  t.ok(connection.paused)
  t.equal(client.blockedSize, 0)
})

t.test('of parts of files what is in memory counts, and whoever takes as much is not slow', async (t) => {
  const { connection, dispatcher, client, receive, settle, responses, time } = open()
  connection.takes = false
  receive(frame(1))
  const length = 50 * MAX_PIECE_SIZE
  dispatcher.held[0]?.reply([{ length, byteLength: length, leftSize: length, take: () => null, drop() {} }])
  await settle()
  const charge = 2 * MAX_PIECE_SIZE
  t.equal(responses.used, charge)
  time.now = 10_000
  connection.takenSize = charge - 1
  client.checkProgress()
  t.equal(client.unsentAgeMs(time.now), 10_000)
  connection.takenSize = charge
  client.checkProgress()
  t.equal(client.unsentAgeMs(time.now), 0)
})

t.test('reading pauses while overlapping requests of too many bytes await their responses', async (t) => {
  const size = MAX_OVERLAP_SIZE / 8
  const { connection, dispatcher, receive, settle } = open(new MemoryBudget(2 ** 30), undefined, size)
  const request = concat(prefixOf(size), new Uint8Array(size))
  for (let count = 0; count < 7; count++) receive(request)
  t.notOk(connection.paused)
  receive(request)
  t.ok(connection.paused)
  t.equal(dispatcher.held.length, 8)
  dispatcher.held[0]!.reply(null)
  await settle()
  t.notOk(connection.paused)
})

t.test('a request learns when it has none ahead of it, and when its connection closes', async (t) => {
  const { connection, dispatcher, receive, settle } = open()
  receive(concat(frame(0), frame(0), frame(0), frame(0)))
  t.same(dispatcher.heads, [0])
  dispatcher.held[0]!.reply(null)
  await settle()
  t.same(dispatcher.heads, [0, 1])
  connection.destroy()
  t.same(dispatcher.heads, [0, 1, 2, 3])
})

/** A connection whose requests take a millisecond each. */
function openSlow(login = null) {
  const opened = open(new MemoryBudget(1e6), undefined, 1e5, login)
  opened.dispatcher.responsesAtOnce = 1
  opened.dispatcher.onDispatch = () => opened.loop.nowMs++
  return opened
}

t.test('pipelined requests are spread over turns, in order, also after their peer has closed', async (t) => {
  const { connection, dispatcher, receive, loop, closed, budget } = openSlow()
  const ids = [1, 2, 3, 4, 5, 6, 7, 8]
  receive(concat(...ids.map((id) => frame(0, id))))
  connection.end()
  t.equal(dispatcher.held.length, 3)
  t.same(closed, [])
  t.same(await loop.turns(4), [0, 3, 2, 0])
  t.same(
    dispatcher.held.map(({ frame }) => frame[1]),
    ids,
  )
  t.same([closed, budget.used], [[null], 0])
})

t.test('a peer that has half-closed gets the responses of requests that wait for their turn', async (t) => {
  const { connection, client, receive, loop, closed } = openSlow()
  receive(concat(...[1, 2, 3, 4, 5, 6, 7, 8].map((id) => frame(id))))
  client.onEnd()
  t.notOk(connection.ended)
  await loop.turns(4)
  t.same([concat(...connection.writes).length, closed], [8, [null]])
})

t.test('a request can pause the reading until its response, and those already read still start', async (t) => {
  const { connection, dispatcher, receive, settle } = open()
  dispatcher.pausesReading = true
  receive(concat(frame(0, 1), frame(0, 2)))
  t.same([dispatcher.held.length, connection.paused], [2, true])
  for (const { reply } of dispatcher.held) reply(null)
  await settle()
  t.notOk(connection.paused)
})

t.test('a producer that has half-closed keeps its requests for as long as they are delayed', async (t) => {
  const { client, dispatcher, receive, time, fireTimers } = open()
  dispatcher.pauseMs = () => 1000
  receive(concat(frame(0, 1), frame(0, 2)))
  client.onEnd()
  for (time.now = 5000; time.now <= 15_000; time.now += 5000) fireTimers()
  dispatcher.pauseMs = () => 0
  fireTimers()
  t.equal(dispatcher.held.length, 2)
})

t.test('requests that wait for their turn stop the reading, and are dropped if the broker closes', async (t) => {
  const { client, connection, dispatcher, receive, loop, closed, budget } = openSlow()
  for (let count = 0; count < 5; count++) receive(concat(prefixOf(40_000), new Uint8Array(40_000)))
  t.ok(connection.paused)
  client.destroy()
  await loop.turns(3)
  t.same([dispatcher.held.length, closed, budget.used], [3, [null], 0])
})

t.test('a heartbeat starts however long the turn is, unless it is pipelined or comes before the login', async (t) => {
  const login = { pending: new PendingLogins(() => 0), work: { priority: 'bulk', name: 'login' }, maxFrameSize: 100 }
  for (const isAuthenticated of [true, false]) {
    const { client, dispatcher, receive, loop } = openSlow(login)
    client.setAuthenticated(isAuthenticated)
    dispatcher.work = { priority: 'cluster', name: 'Heartbeat' }
    loop.scheduler.mayStart(dispatcher.work)
    loop.nowMs += 100
    receive(concat(frame(1), frame(2)))
    t.equal(dispatcher.held.length, isAuthenticated ? 1 : 0)
    await loop.turns(2)
    t.equal(dispatcher.held.length, 2)
  }
})
