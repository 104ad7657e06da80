import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { ignoredListenerSettings } from '../../../broker/network/ignored-listeners.ts'
import { readListeners } from '../../../broker/network/listener-setup.ts'
import { ListenerError, parseListeners, planControllerOnly, planListeners } from '../../../broker/network/listeners.ts'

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

t.test('controller listeners are planned in the order of their names, each with its own protocol', async (t) => {
  const listeners = ['OUTSIDE://a:2', 'SECRET://a:3']
  const names = ['SECRET', 'OUTSIDE']
  const controllers = [
    { listen: { port: 3 }, protocol: 'SSL' },
    { listen: { port: 2 }, protocol: 'PLAINTEXT' },
  ]
  t.match(planListeners(['INSIDE://a:1', ...listeners], [], names, INSIDE), { clients: [{}], controllers })
  t.match(planControllerOnly(listeners, [], names, INSIDE, true), { clients: { length: 0 }, controllers })
  const beside = () => planListeners(['INSIDE://a:1', 'SECRET://a:3', 'OTHER://a:4'], [], ['SECRET', 'OTHER'], INSIDE)
  t.throws(beside, /map lacks OTHER/, 'one that the map omits is not opened as PLAINTEXT beside a secured one')
})

t.test('settings of listeners that have no effect are named', async (t) => {
  const voter = {
    'node.id': '1',
    'process.roles': 'broker,controller',
    listeners: 'PLAINTEXT://a:1,OLD://a:2,NEW://a:3',
    'controller.listener.names': 'OLD,NEW',
    'controller.quorum.voters': '1@a:2,2@b:2,3@c:2',
    'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,OLD:PLAINTEXT,NEW:SASL_SSL',
    'listener.name.new.plain.sasl.jaas.config': 'any',
  }
  const linesOf = (more) => {
    const config = new BrokerConfig({ ...voter, ...more })
    return [...ignoredListenerSettings(config, readListeners(config, false))]
  }
  t.same(linesOf({}), [])
  for (const [more, line] of [
    [{ 'controller.listener.names': 'NEW,OLD' }, /port for OLD, but nodes connect with NEW/],
    [
      { 'controller.quorum.voters': '', 'controller.quorum.bootstrap.servers': 'a:3,b:3' },
      /bootstrap.servers has this node's port for NEW, but nodes connect with OLD/,
    ],
    [{ 'controller.listener.names': 'OLD,NEW,THIRD' }, /entries of controller.listener.names: THIRD$/],
    [{ 'process.roles': 'controller' }, /opens no listener for clients: PLAINTEXT$/],
    [{ 'process.roles': 'controller', listeners: 'OLD://a:2,NEW://a:3', 'advertised.listeners': 'X://a:1' }, /: X$/],
    [{ 'listener.name.old.plain.sasl.jaas.config': 'any' }, /no SASL listener .*: listener.name.old.plain/],
    [{ 'sasl.mechanism.controller.protocol': 'PLAIN' }, /at OLD, which has no SASL/],
  ]) {
    t.match(linesOf(more), [line])
  }
})
