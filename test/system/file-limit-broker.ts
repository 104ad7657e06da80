// A child process of file-limit.slow.ts: a broker on the directory in its argument. It prints its ports.

import { Broker } from '../../broker/assembly/broker.ts'

const broker = await Broker.start({
  properties: {
    'log.dirs': process.argv[2],
    'milena.http.listeners': 'http://127.0.0.1:0',
    'milena.service.listeners': 'http://127.0.0.1:0',
    'milena.service.password.cost': '4',
  },
})
const ports = {
  kafka: Number(broker.bootstrap.split(':').at(-1)),
  http: broker.httpListeners[0]!.port,
  rest: broker.serviceUrls[0],
}
process.stdout.write(`${JSON.stringify(ports)}\n`)
// The broker must not outlive a test process that is killed.
process.stdin.on('end', () => process.exit(1)).resume()
