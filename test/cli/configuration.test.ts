// The configuration of `milena serve` as people write it: it gives the clean result, or an error with the cause.
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these are Kafka's placeholders

import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { parseArguments } from '../../cli/arguments.ts'
import { loadConfiguration, withDefaultService } from '../../cli/configuration.ts'
import { type Environment, readEnvironment } from '../../cli/environment.ts'

const directory = mkdtempSync(join(tmpdir(), 'milena-configuration-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

function load(content: string | Buffer | null, environment: Environment = {}, ...words: string[]) {
  const path = join(directory, 'server.properties')
  if (content !== null) writeFileSync(path, content)
  const command = parseArguments(['serve', ...(content === null ? [] : [path]), ...words])
  if (command.name !== 'serve') throw new Error(`parsed as ${command.name}`)
  const { unresolved: _, ...configuration } = loadConfiguration(command, environment)
  return configuration
}

const refusal = (message: RegExp) => ({ name: 'UsageError', message })
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le')
const TEXT = 'log.dirs=kafka-data\nlog.retention.hours=8760\n'

t.test('byte order marks and line endings make no difference', async (t) => {
  const properties = { 'log.dirs': 'kafka-data', 'log.retention.hours': '8760' }
  const forms = [
    TEXT,
    `\ufeff${TEXT}`,
    `\ufeff# comment\n${TEXT.replace('\n', '\n\ufeff')}`,
    TEXT.replaceAll('\n', '\r\n'),
    TEXT.replaceAll('\n', '\r'),
    utf16(TEXT),
    utf16(TEXT).swap16(),
  ]
  for (const form of forms) t.strictSame(load(form), { properties, warnings: [], variables: [] })
})

t.test('a file that would give the defaults is refused with the cause', async (t) => {
  const cases: [string | Buffer, RegExp][] = [
    [Buffer.from(TEXT, 'utf16le'), /line 1: .* save it as UTF-8/],
    ['node.id=1\nlog.dirs=data\x1a', /line 2: a control character/],
    [Buffer.from([0xff, 0xfe, 0, 0, 0x61, 0, 0, 0]), /save it as UTF-8/],
    [Buffer.concat([Buffer.from('num.partitions=3\n'), utf16(TEXT)]), /line 2: .* save it as UTF-8/],
    [Buffer.concat([utf16(TEXT), Buffer.from('num.partitions=30\n')]), /check the encoding/],
    ['#'.repeat(1024 * 1024 + 1), /larger than the limit/],
    ['LOG.RETENTION.HOURS=8760', /did you mean log\.retention\.hours\?/],
    ['KAFKA_CFG_LOG_DIRS=a', /did you mean log\.dirs\?/],
    ['export KAFKA_LOG_RETENTION_HOURS=8760\nnode.id=1', /did you mean log\.retention\.hours\?/],
    ['node.id=1\n  - KAFKA_NUM_PARTITIONS=3', /did you mean num\.partitions\?/],
    ['node.id=1\nlog retention hours=8760', /did you mean log\.retention\.hours\?/],
    ['{"log.retention.hours": 8760}', /did you mean log\.retention\.hours\?/],
    ['log.retention.hours\u00a0= 8760', /log\.retention\.hours.*\\u00a0.*did you mean/],
    ['log:\n  retention:\n    hours: 8760', /not a server\.properties: line 1/],
    ['log.retention.hours="8760"', /quotes are part of the value/],
    ['broker.rack=“a”', /quotes are part of the value/],
    ['log.retention.hours=8760 # a year', /comment after a value/],
    ['log.dirs="./quoted"', /quotes are part of the value/],
    ['log.dirs=a # big, fast', /comment after a value/],
    ['log.dirs=a,~/kafka', /~ is not expanded/],
    ['metadata.log.dir=$HOME/kafka', /variables are not expanded/],
    ['log.dir=${DATA}', /unresolved placeholder/],
    ['log.dirs=/a;/b', /separated by commas/],
    ['log.dirs=a num.partitions=3', /put num\.partitions on a line of its own/],
    ['log.dirs=C:\\temp\\new', /line 1: .*C:\\u0009emp\\u000aew: a single backslash/],
    ['log.dirs=data\\kafka', /datakafka: a single backslash/],
    ['log.dirs=C:\\users', /line 1: \\u must be followed/],
    ['log.dirs=C:/kafka', /Windows path/],
  ]
  for (const [content, message] of cases) t.throws(() => load(content), refusal(message), String(message))
})

t.test('a mistake does not count in a value that an argument replaces', async (t) => {
  t.strictSame(load('log.dirs=C:\\temp', {}, '--data', 'here').properties, { 'log.dirs': 'here' })
})

t.test('UTF-8 is read as Kafka reads it, with a warning that shows the escapes', async (t) => {
  const { properties, warnings } = load('log.dirs=données\nssl.key.password=sécret')
  t.equal(properties['log.dirs'], 'donn\xc3\xa9es')
  t.equal(warnings.length, 2)
  t.match(warnings[0], /line 1: log\.dirs is written in UTF-8.*\\uXXXX: donn\\u00e9es$/)
  t.notMatch(warnings[1], /cret/)
  for (const form of ['log.dirs=donn\\u00e9es', Buffer.from('log.dirs=données', 'latin1'), utf16('log.dirs=données')]) {
    t.strictSame(load(form), { properties: { 'log.dirs': 'données' }, warnings: [], variables: [] })
  }
})

t.test('the last of two values wins, with a warning', async (t) => {
  const { properties, warnings } = load('num.partitions=1\nnum.partitions=2')
  t.strictSame(properties, { 'num.partitions': '2' })
  t.match(warnings.join('\n'), /^\S+, line 2: num\.partitions replaces the different value on line 1$/)
})

t.test('without a file the first member of a group does not wait for others', async (t) => {
  const delay = 'group.initial.rebalance.delay.ms'
  t.strictSame(load(null).properties, { [delay]: '0' })
  t.strictSame(load(null, { KAFKA_GROUP_INITIAL_REBALANCE_DELAY_MS: '5' }).properties, { [delay]: '5' })
  t.throws(() => load(null, {}, 'group.initial.rebalance.dealy.ms=5'), refusal(/did you mean/))
})

t.test('variables of container images set broker properties, and no others', async (t) => {
  const { properties, warnings } = load('node.id=1', {
    KAFKA_NUM_PARTITIONS: '3',
    KAFKA_CFG_LOG_RETENTION_HOURS: '8760',
    KAFKA_LISTENER_NAME_MY__NET___A_MAX_CONNECTIONS: '9',
    CLUSTER_ID: '4L6g3nShT-eMCtK--X86sw',
    KAFKA_HEAP_OPTS: '-Xmx1G',
    KAFKA_PORT: 'tcp://kafka:9092',
    KAFKA_LOG_ROLL_HOUR: '1',
    NUM_IO_THREADS: '1',
  })
  t.strictSame(properties, {
    'node.id': '1',
    'num.partitions': '3',
    'log.retention.hours': '8760',
    'listener.name.my_net-a.max.connections': '9',
    'milena.cluster.id': '4L6g3nShT-eMCtK--X86sw',
  })
  t.strictSame(warnings, [
    'Environment variable KAFKA_LOG_ROLL_HOUR is ignored: did you mean KAFKA_LOG_ROLL_HOURS?',
    'Ignored in the environment: KAFKA_HEAP_OPTS. Milena runs no Java; for its memory, see docs/reference/limits.md',
  ])
  t.throws(() => load(null, { KAFKA_NUM_PARTITIONS: '"3"' }), refusal(/quotes.*variable KAFKA_NUM_PARTITIONS/))
  t.throws(() => load(null, { CLUSTER_ID: 'a b' }), refusal(/variable CLUSTER_ID/))
})

t.test("Kafka's variables that have no effect are named, without their values", async (t) => {
  const jaas = '-Djava.security.auth.login.config=/jaas.conf'
  const { warnings } = load(null, {
    JMX_PORT: '9999',
    KAFKA_OPTS: `-javaagent:/exporter.jar=secret ${jaas} -Djavax.net.ssl.trustStorePassword=secret`,
    KAFKA_PORT: '9093',
    KAFKA_SSL_KEY_CREDENTIALS: 'secret',
  })
  t.match(warnings, [
    /: JMX_PORT\. .*milena\.http\.listeners/,
    /: KAFKA_PORT, KAFKA_SSL_KEY_CREDENTIALS\. /,
    /KAFKA_OPTS: -javaagent, -Djavax\.net\.ssl\.trustStorePassword\. .*milena\.http\.listeners/,
  ])
  t.notMatch(warnings.join(), /secret/)
  const harmless = { KAFKA_OPTS: jaas, JMX_PORT: '', KAFKA_HOME: '/opt/kafka', KAFKA_SERVICE_PORT: '9092' }
  t.strictSame(load(null, harmless).warnings, [])
})

t.test("backslashes in a variable are escapes, as in Kafka's images, unless they can only be literal", async (t) => {
  const [rules, password, jaas] = ['ssl.principal.mapping.rules', 'ssl.key.password', 'sasl.jaas.config']
  const pem = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n'
  const [escapes, kept] = ['read as escapes', 'is kept']
  const cases: [property: string, written: string, value: string, warning?: string][] = [
    [jaas, 'a.B required \\\n  user="ida" \\\r\n  password="x";\n', 'a.B required user="ida" password="x";\n'],
    [jaas, 'a.B required\n  user="ida";', 'a.B required\n  user="ida";'],
    [jaas, 'a.B required user=\\"ida\\";', 'a.B required user="ida";', escapes],
    [jaas, 'a.B required \\\n password="a\\"b";', 'a.B required password="a\\"b";', kept],
    [rules, 'RULE:^CN=(\\\\w+)\\\\.apps$/$1/', 'RULE:^CN=(\\w+)\\.apps$/$1/', escapes],
    [rules, 'RULE:^CN=(\\\\w+)\\.apps$/$1/', 'RULE:^CN=(\\w+).apps$/$1/', escapes],
    [rules, 'RULE:^CN=(\\w+)\\.apps$/$1/', 'RULE:^CN=(\\w+)\\.apps$/$1/', kept],
    ['super.users', 'User\\:CN\\=Doe\\\\, J\\u00f6rg', 'User:CN=Doe\\, Jörg', escapes],
    ['ssl.truststore.certificates', pem, pem],
    ['ssl.truststore.certificates', pem.replaceAll('\n', '\\n'), pem],
    [password, 'se\\\\cret', 'se\\cret', escapes],
    ...['se\\cret', 'secret\\', 'secre\\t', 'secret\\user'].map((text): [string, string, string, string] => {
      return [password, text, text, kept]
    }),
  ]
  for (const [property, written, value, warning] of cases) {
    const { variables, warnings } = readEnvironment({
      [`KAFKA_${property.toUpperCase().replaceAll('.', '_')}`]: written,
    })
    t.equal(variables[0]?.value, value, written)
    t.equal(/read as escapes|is kept/.exec(warnings.join())?.[0], warning, written)
    t.notMatch(warnings.join(), /cre/)
  }
})

t.test('the file and the arguments win over variables, under any name of the setting', async (t) => {
  const environment = {
    KAFKA_LOG_RETENTION_MS: '1',
    KAFKA_LOG_DIRS: 'other',
    KAFKA_NODE_ID: 'invalid',
    KAFKA_NUM_PARTITIONS: '2',
    KAFKA_CFG_NUM_PARTITIONS: '3',
  }
  const { properties, variables } = load('log.retention.hours=8760\nlog.dir=a', environment, 'broker.id=4')
  t.strictSame(properties, { 'log.retention.hours': '8760', 'log.dir': 'a', 'broker.id': '4', 'num.partitions': '3' })
  t.strictSame(
    variables.filter(({ isUsed }) => isUsed).map(({ variable }) => variable),
    ['KAFKA_CFG_NUM_PARTITIONS'],
  )
})

t.test('--listen is also the advertised address, unless it is a wildcard or an argument says otherwise', async (t) => {
  const environment = { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://outside:1' }
  const advertised = (...words: string[]) =>
    load('advertised.listeners=PLAINTEXT://file:1', environment, '--listen', ...words).properties[
      'advertised.listeners'
    ]
  t.equal(advertised('9094'), 'PLAINTEXT://127.0.0.1:9094')
  t.equal(advertised('0.0.0.0:9094'), 'PLAINTEXT://outside:1')
  t.equal(advertised('9094', 'advertised.listeners=PLAINTEXT://argument:1'), 'PLAINTEXT://argument:1')
})

t.test('config providers resolve placeholders, and what they cannot resolve is refused', async (t) => {
  const providers = [
    'config.providers=env,file,dir,vault',
    'config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider',
    'config.providers.file.class=org.apache.kafka.common.config.provider.FileConfigProvider',
    'config.providers.dir.class=org.apache.kafka.common.config.provider.DirectoryConfigProvider',
    'config.providers.vault.class=com.example.Vault',
  ]
  const site = join(directory, 'site')
  mkdirSync(site)
  writeFileSync(join(site, 'values'), 'rack=zürich\n')
  writeFileSync(join(site, 'rack'), 'b')
  writeFileSync(`${site}-other`, 'rack=c\n')
  symlinkSync(`${site}-other`, join(site, 'link'))
  const rack = (value: string, ...more: string[]) =>
    load([...providers, ...more, `broker.rack=${value}`].join('\n'), { ZONE: 'a$&' }).properties['broker.rack']
  const onlySite = `config.providers.file.param.allowed.paths=${site}`
  t.equal(rack('${env:ZONE}-${env:ZONE}'), 'a$&-a$&')
  t.equal(rack(`\${file:${site}/values:rack}`, onlySite), 'zürich')
  t.equal(rack(`\${dir:${site}:rack}`), 'b')
  t.throws(() => rack('${env:ABSENT}'), refusal(/variable ABSENT is not set/))
  t.throws(() => rack('${env:ZONE:-b}'), refusal(/neither a path nor a default/))
  t.throws(() => rack('${env:ZONE}', 'config.providers.env.param.allowlist.pattern=ZO'), refusal(/excludes ZONE/))
  t.throws(() => rack(`\${file:${site}/values:absent}`), refusal(/does not set absent/))
  t.throws(() => rack(`\${file:${site}/absent:rack}`), refusal(/no such file/))
  t.throws(() => rack(`\${file:${site}-other:rack}`, onlySite), refusal(/allowed\.paths excludes/))
  t.throws(() => rack(`\${file:${site}/link:rack}`, onlySite), refusal(/allowed\.paths excludes/))
  t.throws(() => rack('${vault:a:b}'), refusal(/config\.providers\.vault\.class must be/))
  t.throws(() => load('log.dirs=${env:ZONE}', { ZONE: 'a' }), refusal(/add env to config\.providers/))
  const jaas = 'listener.name.a.plain.sasl.jaas.config=M required user_a="${env:A}";'
  t.throws(() => load(jaas), refusal(/jaas.config has an unresolved placeholder/))
  t.equal(load('sasl.kerberos.service.name=${vault:a:b}').warnings.length, 1, 'a property without effect stops nothing')
})

t.test('the REST API and the registry are on, unless the settings may be for Kafka or place the node', async (t) => {
  const portsOf = (words: string[], environment = {}) => {
    const command = parseArguments(['serve', ...words])
    if (command.name !== 'serve') throw new Error(`parsed as ${command.name}`)
    const properties = withDefaultService(command, loadConfiguration(command, environment))
    return ['milena.service.listeners', 'milena.registry.listeners']
      .filter((name) => properties[name])
      .map((name) => properties[name] + (properties[`${name}.optional`] ? ' if free' : ''))
  }
  const [service, registry] = ['http://127.0.0.1:9292 if free', 'http://127.0.0.1:8081 if free']
  for (const words of [[], ['--data', 'x'], ['num.partitions=2']]) t.strictSame(portsOf(words), [service, registry])
  t.strictSame(portsOf(['--service', '7000']), ['http://127.0.0.1:7000', registry])
  t.strictSame(portsOf(['--service', '8081']), ['http://127.0.0.1:8081'])
  t.strictSame(portsOf(['milena.registry.listeners=']), [service])
  const file = join(directory, 'plain.properties')
  writeFileSync(file, 'num.partitions=2')
  const broker = ['process.roles=broker', 'controller.quorum.bootstrap.servers=a:9093']
  for (const words of [[file], ['--listen', '7000'], broker]) t.strictSame(portsOf(words), [])
  t.strictSame(portsOf([], { KAFKA_NUM_PARTITIONS: '2' }), [])
})
