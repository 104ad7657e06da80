// `milena configs --bootstrap-controller` changes a broker that is stopped.

import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { Broker } from '../../broker/index.ts'
import { freePorts } from '../clients/brokers.ts'
import { MilenaProcess } from '../harness/milena-process.ts'

async function milena(line: string) {
  const child = new MilenaProcess(line.split(' '))
  return { code: await child.exited(), output: child.output }
}

t.test('a stopped broker comes back with what was set and unset at the controller', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'milena-configs-'))
  t.teardown(() => rmSync(directory, { recursive: true, force: true }))
  const controller = `127.0.0.1:${(await freePorts(1))[0]}`
  const common = { 'controller.listener.names': 'CONTROLLER', 'controller.quorum.bootstrap.servers': controller }
  const listeners = `PLAINTEXT://127.0.0.1:0,CONTROLLER://${controller}`
  await using first = await Broker.start({ properties: { ...common, listeners, 'log.dirs': `${directory}/1` } })
  const properties = { ...common, 'process.roles': 'broker', 'node.id': 2, 'log.dirs': `${directory}/2` }
  const second = await Broker.start({ properties })
  t.match(await milena(`configs set --broker 2 max.connections=500 -b ${first.bootstrap}`), { code: 0 })
  await second.stop()

  const change = (words: string) => milena(`configs ${words} --bootstrap-controller ${controller}`)
  t.match(await change('unset --broker 2 max.connections'), { code: 0, output: /Changed broker 2/ })
  t.match(await change('set --broker 2 message.max.bytes=2000'), { code: 0 })
  t.match(await change('set --broker 2 message.max.bytes=3000 --dry-run'), { code: 0, output: /nothing was changed/ })
  t.match(await change('set --broker 2 message.max.bytes=many'), { code: 1, output: /Invalid value many/ })
  t.match(await change('set --topic orders retention.ms=1'), { code: 2, output: /needs --broker/ })
  await using restarted = await Broker.start({ properties })
  const { output } = await milena(`configs describe --broker 2 --changed -b ${restarted.bootstrap}`)
  t.match(output, /^message\.max\.bytes +2000 /m)
  t.notMatch(output, /^max\.connections /m)
})

t.test("the controller is contacted with the current profile's TLS", async (t) => {
  const TLS_HANDSHAKE = 22
  const directory = mkdtempSync(join(tmpdir(), 'milena-profile-'))
  t.teardown(() => rmSync(directory, { recursive: true }))
  const env = { MILENA_PROFILES_FILE: join(directory, 'profiles.json') }
  const profiles = { prod: { bootstrap: '127.0.0.1:1', tls: 'true' } }
  writeFileSync(env.MILENA_PROFILES_FILE, JSON.stringify({ current: 'prod', profiles }), { mode: 0o600 })
  await using server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')
  const line = `configs set --broker 2 max.connections=5 --bootstrap-controller 127.0.0.1:${server.address().port}`
  const child = new MilenaProcess(line.split(' '), { env })
  const [socket] = await once(server, 'connection')
  const [bytes] = await once(socket, 'data')
  await child.stop('SIGKILL')
  socket.destroy()
  t.equal(bytes[0], TLS_HANDSHAKE)
})
