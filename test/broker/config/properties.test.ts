import t from 'tap'
import { brokerConfigs, shippedProperties } from '../../../broker/config/broker-configs.ts'
import { nearestName } from '../../../broker/config/nearest-name.ts'
import { checkProperties } from '../../../broker/config/properties.ts'

t.test('a misspelt key is an error with the nearest name, one without effect a warning', (t) => {
  t.same(checkProperties({ 'log.retention.ms': '5', 'node.id': '2' }), { errors: [], warnings: [] })
  t.same(checkProperties({ 'log.rol1.ms': '5' }).errors, [
    'Unknown configuration log.rol1.ms: did you mean log.roll.ms?',
  ])
  t.same(checkProperties({ 'num.partitions': 'many' }).errors, [
    'Invalid value many for configuration num.partitions: Not a number of type INT',
  ])
  t.same(checkProperties({ 'num.io.threads': '16', 'listener.name.x.num.network.threads': '2' }).warnings, [
    'Not supported yet, without effect: num.io.threads, listener.name.x.num.network.threads',
  ])
  t.same(checkProperties({ 'com.example.plugin.setting': '1' }).warnings, [
    'Unknown configuration com.example.plugin.setting is ignored',
  ])
  t.match(checkProperties({ 'authorizer.class.name': 'x.Authorizer' }).errors[0], /the only authorizer is/)
  t.strictSame(checkProperties({ 'authorizer.class.name': ' ' }), { errors: [], warnings: [] })
  t.equal(checkProperties({ 'milena.nothing.of.the.kind': '1' }).errors.length, 1)
  t.same(checkProperties({ 'log.dirs': '/a,/b', 'cordoned.log.dirs': '/b' }).errors, [])
  t.same(checkProperties({ 'log.dirs': '/a,/b', 'cordoned.log.dirs': '/b,/c' }).errors, [
    'All entries in cordoned.log.dirs must be present in log.dirs',
  ])
  t.equal(checkProperties({ 'max.connections.per.ip': '0' }).errors.length, 1, 'nobody could connect')
  const overrides = { 'max.connections.per.ip.overrides': 'localhost:9' }
  t.same(checkProperties({ 'max.connections.per.ip': '0', ...overrides }).errors, [])
  t.equal(checkProperties(shippedProperties as Record<string, string>).errors.length, 0)
  t.equal(nearestName('adn', ['and', 'or', 'android']), 'and')
  t.end()
})

t.test('a near miss is a warning only beside the key that it resembles', async (t) => {
  const counts = (properties: Record<string, string>) => {
    const { errors, warnings } = checkProperties(properties)
    return [errors.length, warnings.length]
  }
  t.strictSame(counts({ 'logs.dir': 'a' }), [1, 0])
  t.strictSame(counts({ 'logs.dir': 'a', 'log.dir': 'b' }), [0, 1])
  t.strictSame(counts({ 'logs.dir': 'a', 'log.dirs': 'b' }), [0, 1])
  t.strictSame(counts({ 'log.retension.ms': '1', 'log.retention.hours': '1' }), [1, 0])
  t.strictSame(counts({ NUM_PARTITIONS: '3', 'num.partitions': '3' }), [0, 1])
  t.strictSame(counts({ NUM_PARTITIONS: '3', 'num.partitions': '1' }), [1, 0], 'the same key with two values')
})

t.test('the properties of older Kafkas are ignored, unless the address or the id would change', async (t) => {
  const older = [
    ...['zookeeper.connect', 'zookeeper.connection.timeout.ms', 'inter.broker.protocol.version', 'port', 'host.name'],
    ...['log.message.format.version', 'broker.id.generation.enable', 'reserved.broker.max.id', 'advertised.port'],
    ...['offsets.commit.required.acks', 'control.plane.listener.name'],
  ]
  const properties = Object.fromEntries(older.map((name) => [name, '1']))
  const { errors, warnings } = checkProperties({ ...properties, listeners: 'PLAINTEXT://:9093' })
  t.strictSame([errors, warnings.length], [[], older.length])
  t.match(checkProperties({ port: '9093' }).errors[0], /replaced it with listeners=/)
  t.match(checkProperties({ 'broker.id': '-1' }).errors[0], /broker\.id: ids are not generated/)
  t.strictSame(checkProperties({ 'broker.id': '-1', 'node.id': '0' }), { errors: [], warnings: [] })
})

t.test('a directory with an odd name is served only if it exists', async (t) => {
  t.match(checkProperties({ 'log.dirs': '~/kafka' }).errors[0], /~ is not expanded/)
  const { errors, warnings } = checkProperties({ 'log.dirs': '~/kafka' }, (path) => path.endsWith('/~/kafka'))
  t.strictSame([errors, warnings.length], [[], 1])
  const plain = '/mnt/My Data/kafka,../a~b,/tmp/run-2024-01-01T10:00:00,/srv/données,/srv/node.id=1'
  t.strictSame(checkProperties({ 'log.dirs': plain }), { errors: [], warnings: [] })
  t.strictSame(checkProperties({ 'log.dirs': '/a,/a/' }).errors, ['log.dirs names the directory /a twice'])
})

t.test('every default passes the checks', async (t) => {
  const defaults = Object.entries(brokerConfigs).flatMap(([name, row]) => (row.default ? [[name, row.default]] : []))
  t.strictSame(checkProperties({ ...Object.fromEntries(defaults), 'node.id': '1' }).errors, [])
})

t.test('the former name of the limit on responses stops the start, and names its successor', async (t) => {
  const { errors } = checkProperties({ 'milena.queued.max.answer.bytes': '2000000' })
  t.match(errors, [/rename it to milena\.queued\.max\.response\.bytes/])
})

t.test('what names other nodes keeps the broker from starting: alone it would fork their cluster', async (t) => {
  const errors = (properties: Record<string, string>) => checkProperties(properties).errors
  t.match(errors({ 'process.roles': 'broker' }), [/process\.roles=broker needs the address of a controller/])
  t.match(errors({ 'node.id': '2', 'controller.quorum.voters': '1@a:9093' }), [/names 1@a:9093, but not node 2/])
  t.match(errors({ 'controller.quorum.bootstrap.servers': 'a:9093,b:9093' }), [/names 2 controllers/])
  const alone = { 'process.roles': 'controller, broker', 'controller.quorum.bootstrap.servers': 'localhost:9093' }
  t.strictSame(errors({ ...alone, 'controller.quorum.voters': '1@localhost:9093' }), [])
  t.strictSame(errors({ 'node.id': '1 ', 'controller.quorum.voters': '1@localhost:9093' }), [], 'blanks are trimmed')
})

t.test('several voters need not include this node, but name each node once', async (t) => {
  const errors = (voters: string, more = {}) => checkProperties({ 'controller.quorum.voters': voters, ...more }).errors
  t.strictSame(errors('1@a:9093, 2@CONTROLLER://b:9093,3@[::1]:9093'), [])
  t.strictSame(errors('1@a:9093,2@b:9093', { 'process.roles': 'controller' }), [])
  t.strictSame(errors('1@a:9093,2@b:9093', { 'controller.quorum.bootstrap.servers': 'a:9093,b:9093' }), [])
  t.strictSame(errors('2@a:9093,3@b:9093'), [])
  t.match(errors('1@a:9093,2@b:9093,2@c:9093'), [/names node 2 twice/])
  t.match(errors('1@a:9093,2@b'), [/'2@b' is not ID@HOST:PORT/])
  t.match(errors(Array.from({ length: 16 }, (_, id) => `${id}@a:${9000 + id}`).join()), [/the limit is 15/])
})
