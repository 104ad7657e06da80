import t from 'tap'
import { startBrokerProcess } from '../../host/real/broker-process.ts'

t.test('a process that the system refuses to create ends with the reason', async (t) => {
  // No system takes an argument of this length. Node throws that error, as it does for a lack of memory.
  const directory = 'x'.repeat(8 * 1024 * 1024)
  const events = { onLine() {}, onHeartbeat() {}, onReady() {} }
  const { ended } = startBrokerProcess({ directory, properties: {}, wrapper: [], heapSize: null, ...events })
  t.match(await ended, /^its process cannot be started: spawn E/)
})
