// The command line, and the signals.

import { EventEmitter } from 'node:events'
import t from 'tap'
import { parseArguments } from '../../cli/arguments.ts'
import { onStopSignals } from '../../cli/signals.ts'

const serve = (...words: string[]) => parseArguments(['serve', ...words])

t.test('serve takes options and properties in any order', async (t) => {
  t.same(serve(), { name: 'serve', configFile: null, properties: {}, outdated: [] })
  t.same(serve('num.partitions=3', '--listen', 'localhost:0', '--data=/d', 'a=b=c', '--config', 'x.properties'), {
    name: 'serve',
    configFile: 'x.properties',
    properties: { 'num.partitions': '3', a: 'b=c', 'log.dirs': '/d', listeners: 'PLAINTEXT://localhost:0' },
    outdated: ['advertised.listeners', 'metadata.log.dir'],
  })
})

t.test('the words of kafka-server-start are understood: a file, and --override', async (t) => {
  const command = { name: 'serve', configFile: 'x.properties', properties: { a: '1', b: '2' }, outdated: [] }
  t.same(serve('x.properties', '--override', 'a=1', '--override', 'b=2'), command)
  t.throws(() => serve('x.properties', '--config', 'y.properties'), { message: /name one/ })
})

t.test('an address is a host and a port, or a port', async (t) => {
  const listeners = (value: string) => serve('--listen', value)
  for (const [value, url] of [
    ['9094', 'PLAINTEXT://127.0.0.1:9094'],
    [':9094', 'PLAINTEXT://127.0.0.1:9094'],
    ['[::1]:0', 'PLAINTEXT://[::1]:0'],
    ['0.0.0.0:9092', 'PLAINTEXT://0.0.0.0:9092'],
  ]) {
    t.match(listeners(value!), { properties: { listeners: url } })
  }
  for (const value of ['nine', 'a:b', 'host:99999', '::1:9092', 'host:']) {
    t.throws(() => listeners(value), { name: 'UsageError' }, value)
  }
})

t.test('--service takes an address or a URL', async (t) => {
  for (const [value, url] of [
    ['9292', 'http://127.0.0.1:9292'],
    ['https://[::1]:0', 'https://[::1]:0'],
  ]) {
    t.match(serve('--service', value!), { properties: { 'milena.service.listeners': url } })
  }
  t.throws(() => serve('--service', 'ftp://x:1'), { name: 'UsageError' })
})

t.test('help and version', async (t) => {
  t.same(parseArguments([]), { name: 'help' })
  t.same(parseArguments(['--help']), { name: 'help' })
  t.same(parseArguments(['help']), { name: 'help' })
  t.same(parseArguments(['serve', '-h']), { name: 'help' })
  t.same(parseArguments(['--version']), { name: 'version' })
})

t.test('mistakes are one line that says what to do', async (t) => {
  for (const words of [
    ['sreve'],
    ['serve', '--lisen', 'x'],
    ['serve', '--override', 'x'],
    ['serve', '=x'],
    ['serve', '--data'],
  ]) {
    t.throws(() => parseArguments(words), { name: 'UsageError' })
    t.throws(() => parseArguments(words), { message: /^[^\n]+(milena --help|write key=value)[^\n]*$/ })
  }
})

t.test('the first signal stops, its echo is not heard, a later one quits', async (t) => {
  const source = new EventEmitter()
  const heard: unknown[] = []
  let nowMs = 1000
  onStopSignals(
    source,
    () => nowMs,
    () => heard.push('stop'),
    (exitCode) => heard.push(exitCode),
  )
  source.emit('SIGINT')
  nowMs += 100
  source.emit('SIGINT')
  t.same(heard, ['stop'])
  nowMs += 1000
  source.emit('SIGTERM')
  source.emit('SIGHUP')
  source.emit('SIGBREAK')
  t.same(heard, ['stop', 143, 129, 149])
})

t.test('cluster takes its own options, and those of serve for every node', async (t) => {
  t.strictSame(parseArguments(['cluster', '--nodes', '5', '--data', 'd', '--listen', '9000', 'a=1', 'x.properties']), {
    name: 'cluster',
    directory: 'd',
    nodeCount: 5,
    metadata: null,
    serve: serve('--listen', '9000', 'a=1', 'x.properties'),
  })
  for (const [words, message] of [
    [['cluster', '--nodes', '0'], /from 1 to 32/],
    [['cluster', '--nodes', '1e1'], /from 1 to 32/],
    [['cluster', '--metadata', 'zookeeper'], /voters or controller/],
    [['cluster', '--metadata', 'etcd'], /voters or controller/],
    [['cluster', '3'], /unknown command 'cluster 3'/],
    [['serve', '--nodes', '3'], /belongs to milena cluster/],
  ] as const) {
    t.throws(() => parseArguments(words), { name: 'UsageError', message })
  }
})
