// Who changes V8's flags.

import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import v8 from 'node:v8'
import t from 'tap'
import { realHost } from '../../host/real/host.ts'
import { BrokerProcess } from '../clients/broker-process.ts'
import { milenaCommand } from '../clients/built.ts'
import { sleep } from '../clients/harness.ts'
import { until } from '../harness/until.ts'

/** From this many connections on, the command stops the growth of the young generation. */
const MANY_CONNECTIONS = 1000

for (const [version, isChanged] of [
  [process.versions.v8, true],
  ['99.1.0', false],
] as const) {
  t.test(`milena serve ${isChanged ? 'sets flags' : 'sets no flag'} on V8 ${version}`, async (t) => {
    const preload = `import v8 from 'node:v8'
      import { syncBuiltinESMExports } from 'node:module'
      Object.defineProperty(process.versions, 'v8', { value: '${version}' })
      const set = v8.setFlagsFromString
      v8.setFlagsFromString = (flag) => (console.log('sets', flag), set(flag))
      syncBuiltinESMExports()`
    const command = [`--import=data:text/javascript,${encodeURIComponent(preload)}`]
    command.push(...milenaCommand(join(import.meta.dirname, '../..')))
    const directory = mkdtempSync(join(tmpdir(), 'milena-flags-'))
    t.teardown(() => rmSync(directory, { recursive: true, force: true }))
    const broker = new BrokerProcess(directory, ['milena.journal.size=0'], { command })
    await broker.start()
    // Some flags are set a second after the start.
    if (!isChanged) await sleep(1500)
    await broker.kill('SIGTERM')
    t.equal(/^sets --/m.test(broker.output), isChanged)
  })
}

t.test('the host of an embedded broker sets no flag, and can still collect garbage', async (t) => {
  const calls = t.capture(v8, 'setFlagsFromString')
  syncBuiltinESMExports()
  const { network, heap } = realHost()
  const accepted: { destroy(): void }[] = []
  const listener = await network.listen({ host: '127.0.0.1', port: 0 }, (connection) => accepted.push(connection))
  const sockets = Array.from({ length: MANY_CONNECTIONS }, () => connect(listener.address))
  t.teardown(async () => {
    for (const end of [...sockets, ...accepted]) end.destroy()
    await listener.close()
  })
  await Promise.all(sockets.map((socket) => once(socket, 'connect')))
  await until('all are accepted', () => accepted.length === MANY_CONNECTIONS)
  const garbage = new WeakRef({})
  await sleep(0)
  heap!.collect()
  t.equal(garbage.deref(), undefined)
  t.strictSame(calls.args(), [])
})
