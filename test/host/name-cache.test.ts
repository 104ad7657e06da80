import dns from 'node:dns'
import { createServer } from 'node:http'
import t from 'tap'
import { NetworkError } from '../../host/network.ts'
import { realHost } from '../../host/real/host.ts'
import { sendHttp } from '../../host/real/http-client.ts'
import { MAX_NAMES, NameCache } from '../../host/real/name-cache.ts'
import { sleep } from '../../host/scheduling/sleep.ts'
import { simulate } from '../../host/simulated/simulation.ts'
import { seed } from './implementations.ts'

const [OLD, NEW] = ['127.0.0.1', '127.0.0.2']
const LOOKUP_MS = 5000

/** A cache that has resolved `peer` to OLD. Its lookups then yield `reply`, which is an address or an error code. */
async function cacheWith(reply: string, delayMs = LOOKUP_MS) {
  const simulation = simulate(seed)
  const { host } = simulation.node('a')
  const server = { reply: OLD, delayMs: 0, inFlight: 0 }
  const cache = new NameCache(host, async () => {
    server.inFlight++
    await sleep(host.timers, server.delayMs)
    server.inFlight--
    if (server.reply.startsWith('E')) throw new NetworkError(server.reply, 'the lookup failed')
    return [{ address: server.reply, family: 4 }]
  })
  const wait = (ms: number) => simulation.complete(sleep(host.timers, ms))
  const opened = []
  const connect = (oldAddress = 'accepts') => {
    const connecting = cache.connect('peer', async (lookup) => {
      const address = await new Promise((resolve) => lookup('peer', {}, (_error, found) => resolve(found)))
      if (address === OLD && oldAddress === 'refuses') throw new NetworkError('ECONNREFUSED', 'refused')
      if (address === OLD && oldAddress === 'is late') await sleep(host.timers, 2 * LOOKUP_MS)
      const connection = { remote: { host: address }, isOpen: true, reset: () => (connection.isOpen = false) }
      opened.push(connection)
      return connection
    })
    return simulation.complete(connecting.then(({ remote }) => remote.host).catch(({ code }) => code))
  }
  const stillOpen = () => opened.filter(({ isOpen }) => isOpen).map(({ remote }) => remote.host)
  const addressOf = async (name: string) => (await simulation.complete(cache.addressesOf(name)))[0].address
  await addressOf('peer')
  return { server: Object.assign(server, { reply, delayMs }), wait, connect, stillOpen, addressOf }
}

t.test('a prompt lookup decides, whatever the name had before', async (t) => {
  for (const reply of [NEW, 'ENOTFOUND']) t.equal(await (await cacheWith(reply, 10)).connect(), reply)
})

t.test('connections share a slow lookup and do not wait for it, however old the last address is', async (t) => {
  const { server, wait, connect } = await cacheWith(OLD)
  await wait(500_000)
  t.strictSame([await connect(), await connect(), await connect(), server.inFlight], [OLD, OLD, OLD, 1])
})

for (const [reply, oldAddress, outcome, open, next] of [
  [OLD, 'accepts', OLD, [OLD], OLD],
  [OLD, 'refuses', 'ECONNREFUSED', [], OLD],
  [OLD, 'is late', OLD, [OLD], OLD],
  [NEW, 'accepts', OLD, [], NEW],
  [NEW, 'refuses', NEW, [NEW], NEW],
  [NEW, 'is late', NEW, [NEW], NEW],
  ['EAI_AGAIN', 'accepts', OLD, [OLD], OLD],
  ['EAI_AGAIN', 'refuses', 'EAI_AGAIN', [], OLD],
  ['EAI_AGAIN', 'is late', OLD, [OLD], OLD],
  ['ENOTFOUND', 'accepts', OLD, [], 'ENOTFOUND'],
  ['ENOTFOUND', 'refuses', 'ENOTFOUND', [], 'ENOTFOUND'],
  ['ENOTFOUND', 'is late', 'ENOTFOUND', [], 'ENOTFOUND'],
]) {
  t.test(`if a slow lookup yields ${reply} and the last address ${oldAddress}, the result is ${outcome}`, async (t) => {
    const { wait, connect, stillOpen } = await cacheWith(reply)
    t.equal(await connect(oldAddress), outcome)
    await wait(3 * LOOKUP_MS)
    t.strictSame(stillOpen(), open)
    t.equal(await connect(), next)
  })
}

t.test('an address that cannot be checked later is used only while it is recent', async (t) => {
  t.equal(await (await cacheWith(NEW)).addressOf('peer'), OLD)
  const { wait, addressOf } = await cacheWith(NEW)
  await wait(121_000)
  t.equal(await addressOf('peer'), NEW)
})

t.test('the oldest name is forgotten at the limit', async (t) => {
  const { server, connect, addressOf } = await cacheWith(NEW, 0)
  for (let index = 0; index < MAX_NAMES; index++) await addressOf(`other-${index}`)
  server.delayMs = LOOKUP_MS
  t.equal(await connect(), NEW)
})

t.test('real connections and HTTP requests reach a known name whose lookup hangs', async (t) => {
  const server = createServer((_request, response) => response.end())
  await new Promise((resolve) => server.listen(0, OLD, resolve))
  t.teardown(() => server.close().closeAllConnections())
  const address = { host: 'localhost', port: server.address().port }
  const { network } = realHost()
  ;(await network.connect(address)).destroy()

  const hung = Promise.withResolvers()
  t.teardown(() => hung.resolve([{ address: OLD, family: 4 }]))
  const lookups = t.capture(dns.promises, 'lookup', () => hung.promise)
  const uncachedLookups = t.capture(dns, 'lookup', dns.lookup)
  ;(await network.connect(address)).destroy()
  const url = `http://localhost:${address.port}/`
  t.equal((await sendHttp({ url, method: 'GET', headers: {}, timeoutMs: 60_000, maxSize: 100 })).status, 200)
  t.strictSame([lookups().length, uncachedLookups().length], [1, 0])
})
