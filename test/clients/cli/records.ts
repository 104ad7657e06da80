// milena produce and milena consume. KafkaJS writes and reads the other side, so that no fault can cancel itself out.

import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { retried, until } from '../../harness/until.ts'
import { expect, type Report } from '../harness.ts'
import type { Cli, CliSuite, Printed } from './cli.ts'

const { Kafka, logLevel, Partitioners } = kafkajs
const T0 = Date.now() - 3_600_000
const bytes = (...list: number[]) => Buffer.from(list)

const ODD_MESSAGES: kafkajs.Message[] = [
  { key: null, value: 'plain' },
  { key: 'k', value: null },
  { key: '', value: '' },
  { key: bytes(0, 0, 0, 7), value: bytes(0xff, 0x00, 0x0a, 0x80) },
  { key: 'k', value: 'two\nlines\r', headers: { h: ['1', '2'], empty: '', binary: bytes(0xfe) } },
  { key: null, value: '\ufeffmarked' },
  { key: null, value: '  ' },
  { key: null, value: '{"milena":1,"value":"not a record"}' },
  { key: null, value: '{"id": 12345678901234567890, "é": "😀"}' },
].map((message, index) => ({ ...message, partition: index % 2, timestamp: String(T0 + index * 1000) }))

export const suite: CliSuite = async (cli, report) => {
  const kafka = new Kafka({ brokers: [cli.target.bootstrap], logLevel: logLevel.NOTHING, retry: { retries: 12 } })
  const admin = kafka.admin()
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
  await Promise.all([admin.connect(), producer.connect()])
  try {
    const partitionCounts = { odd: 2, json: 2, kcat: 2, pipe: 2, keys: 7, 'keys-js': 7, txn: 1, follow: 1, bulk: 3 }
    const topics: kafkajs.ITopicConfig[] = [
      ...Object.entries(partitionCounts).map(([name, numPartitions]) => ({ topic: `rec-${name}`, numPartitions })),
      { topic: 'rec-small', configEntries: [{ name: 'max.message.bytes', value: '2000' }] },
    ]
    await admin.createTopics({ topics, waitForLeaders: false })
    for (const { topic } of topics) await untilServed(admin, topic)
    await producer.send({ topic: 'rec-odd', messages: ODD_MESSAGES })
    await checkCopies(cli, report)
    await checkInput(cli, report, producer)
    await checkReading(cli, report, kafka)
    if (cli.target.kind === 'milena') await checkDelay(cli, report, admin)
  } finally {
    await Promise.all([admin.disconnect(), producer.disconnect()])
  }
}

/** KafkaJS repeats a whole request if one partition has no leader yet, which duplicates the others' records. */
const untilServed = (admin: kafkajs.Admin, topic: string) => retried(() => admin.fetchTopicOffsets(topic))

async function recordsOf(cli: Cli, topic: string, options = ''): Promise<Record<string, unknown>[]> {
  const { stdout } = await cli.run(`consume ${topic} --until end --json ${options}`.trim())
  const records = stdout.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line)]))
  return records.sort((a, b) => a.partition - b.partition).map(({ milena, topic, ...rest }) => rest)
}

const valuesOf = async (cli: Cli, topic: string, options = '') =>
  (await recordsOf(cli, topic, options)).map(({ value }) => value)

async function checkCopies(cli: Cli, report: Report): Promise<void> {
  const original = await recordsOf(cli, 'rec-odd')
  await report.check('--json shows binary data, nulls, repeated headers and timestamps', () => {
    assert.equal(original.length, ODD_MESSAGES.length)
    const byIndex = (index: number) => original.find(({ timestamp }) => timestamp === T0 + index * 1000)!
    assert.deepEqual([byIndex(1).value, byIndex(2).value, byIndex(0).key, byIndex(2).key], [null, '', null, ''])
    assert.deepEqual(byIndex(3), {
      ...{ partition: 1, offset: 1, timestamp: T0 + 3000, headers: [] },
      ...{ key: 'AAAABw==', key_encoding: 'base64', value: '/wAKgA==', value_encoding: 'base64' },
    })
    assert.deepEqual(byIndex(4).headers, [
      { key: 'h', value: '1' },
      { key: 'h', value: '2' },
      { key: 'empty', value: '' },
      { key: 'binary', value: '/g==', value_encoding: 'base64' },
    ])
  })
  await report.check('consume --json | produce --json is exact', async () => {
    await cli.shell('milena consume rec-odd --until end --json | milena produce rec-json --json -z zstd')
    assert.deepEqual(await recordsOf(cli, 'rec-json'), original)
  })
  await report.check('kcat -J | produce --json is exact, also for binary data', async () => {
    const kcat = `kcat -C -b ${cli.target.bootstrap} -t rec-odd -e -q -J`
    assert.doesNotMatch((await cli.shell(`${kcat} | milena produce rec-kcat --json`)).stderr, /milena: warning/)
    assert.deepEqual(await recordsOf(cli, 'rec-kcat'), original)
    const input = '{"key":null,"payload":null,"payload_error":"cannot decode"}'
    expect((await cli.run('produce rec-kcat --json', { input, exitCode: 1 })).stderr, /line 1: .*"payload_error"/)
  })
  await report.check('the plain pipe is exact on Linux, and elsewhere names --json', async () => {
    const { stderr } = await cli.shell('milena consume rec-odd --from beginning --until end | milena produce rec-pipe')
    if (process.platform === 'linux') assert.deepEqual(await recordsOf(cli, 'rec-pipe'), original)
    else expect(stderr, /--json/)
  })
  await report.check('a produce with a key separator gets plain lines from the pipe', async () => {
    await cli.run('produce rec-pairs', { input: 'k:v\n' })
    await cli.shell('milena consume rec-pairs --until end | milena produce rec-split -K :')
    assert.equal((await cli.run('consume rec-split --until end -f %k/%s')).stdout, 'k/v')
  })
  await report.check('plain lines in a file keep every value', async () => {
    const { stdout, stderr } = await cli.run('consume rec-odd --until end')
    expect(stdout, /^plain$/m, /^\{"id": 12345678901234567890, "é": "😀"\}$/m)
    expect(stderr, /printed as a JSON record/)
    expect((await cli.run(['produce', 'rec-file', cli.writeFile('odd.txt', stdout)])).stderr, /Created/, /only 1 part/)
    const sorted = (values: unknown[]) => values.map((value) => JSON.stringify(value)).sort()
    assert.deepEqual(sorted(await valuesOf(cli, 'rec-file')), sorted(original.map(({ value }) => value)))
  })
}

async function checkInput(cli: Cli, report: Report, producer: kafkajs.Producer): Promise<void> {
  await report.check('keys go to the partitions that KafkaJS, like Java, chooses', async () => {
    const keys = Array.from({ length: 40 }, (_, index) => `é${'k'.repeat(index)}`)
    await producer.send({ topic: 'rec-keys-js', messages: keys.map((key) => ({ key, value: 'a\tb' })) })
    const input = Buffer.from(`\ufeff${keys.map((key) => `${key}\ta\tb`).join('\r\n\r\n')}`, 'utf16le')
    await cli.run('produce rec-keys -K \\t -H a=b=c --label red -z lz4', { input })
    const [ours, theirs] = [await recordsOf(cli, 'rec-keys'), await recordsOf(cli, 'rec-keys-js')]
    const placed = (records: typeof ours) => records.map(({ partition, key, value }) => [partition, key, value])
    assert.deepEqual(placed(ours), placed(theirs))
    assert.deepEqual(ours[0]!.headers, [
      { key: 'a', value: 'b=c' },
      { key: 'dms.tag', value: 'red' },
    ])
    expect((await cli.run('consume rec-keys --count 1')).stderr, /--json/)
  })
  await report.check('a bad line is named, and the lines before it are stored', async () => {
    const input = '{"value":"a"}\n\n{"value":{"n":1.0}}\n{"vaule":"c"}\n{"value":"d"}\n'
    const { stdout, stderr } = await cli.run('produce rec-bad --json', { input, exitCode: 1 })
    expect(stderr, /^milena: line 4: a record needs the member "value"/m)
    assert.deepEqual(JSON.parse(stdout), { topic: 'rec-bad', records: 2, complete: false })
    assert.deepEqual(await valuesOf(cli, 'rec-bad'), ['a', '{"n":1.0}'])
  })
  await report.check('binary input is refused before anything is stored, and is one record with --whole', async () => {
    const late = Buffer.from(`${'text\n'.repeat(40_000)}\0\xff\r\n`, 'latin1')
    expect(
      (await cli.run(['produce', 'rec-whole', cli.writeFile('late.bin', late)], { exitCode: 1 })).stderr,
      /line 40001 /,
    )
    expect((await cli.shell('milena produce rec-whole < late.bin', { exitCode: 1 })).stderr, /--whole/)
    expect((await cli.run('produce rec-whole', { input: 'a\n\0\n', exitCode: 1 })).stderr, /Wrote 0 records/)
    await cli.run('produce rec-whole late.bin --whole')
    await cli.run('produce rec-whole --whole', { input: late })
    assert.deepEqual((await cli.run('consume rec-whole --until end -f %s')).bytes, Buffer.concat([late, late]))
  })
  await report.check('a record that the broker refuses is named, though the input stays open', async () => {
    const lines = Array.from({ length: 300 }, (_, index) => `line ${index}`)
    const running = cli.start('produce rec-small', { input: null, exitCode: 1 })
    running.child.stdin.write(`${lines.join('\n')}\n${'x'.repeat(3000)}\nafter\n`)
    const hint = /Wrote 300 records to rec-small\. All lines before line 301 are stored\. Line 301 is not stored, but/
    expect((await running.ended).stderr, /line 301: .*MESSAGE_TOO_LARGE/, hint)
    const first = await cli.run('produce rec-small', { input: `${'x'.repeat(3000)}\n`, exitCode: 1 })
    expect(first.stderr, /Wrote 0 records to rec-small\. Line 1 is not stored, but later lines may be\./)
    assert.deepEqual(await valuesOf(cli, 'rec-small'), lines)
  })
  await report.check('more than the buffer holds arrives, and a reader that leaves is no error', async () => {
    await cli.shell('seq 200000 | milena produce rec-bulk -z snappy')
    await cli.shell('milena consume rec-bulk --until end | sort -n | cmp - <(seq 200000)')
    const { stdout, stderr } = await cli.shell('milena consume rec-bulk | head -1')
    assert.match(stdout, /^\d+\n$/)
    if (process.platform === 'linux') assert.equal(stderr, '')
  })
}

async function checkReading(cli: Cli, report: Report, kafka: kafkajs.Kafka): Promise<void> {
  await report.check('--from and --until take offsets and times, and --format takes fields', async () => {
    const read = async (range: string) => (await cli.run(`consume rec-odd -p 0 -f %o:%S, ${range}`)).stdout
    assert.equal(await read('--from 1 --until 3'), '1:0,2:10,')
    assert.equal(await read(`--from ${new Date(T0 + 3000).toISOString()} --until @${T0 + 8000}`), '2:10,3:2,')
    assert.equal(await read('--from -2 --count 1'), '3:2,')
    assert.equal(await read('--from -30m --until end'), '')
  })
  await report.check('a missing topic or partition has exit code 5', async () => {
    expect((await cli.run('consume rec-none', { exitCode: 5 })).stderr, /rec-none: does not exist/)
    expect((await cli.run('produce rec-odd -p 2', { exitCode: 5 })).stderr, /no partition 2/)
  })
  await report.check('a group continues after what was printed', async () => {
    assert.deepEqual(await valuesOf(cli, 'rec-small', '--group rec-g --count 2'), ['line 0', 'line 1'])
    assert.deepEqual(await valuesOf(cli, 'rec-small', '--group rec-g --count 1'), ['line 2'])
  })
  await report.check('several topics are read by name, and a group has offsets in each', async () => {
    for (const name of ['a', 'b']) await cli.run(`produce rec-many.${name}`, { input: name })
    const words = 'consume rec-many.a rec-many.b rec-many.a --until end -g rec-many -f %t=%s\\n'
    assert.deepEqual((await cli.run(words)).stdout.split('\n').sort(), ['', 'rec-many.a=a', 'rec-many.b=b'])
    assert.equal((await cli.run(words)).stdout, '')
    expect((await cli.run('consume --pattern rec-many --until end', { exitCode: 5 })).stderr, /no topic matches/)
  })
  await report.check('a pattern finds a new topic, and outlives a deleted one', async () => {
    const consume = cli.start('consume --pattern rec-many\\..* -f %s')
    await until('both topics are read', () => consume.printed().stdout.length === 2, { limitMs: 120_000 })
    await cli.run('topics delete rec-many.a')
    await cli.run('produce rec-many.c', { input: 'c' })
    const isDone = ({ stdout, stderr }: Printed) => stdout.endsWith('c') && stderr.includes('rec-many.a was deleted')
    await until('both changes are noticed', () => isDone(consume.printed()), { limitMs: 120_000 })
    consume.child.kill('SIGINT')
    assert.match((await consume.ended).stdout, /^(ab|ba)c$/)
  })
  await report.check('aborted and open transactions are hidden unless --uncommitted', async () => {
    const producer = kafka.producer({ transactionalId: 'rec-txn', createPartitioner: Partitioners.DefaultPartitioner })
    await producer.connect()
    try {
      for (const outcome of ['commit', 'abort', 'commit', 'open'] as const) {
        const transaction = await retried(() => producer.transaction())
        await transaction.send({ topic: 'rec-txn', messages: [{ value: outcome }], compression: 1 })
        if (outcome !== 'open') await transaction[outcome]()
      }
      assert.deepEqual(await valuesOf(cli, 'rec-txn'), ['commit', 'commit'])
      assert.deepEqual(await valuesOf(cli, 'rec-txn', '--uncommitted'), ['commit', 'abort', 'commit', 'open'])
    } finally {
      await producer.disconnect()
    }
  })
  await report.check('lines flow as they come, and Ctrl-C ends both commands', async () => {
    const consume = cli.start('consume rec-follow')
    const produce = cli.start('produce rec-follow', { input: null, exitCode: 130 })
    for (const line of ['a\n', 'b\n']) {
      produce.child.stdin.write(line)
      await until('the line is printed', () => consume.printed().stdout.endsWith(line), { limitMs: 120_000 })
    }
    for (const { child } of [consume, produce]) child.kill('SIGINT')
    assert.equal((await consume.ended).stdout, 'a\nb\n')
    expect((await produce.ended).stderr, /Wrote 2 records/)
  })
}

async function checkDelay(cli: Cli, report: Report, admin: kafkajs.Admin): Promise<void> {
  await report.check('--delay goes through the inlet, or says how to get one', async () => {
    expect((await cli.run('produce rec-odd --delay 1s', { exitCode: 1 })).stderr, /milena\.delay\.enable/)
    const configEntries = [{ name: 'milena.delay.enable', value: 'true' }]
    await admin.createTopics({ topics: [{ topic: 'rec-later', configEntries }], waitForLeaders: false })
    await untilServed(admin, 'rec-later.delayed')
    const startMs = Date.now()
    await cli.run('produce rec-later --delay 500ms', { input: 'later' })
    const [value, timestamp] = (await cli.run('consume rec-later -n 1 -f %s,%T')).stdout.split(',')
    assert.equal(value, 'later')
    assert.ok(Number(timestamp) >= startMs + 500)
    await cli.run('produce rec-later --delay 366d', { input: 'next year' })
    await cli.run('produce rec-later --at 2020-01-01', { input: 'overdue' })
    assert.equal((await cli.run('consume rec-later -n 2 -f %s,')).stdout.replaceAll('\n', ''), 'later,overdue,')
  })
}
