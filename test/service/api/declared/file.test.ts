import t from 'tap'
import { readResourceFile } from '../../../../service/api/declared/file.ts'
import type { ResourceFileError } from '../../../../service/api/declared/mistakes.ts'

const TEXT = `version: 1
topics:
  - name: 007
    partitions: 3
    configs:
      retention.ms: 9223372036854775807
queues:
  - name: no
    queue_mode: kafka-ha
    fair: false
users:
  - name: ada
    password: { file: password.txt }
    kafka_password: { env: SECRET }
acls:
`
const RESOURCES = {
  version: 1,
  topics: [{ name: '007', partitions: 3, configs: { 'retention.ms': '9223372036854775807' } }],
  queues: [{ name: 'no', queue_mode: 'KAFKA_HA', fair: false }],
  users: [{ name: 'ada', password: 'from a filé', kafka_password: 'from a variable' }],
}

function read(text: string, encode = (one: string): Buffer => Buffer.from(one)) {
  const files = { 'etc/r.yaml': text, 'etc/password.txt': 'from a filé\n', 'etc/short.txt': 'hunter2' }
  const readFile = (path: string) => {
    if (!(path in files)) throw new Error(`${path}: no such file`)
    return encode(files[path])
  }
  return readResourceFile('etc/r.yaml', { environment: { SECRET: 'from a variable' }, readFile }).resources
}

function mistakesOf(text: string, encode?: (one: string) => Buffer): string[] {
  try {
    read(text, encode)
    return []
  } catch (error) {
    return (error as ResourceFileError).mistakes.map(({ line, text }) => `${line}: ${text}`)
  }
}

t.test('a file and its secrets are read alike however they were saved', async (t) => {
  const encodings = {
    plain: (text: string) => Buffer.from(text),
    'BOM and CRLF': (text: string) => Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`),
    CR: (text: string) => Buffer.from(text.replaceAll('\n', '\r')),
    'UTF-16LE': (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le'),
    'UTF-16BE': (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
  }
  for (const [name, encode] of Object.entries(encodings)) t.strictSame(read(TEXT, encode), RESOURCES, name)
  const spellings = {
    'a tab for each level': TEXT.replaceAll('  ', '\t'),
    'a tab for four spaces': TEXT.replaceAll('    ', '\t'),
    'tabs after colons': TEXT.replaceAll(': ', ':\t'),
    'no-break spaces': TEXT.replace(/^[ -]+|: /gm, (one) => one.replaceAll(' ', '\u00a0')),
    'directives and empty documents': `%YAML 1.1\n---\n${TEXT}...\n---\n# Source: empty.yaml\n`,
    tags: TEXT.replace('partitions: 3', '!!merge <<: !!map { partitions: !!int "3" }').replace('007', '!!str 007'),
    quotes: TEXT.replace(/: (\w+)$/gm, ': "$1"'),
  }
  for (const [name, text] of Object.entries(spellings)) t.strictSame(read(text), RESOURCES, name)
})

t.test('anchors and merges work, within a limit', async (t) => {
  const { topics } = read('version: 1\ntopics:\n- &a { name: a, partitions: 2 }\n- { <<: *a, name: b }')
  t.strictSame(topics?.[1], { name: 'b', partitions: 2 })
  const levels = [1, 2, 3, 4, 5, 6].map((level) => `a${level}: &a${level} [${`*a${level - 1},`.repeat(9)}]`)
  t.match(mistakesOf(['version: 1', 'a0: &a0 [x]', ...levels].join('\n')), [/^8: .*larger than 16 MiB/])
  const many = Array.from({ length: 3000 }, (_, at) => `- { name: t${at}, configs: *b }`)
  const text = [
    'version: 1',
    'x-a: &a { a: 1, b: 1 }',
    'x-b: &b { b: 2, <<: *a, <<: [{ a: 3, c: 3 }] }',
    'topics:',
    ...many,
  ]
  t.strictSame(read(text.join('\n')).topics?.[2999].configs, { a: '1', b: '2', c: '3' })
})

t.test('every mistake has its line, and none shows a secret', async (t) => {
  const text = `version: 1
topics:
  - name: a
    partition: 3
  - partitions: many
queues:
  - name: b
    ack_wait: 99999999
    queue_mode: lifo
users:
  - name: c
    kafka_password: hunter2
    password: { file: short.txt }
    access_keys:
      - { access: a, secret: { env: UNSET } }
      - { access: b, secret: { file: missing.txt } }`
  t.strictSame(mistakesOf(text), [
    '4: unknown field partition; there are name, partitions, replication_factor, configs, create_only',
    '5: an entry of topics lacks name',
    '5: partitions must be a whole number',
    '8: ack_wait must be a duration from 0 to 12h, with its unit or as a whole number of seconds',
    '9: queue_mode must be NORMAL or FIFO or KAFKA_HA or KAFKA_HT',
    '12: kafka_password: give a secret as { env: VARIABLE } or { file: PATH }',
    '13: password must not have fewer than 8 characters',
    '15: secret: the variable UNSET is empty or not set',
    '16: secret: etc/missing.txt: no such file',
  ])
})

t.test('duplicates, other versions and invalid text are refused', async (t) => {
  const key = 'access_keys: [{ access: k, secret: { env: SECRET } }]'
  t.strictSame(mistakesOf(`version: 1\nusers:\n- { name: a, ${key} }\n- { name: b, ${key} }\n- name: a`), [
    '4: the access key k is already declared on line 3',
    '5: the user a is already declared on line 3',
  ])
  t.match(mistakesOf('version: 1\ntopics:\ntopics:'), [/^3: invalid YAML: Map keys must be unique/])
  t.match(mistakesOf('version: 1\nacls:\n- host: *'), [/^3: /])
  t.match(mistakesOf('version: 1\n---\nversion: 1'), [/^2: .*one document/])
  t.match(mistakesOf('version: 1\ntopics:\n- name: a\n  configs:\n    retention.ms:'), [/^5: retention.ms must be/])
  t.match(
    mistakesOf('version: 1\n# café', (text) => Buffer.from(text, 'latin1')),
    [/^2: the text is neither/],
  )
  for (const text of ['', 'topics:', 'version: 2\nother: 1']) t.match(mistakesOf(text), [/^1: .*version: 1/])
})

t.test('durations, sizes and numbers are read as people and tools write them', async (t) => {
  const { topics, queues } = read(`version: 1
topics:
  - name: a
    partitions: 1_000
    configs: { retention.ms: 1w, segment.ms: 6.048e+08, segment.bytes: 1GiB, cleanup.policy: [compact, delete] }
queues:
  - { name: b, ack_wait: 1h30m, time_wait: 5, max_msg_size_byte: 256 KiB, backoff: { initial_delay: 5s, jitter: .5 } }`)
  t.equal(topics?.[0].partitions, 1000)
  t.strictSame(Object.values(topics?.[0].configs), ['604800000', '604800000', '1073741824', 'compact,delete'])
  const backoff = { initial_delay: 5000, jitter: 0.5 }
  t.strictSame(queues, [{ name: 'b', ack_wait: 5400, time_wait: 5, max_msg_size_byte: 262_144, backoff }])
})

t.test('what YAML allows and the file cannot mean is refused in plain words, with its line', async (t) => {
  const refusals = {
    '{{ .Values.topics }}': /^2: a key must be text/,
    '{ <<: text }': /^2: << takes a mapping/,
    '\n```': /^3: .*Markdown/,
    '&a [*a]': /^2: this alias has no anchor/,
    '!include topics.yaml': /^2: this tag is not supported/,
    [`${'['.repeat(70)}${']'.repeat(70)}`]: /^2: .*64 levels/,
  }
  for (const [text, mistake] of Object.entries(refusals)) t.match(mistakesOf(`version: 1\ntopics: ${text}`), [mistake])
})
