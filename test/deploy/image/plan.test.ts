// What the image makes of a container's variables, mounts and memory limit. The container is a temporary directory.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are Kafka's placeholders

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import t from 'tap'
import { brokerConfigs } from '../../../broker/config/broker-configs.ts'
import { parseArguments } from '../../../cli/arguments.ts'
import { loadConfiguration } from '../../../cli/configuration.ts'
import { ContainerFiles } from '../../../deploy/image/container-files.ts'
import { planStart } from '../../../deploy/image/plan.ts'

const directory = mkdtempSync(join(tmpdir(), 'milena-image-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

const MIB = 1024 * 1024
const UNNAMED = `/var/lib/docker/volumes/${'5a'.repeat(32)}/_data /var/lib/milena rw - ext4`
const volume = (path) => `/var/lib/docker/volumes/data/_data ${path} rw shared:1 - ext4`
const refusal = (message: RegExp) => ({ name: 'UsageError', message })

/** Also checks the result as `milena serve` does, and returns the properties that the broker would get. */
function start(
  environment = {},
  { files = {}, mounts = [volume('/var/lib/milena')], words = [], Files = ContainerFiles } = {},
) {
  const root = mkdtempSync(join(directory, 'root-'))
  const mountInfo = ['/ / ro - overlay', ...mounts].map((mount) => `2 1 8:1 ${mount} /dev/sda rw\n`).join('')
  for (const [path, text] of Object.entries({ '/proc/self/mountinfo': mountInfo, ...files })) {
    mkdirSync(dirname(root + path), { recursive: true })
    writeFileSync(root + path, text)
  }
  const { settings, nodeOptions } = planStart(words, environment, new Files(root))
  const command = parseArguments([
    'serve',
    ...Object.entries(settings.added).map((one) => one.join('=')),
    ...settings.words,
  ])
  const passed = Object.entries(environment).filter(([name]) => !settings.hiddenVariables.includes(name))
  const { properties, warnings } = loadConfiguration(command, Object.fromEntries(passed))
  const own = settings.messages.filter(({ level }) => level === 'warn').map(({ message }) => message)
  return { properties, nodeOptions, warnings: [...own, ...warnings] }
}

t.test('without settings the broker and the console can be published, and the metrics cannot', async (t) => {
  t.strictSame(start(), {
    properties: {
      listeners: 'PLAINTEXT://:9092,DOCKER://:19092',
      'advertised.listeners': 'PLAINTEXT://localhost:9092,DOCKER://:19092',
      'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,DOCKER:PLAINTEXT',
      'log.dirs': '/var/lib/milena/data',
      'milena.http.listeners': 'http://127.0.0.1:9644',
      'milena.http.listeners.optional': 'true',
      'milena.service.listeners': 'http://:9292',
      'milena.service.listeners.optional': 'true',
      'milena.registry.listeners': 'http://:8081',
      'milena.registry.listeners.optional': 'true',
      'group.initial.rebalance.delay.ms': '0',
    },
    nodeOptions: [],
    warnings: [],
  })
  t.equal(planStart(['--help'], {}), null)
})

t.test('listeners follow the image that the variables were written for', async (t) => {
  const zooKeeper = { KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181' }
  const cases = [
    [{ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://127.0.0.1:29092' }, 'PLAINTEXT://:9092'],
    [{ KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:29092', ...zooKeeper }, 'PLAINTEXT://:29092'],
    [{ KAFKA_CFG_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:29092', ...zooKeeper }, 'PLAINTEXT://:9092'],
    [{ KAFKA_ADVERTISED_LISTENERS: 'A://kafka:1, B://[::1]:2' }, 'A://:1,B://:2'],
    [{ KAFKA_LISTENERS: 'PLAINTEXT://:7' }, 'PLAINTEXT://:7'],
    [{ ALLOW_PLAINTEXT_LISTENER: 'yes' }, 'PLAINTEXT://:9092'],
  ]
  for (const [environment, listeners] of cases) {
    const { properties } = start(environment)
    t.equal(properties.listeners, listeners)
    t.notMatch(properties['advertised.listeners'] ?? '', /localhost/)
  }
  t.match(start({}, { words: ['--listen', 'kafka:1'] }).properties, { 'advertised.listeners': 'PLAINTEXT://kafka:1' })
})

t.test('the console and the registry are no wider and no more open than the Kafka listeners', async (t) => {
  const urlsOf = (environment, words = []) => {
    const { properties } = start(environment, { words })
    return [properties['milena.service.listeners'], properties['milena.registry.listeners']]
  }
  const at = (host) => [`http://${host}:9292`, `http://${host}:8081`]
  const map = { KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'PLAINTEXT:PLAINTEXT,B:PLAINTEXT,CONTROLLER:PLAINTEXT' }
  for (const [KAFKA_LISTENERS, host] of [
    ['PLAINTEXT://127.0.0.1:9092', '127.0.0.1'],
    ['PLAINTEXT://[::1]:9092', '[::1]'],
    ['PLAINTEXT://localhost:9092,CONTROLLER://:9093', 'localhost'],
    ['PLAINTEXT://localhost:9092, B://kafka:19092', 'kafka'],
    ['PLAINTEXT://10.0.0.7:9092,B://0.0.0.0:19092', ''],
    ['PLAINTEXT://kafka:9092,B://[::]:19092', ''],
  ]) {
    t.strictSame(urlsOf({ ...map, KAFKA_LISTENERS }), at(host), KAFKA_LISTENERS)
  }
  t.strictSame(urlsOf({}, ['--listen', '127.0.0.1:9092']), at('127.0.0.1'))
  for (const secured of [
    { KAFKA_LISTENERS: 'SASL_PLAINTEXT://:9092' },
    { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://kafka:9092,SSL://kafka:9094' },
    { KAFKA_AUTHORIZER_CLASS_NAME: 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' },
    { KAFKA_MAX_CONNECTIONS_PER_IP: '0', KAFKA_MAX_CONNECTIONS_PER_IP_OVERRIDES: '10.0.0.7:100' },
  ]) {
    t.strictSame(urlsOf(secured), [undefined, undefined], JSON.stringify(secured))
  }
})

t.test('security settings that Kafka does not know either are warnings, and no others are', async (t) => {
  for (const name of ['SSL_ENABLED_MECHANISMS', 'CFG_CLIENT_SASL_MECHANISMS', 'SASL_OAUTHBEARER_EXPECTED_SCOPE']) {
    t.match(start({ [`KAFKA_${name}`]: 'PLAIN' }).warnings, [new RegExp(`^KAFKA_${name} has no effect, as with Kafka`)])
  }
  t.doesNotThrow(() => start({ KAFKA_SUPER_USERS: 'User:a,User:b' }))
  t.throws(() => start({ KAFKA_SASL_OAUTHBEARER_EXPECTED_ROLE: 'a' }), refusal(/would have no effect/))
})

t.test('a check of the settings gets the same translation as a start', async (t) => {
  const { settings } = planStart(['--check'], { KAFKA_SSL_KEYSTORE_FILENAME: 'a.jks' }, new ContainerFiles(directory))
  t.match(settings.added['ssl.keystore.location'], /\/etc\/kafka\/secrets\/a\.jks$/)
})

t.test("Redpanda's command, and Strimzi's provider of secrets, are refused with what to do instead", async (t) => {
  for (const words of [['redpanda', 'start', '--kafka-addr', 'internal://0.0.0.0:9092'], ['redpanda start']]) {
    t.throws(() => start({}, { words }), refusal(/Redpanda's command.*KAFKA_CONTROLLER_QUORUM_VOTERS/))
  }
  t.match(start({}, { mounts: [volume('/var/lib/redpanda/data')] }).warnings[0], /now a cluster of its own/)
  const strimzi = {
    KAFKA_CONFIG_PROVIDERS: 'secrets',
    KAFKA_CONFIG_PROVIDERS_SECRETS_CLASS: 'io.strimzi.kafka.KubernetesSecretConfigProvider',
    KAFKA_BROKER_RACK: '${secrets:kafka/site:rack}',
  }
  t.throws(() => start(strimzi), refusal(/cannot run io\.strimzi\.kafka\.KubernetesSecretConfigProvider\. Mount/))
})

t.test('a broker that is secured, has a file or joins a controller gets no console unasked', async (t) => {
  const secured = { KAFKA_LISTENERS: 'A://:1,B://:2', KAFKA_LISTENER_SECURITY_PROTOCOL_MAP: 'A:PLAINTEXT,B:SSL' }
  const service = (...given) => start(...given).properties['milena.service.listeners']
  t.equal(service(secured), undefined)
  t.equal(
    service({ KAFKA_AUTHORIZER_CLASS_NAME: 'org.apache.kafka.metadata.authorizer.StandardAuthorizer' }),
    undefined,
  )
  t.equal(service({ KAFKA_PROCESS_ROLES: 'broker', KAFKA_CONTROLLER_QUORUM_VOTERS: '7@a:1,8@b:1' }), undefined)
  t.equal(service({}, { files: { '/mnt/shared/config/server.properties': 'num.partitions=2' } }), undefined)
  t.equal(service({ ...secured, KAFKA_MILENA_SERVICE_LISTENERS: 'https://:9292' }), 'https://:9292')
  t.equal(service({ KAFKA_MILENA_SERVICE_LISTENERS: '' }), '')
})

t.test("variables override a file in Apache's place, and yield to one in Bitnami's", async (t) => {
  const partitions = (path) =>
    start({ KAFKA_NUM_PARTITIONS: '5' }, { files: { [path]: 'num.partitions=2' } }).properties['num.partitions']
  t.equal(partitions('/mnt/shared/config/server.properties'), '5')
  t.equal(partitions('/bitnami/kafka/config/server.properties'), '2')
})

t.test("the data goes to the user's volume, wherever it is mounted", async (t) => {
  const cases = {
    '/var/lib/milena/data': '/var/lib/milena/data',
    '/var/lib/kafka': '/var/lib/kafka/data',
    '/var/lib/kafka/data': '/var/lib/kafka/data',
    '/bitnami': '/bitnami/kafka/data',
    '/bitnami/kafka': '/bitnami/kafka/data',
    '/tmp/kraft-combined-logs': '/tmp/kraft-combined-logs',
    '/tmp/kafka-logs': '/tmp/kafka-logs',
  }
  const others = [UNNAMED, '/ /tmp rw - tmpfs', volume('/bitnami/kafka/config')]
  for (const [path, data] of Object.entries(cases)) {
    t.equal(start({}, { mounts: [...others, volume(path)] }).properties['log.dirs'], data)
  }
  const own = start({ KAFKA_LOG_DIRS: '/my disk/data' }, { mounts: [UNNAMED, volume('/my\\040disk')] })
  t.strictSame(own.warnings, [])
})

t.test('data that would miss a volume stops the start, and data without any volume is warned of', async (t) => {
  const mounts = [UNNAMED, volume('/var/lib/kafka/data')]
  const missed = refusal(/^\/tmp\/logs is on no volume.*set log\.dirs \(KAFKA_LOG_DIRS\) to \/var\/lib\/kafka\/data/)
  t.throws(() => start({ KAFKA_LOG_DIRS: '/tmp/logs' }, { mounts }), missed)
  t.throws(() => start({ KAFKA_LOG_DIR: '/tmp/logs' }, { mounts: [...mounts, '/ /tmp rw - tmpfs'] }), missed)
  t.throws(() => start({ KAFKA_METADATA_LOG_DIR: '/tmp/logs' }, { mounts }), missed)
  t.strictSame(start({}, { mounts: [UNNAMED, volume('/data')] }).warnings, [
    'the data in /var/lib/milena/data is lost with this container; to keep it, mount a volume at /var/lib/milena',
  ])
})

t.test('of two volumes the one with data is used, and otherwise the user must choose', async (t) => {
  const mounts = [volume('/var/lib/milena'), volume('/bitnami')]
  t.throws(() => start({}, { mounts }), refusal(/are on volumes; choose one/))
  const files = { '/bitnami/kafka/data/meta.properties': '' }
  t.equal(start({}, { mounts, files }).properties['log.dirs'], '/bitnami/kafka/data')
})

t.test('instances are not silently stored beside the volume', async (t) => {
  const mounts = [UNNAMED, volume('/var/lib/milena/data')]
  const off = start({}, { mounts })
  t.equal(off.properties['milena.instances.max.per.node'], '0')
  t.match(off.warnings.join(), /instances are turned off, because \/var\/lib\/milena\/data-instances is on no volume/)
  const asked = start({ KAFKA_MILENA_SERVICE_LISTENERS: 'http://:9292' }, { mounts })
  const existing = start({}, { mounts, files: { '/var/lib/milena/data-instances/a/broker.log': '' } })
  for (const { properties, warnings } of [asked, existing]) {
    t.equal(properties['milena.instances.max.per.node'], undefined)
    t.match(warnings.join(), /instances are lost with this container/)
  }
  t.strictSame(start({}, { mounts: [...mounts, volume('/var/lib/milena/data-instances')] }).warnings, [])
})

t.test('a directory that cannot be written is refused with the remedy', async (t) => {
  const failing = (fault) =>
    class extends ContainerFiles {
      writeFault = (path) => ({ path, ...fault })
    }
  t.throws(() => start({}, { Files: failing({ owner: 1001 }) }), refusal(/belongs to user 1001.*`user: "1001"`/))
  t.throws(() => start({}, { Files: failing({ isReadOnly: true }) }), refusal(/read-only; mount a writable volume/))
})

t.test('the memory limit is the least of the cgroup and its ancestors, in either version', async (t) => {
  const heap = (cgroup, limits) => {
    const entries = Object.entries(limits).map(([path, limit]) => [`/sys/fs/cgroup/${path}`, `${limit}\n`])
    return start({}, { files: { '/proc/self/cgroup': cgroup, ...Object.fromEntries(entries) } }).nodeOptions.join()
  }
  const v1 = '5:cpu:/docker/c\n4:memory:/docker/c\n0::/\n'
  const expected = '--max-old-space-size=384'
  t.equal(heap('0::/\n', { 'memory.max': 1024 * MIB }), expected)
  t.equal(heap('0::/pod/c\n', { 'pod/c/memory.max': 'max', 'pod/memory.max': 1024 * MIB }), expected)
  t.equal(heap('0::/pod/c\n', { 'pod/c/memory.max': 1024 * MIB, 'pod/memory.max': 4096 * MIB }), expected)
  t.equal(heap(v1, { 'memory/memory.limit_in_bytes': 1024 * MIB }), expected)
  t.equal(heap(v1, { 'memory/docker/c/memory.limit_in_bytes': 1024 * MIB }), expected)
  t.equal(heap('0::/\n', { 'memory.max': 'max' }), '')
  t.equal(heap(v1, { 'memory/memory.limit_in_bytes': '9223372036854771712' }), '')
})

t.test('budgets shrink below 2 GiB, and what the user has set stays', async (t) => {
  const small = start({ MILENA_MEMORY_LIMIT: '512m', KAFKA_MILENA_QUEUED_MAX_RESPONSE_BYTES: '2000000' })
  t.match(small.properties, {
    'queued.max.request.bytes': `${64 * MIB}`,
    'milena.queued.max.response.bytes': '2000000',
  })
  const half = start({ MILENA_MEMORY_LIMIT: '1Gi' }).properties
  for (const name of [
    'milena.queued.max.response.bytes',
    'log.cleaner.dedupe.buffer.size',
    'milena.queues.max.deduplication.ids',
  ]) {
    t.equal(Number(half[name]), brokerConfigs[name].default / 2, name)
  }
  t.strictSame(start({ MILENA_MEMORY_LIMIT: '8g' }), { ...start(), nodeOptions: ['--max-old-space-size=3072'] })
  t.strictSame(start({ MILENA_MEMORY_LIMIT: '8g', NODE_OPTIONS: '--max-old-space-size=99' }).nodeOptions, [])
  t.match(start({ MILENA_MEMORY_LIMIT: '128m' }).warnings.join(), /enough only for light loads/)
  t.throws(() => start({ MILENA_MEMORY_LIMIT: '512' }), refusal(/too low; allow at least 512 MiB/))
  t.throws(() => start({ MILENA_MEMORY_LIMIT: 'much' }), refusal(/write a size/))
})

t.test('the heap is divided among the cores, also those that are leaving', async (t) => {
  const heapOf = (options) => start({ MILENA_MEMORY_LIMIT: '8g' }, options).nodeOptions
  t.strictSame(heapOf({ words: ['--cores', '4'] }), ['--max-old-space-size=768'])
  t.strictSame(heapOf({ files: { '/var/lib/milena/data/milena-cores/1/.lock': '' } }), ['--max-old-space-size=1536'])
  t.match(start({ MILENA_MEMORY_LIMIT: '1g', KAFKA_MILENA_CORES: '4' }).warnings.join(), /too low for 4 cores/)
  t.throws(() => start({ MILENA_MEMORY_LIMIT: '1g', KAFKA_MILENA_CORES: '16' }), refusal(/too low for 16 cores/))
})

t.test('a cluster with ZooKeeper is refused with the remedy', async (t) => {
  const zooKeeper = { KAFKA_ZOOKEEPER_CONNECT: 'zookeeper:2181' }
  t.throws(() => start({ ...zooKeeper, KAFKA_BROKER_ID: '2' }), refusal(/broker\.id=2 suggests several brokers/))
  t.throws(() => start({ ...zooKeeper, KAFKA_DEFAULT_REPLICATION_FACTOR: '3' }), refusal(/suggests several brokers/))
  const { properties, warnings } = start({
    ...zooKeeper,
    KAFKA_BROKER_ID: '-1',
    KAFKA_AUTHORIZER_CLASS_NAME: 'kafka.security.authorizer.AclAuthorizer',
  })
  t.equal(properties['broker.id'], undefined)
  t.match(properties['authorizer.class.name'], /StandardAuthorizer$/)
  t.match(warnings[0], /this broker is a cluster of its own/)
})

t.test('security settings that would have no effect stop the start', async (t) => {
  const cases = [
    [{ KAFKA_SSL_CLIENT_AUTHENTICATION: 'required' }, /^KAFKA_SSL_CLIENT_AUTHENTICATION would have no effect/],
    [{ KAFKA_CFG_SUPER_USER: 'User:a' }, /^KAFKA_CFG_SUPER_USER would have no effect/],
    [{ KAFKA_TLS_OUTSIDE_CLIENT_AUTH: 'required' }, /would have no effect/],
    [{ ALLOW_PLAINTEXT_LISTENER: 'no' }, /the listener PLAINTEXT has neither TLS nor logins/],
    [{ KAFKA_CLIENT_USERS: 'a', KAFKA_CLIENT_PASSWORDS: 'secret' }, /no listener asks for a login/],
    [{ KAFKA_CLIENT_USERS: 'a' }, /set one password in KAFKA_CLIENT_PASSWORDS .* there is no default$/],
    [{ KAFKA_CLIENT_PASSWORDS_FILE: '/absent' }, /^KAFKA_CLIENT_PASSWORDS_FILE: .*absent/],
    [{ KAFKA_SSL_KEY_CREDENTIALS: 'absent' }, /^KAFKA_SSL_KEY_CREDENTIALS: .*etc\/kafka\/secrets\/absent/],
    [{ KAFKA_TLS_TYPE: 'DER' }, /write JKS or PEM/],
  ]
  for (const [environment, message] of cases) t.throws(() => start(environment), refusal(message))
})

t.test('variables that only look like security settings do not', async (t) => {
  const { properties } = start({
    KAFKA_TLS_SERVICE_HOST: '10.0.0.1',
    KAFKA_TLS_PORT_9093_TCP: 'tcp://10.0.0.1:9093',
    KAFKA_JMX_PASSWORD: 'secret',
    KAFKA_PASSWORD: '',
    KAFKA_CONFIG_PROVIDERS: 'env',
    KAFKA_CONFIG_PROVIDERS_ENV_CLASS: 'org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    KAFKA_SSL_KEY_PASSWORD: '${env:KAFKA_OWN_PASSWORD}',
    KAFKA_OWN_PASSWORD: 'first',
    KAFKA_SSL_KEYSTORE_PASSWORD: '${env:KAFKA_CERTIFICATE_PASSWORD}',
    KAFKA_CERTIFICATE_PASSWORD: 'second',
  })
  t.match(properties, { 'ssl.key.password': 'first', 'ssl.keystore.password': 'second' })
})

t.test('a variable for a listener with an underscore in its name reaches that listener', async (t) => {
  const { properties } = start({
    KAFKA_CFG_LISTENERS: 'SASL_SSL://:1,SASL://:2',
    KAFKA_CFG_LISTENER_NAME_SASL_SSL_SSL_CLIENT_AUTH: 'required',
    KAFKA_CFG_LISTENER_NAME_SASL_SSL_KEYSTORE_TYPE: 'PEM',
  })
  t.strictSame(
    Object.entries(properties)
      .filter(([name]) => name.startsWith('listener.name.'))
      .sort(),
    [
      ['listener.name.sasl.ssl.keystore.type', 'PEM'],
      ['listener.name.sasl_ssl.ssl.client.auth', 'required'],
    ],
  )
})

t.test("Log4j's levels are kept for the loggers that Milena has", async (t) => {
  const environment = { KAFKA_LOG4J_ROOT_LOGLEVEL: 'warn', KAFKA_LOG4J_LOGGERS: 'a.b=INFO, kafka.request.logger=DEBUG' }
  t.equal(start(environment).properties['milena.log.levels'], 'root:WARN,kafka.request.logger:DEBUG')
})

t.test('the users of kafka-storage format are created once, and never dropped for others', async (t) => {
  const [ada, bob] = ['ada', 'bob'].map((name) => `SCRAM-SHA-256=[name=${name},password=secret]`)
  const files = { '/etc/confluent/docker/scram-users': `${ada}\n${bob}\n${ada}\n` }
  t.equal(start({}, { files }).properties['milena.scram.bootstrap.users'], `${ada},${bob}`)
  t.throws(() => start({ KAFKA_MILENA_SCRAM_BOOTSTRAP_USERS: ada }, { files }), refusal(/use only one/))
})

t.test('a voter gets a controller listener and room for its member, and never advertises localhost', async (t) => {
  const voter = { KAFKA_NODE_ID: '2', KAFKA_CONTROLLER_QUORUM_VOTERS: '1@a:9093,2@b:29093,3@c:9093' }
  const { properties, nodeOptions } = start({
    ...voter,
    KAFKA_ADVERTISED_HOST_NAME: 'localhost',
    MILENA_MEMORY_LIMIT: '1g',
  })
  t.equal(properties.listeners, 'PLAINTEXT://:9092,CONTROLLER://:29093')
  t.equal(properties['advertised.listeners'], undefined)
  t.strictSame(nodeOptions, ['--max-old-space-size=360'])

  const directories = { KAFKA_METADATA_LOG_DIR: '/var/lib/milena/metadata', KAFKA_LOG_DIRS: '/unused' }
  const controller = start({ ...voter, ...directories, KAFKA_PROCESS_ROLES: 'controller' }).properties
  t.strictSame([controller.listeners, controller['milena.service.listeners']], ['CONTROLLER://:29093', undefined])
})
