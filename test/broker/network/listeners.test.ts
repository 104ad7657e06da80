import t from 'tap'
import { ListenerError, parseListeners, planListeners } from '../../../broker/network/listeners.ts'

const INSIDE = new Map([
  ['INSIDE', 'PLAINTEXT'],
  ['OUTSIDE', 'PLAINTEXT'],
  ['SECRET', 'SSL'],
])

function plan(listeners: string, advertised: string | null = null) {
  return planListeners(listeners.split(','), advertised?.split(',') ?? [], ['CONTROLLER'], INSIDE)
}

t.test('listeners are read as Kafka reads them', async (t) => {
  t.same(parseListeners('listeners', ['plaintext://127.0.0.1:9092', 'CONTROLLER://[::1]:9093']), [
    { name: 'PLAINTEXT', host: '127.0.0.1', port: 9092 },
    { name: 'CONTROLLER', host: '::1', port: 9093 },
  ])
  t.match(parseListeners('listeners', ['PLAIN-9092://:9092']), [{ name: 'PLAIN-9092' }])
  t.match(plan('PLAINTEXT://:0,CONTROLLER://127.0.0.1:1'), {
    clients: [{ listen: { port: 0 }, advertise: { host: '' } }],
    controllers: [{ listen: { port: 1 }, advertise: { host: '127.0.0.1' } }],
  })
  t.match(plan('INSIDE://:9092,CONTROLLER://:9093,OUTSIDE://:9094', 'OUTSIDE://example.com:443,INSIDE://kafka:9092'), {
    clients: [
      { listen: { name: 'INSIDE' }, advertise: { host: 'kafka', port: 9092 } },
      { listen: { name: 'OUTSIDE' }, advertise: { host: 'example.com', port: 443 } },
    ],
    controllers: [{ advertise: { host: 'kafka', port: 9093 } }],
  })
  t.match(plan('INSIDE://:9092,OUTSIDE://:9094', 'OUTSIDE://example.com:9094').clients, [{ advertise: null }, {}])
})

t.test('a mistake in the listeners is one line that says what to do', async (t) => {
  for (const [listeners, advertised, message] of [
    ['127.0.0.1:9092', null, /NAME:\/\/HOST:PORT/],
    ['PLAINTEXT://127.0.0.1:99999', null, /NAME:\/\/HOST:PORT/],
    ['CONTROLLER://127.0.0.1:1', null, /no listener for clients/],
    ['SECRET://:1,CONTROLLER://:2', null, /listener.security.protocol.map lacks CONTROLLER/],
    ['HIDDEN://127.0.0.1:1', null, /listener.security.protocol.map lacks HIDDEN; add HIDDEN:PLAINTEXT/],
    ['INSIDE://:1,inside://:2', null, /INSIDE twice/],
    ['PLAINTEXT://0.0.0.0:9092', null, /set advertised.listeners=PLAINTEXT:\/\/HOST:9092/],
    ['INSIDE://:1', 'OUTSIDE://a:1', /names OUTSIDE, which listeners lacks; it has INSIDE/],
    ['INSIDE://:1', 'CONTROLLER://a:1', /no listener for clients; add INSIDE/],
  ] as const) {
    t.throws(() => plan(listeners, advertised), { constructor: ListenerError, message })
  }
})
