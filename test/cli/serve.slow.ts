// The command as an operator runs it: built, in a process of its own, on a free port.

import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Kafka, logLevel } from 'kafkajs'
import t from 'tap'
import { milenaCommand } from '../clients/built.ts'
import { Child } from '../harness/child.ts'
import { retried, until } from '../harness/until.ts'

const milena = milenaCommand(join(import.meta.dirname, '..', '..'))
const directory = mkdtempSync(join(tmpdir(), 'milena-cli-'))
t.teardown(() => rmSync(directory, { recursive: true, force: true }))

class Command {
  readonly process: ChildProcess
  readonly ended: Promise<number | null>
  output = ''
  errors = ''

  constructor(...words: string[]) {
    this.process = spawn(process.execPath, [...milena, ...words], { cwd: directory })
    this.process.stdout?.on('data', (text) => {
      this.output += text
    })
    this.process.stderr?.on('data', (text) => {
      this.errors += text
    })
    this.ended = new Promise((resolve) => {
      this.process.on('close', resolve)
    })
  }

  /** The ready line; an error with all output when the command ends before. */
  ready(): Promise<string> {
    return new Promise((resolve, reject) => {
      const check = () => {
        if (this.output.includes('\n')) resolve(this.output.split('\n')[0]!)
      }
      this.process.stdout?.on('data', check)
      void this.ended.then((code) => reject(new Error(`ended with ${code}: ${this.output}${this.errors}`)))
      check()
    })
  }
}

function portOf(readyLine: string): number {
  return Number(/ serves \S+:(\d+) /.exec(readyLine)?.[1])
}

t.test('one line says what is served where; a signal ends it cleanly', async (t) => {
  const command = new Command('serve', '--listen', '127.0.0.1:0', '--data', 'data')
  const line = await command.ready()
  t.match(
    line,
    /^milena \d+\.\d+\.\d+ serves 127\.0\.0\.1:\d+ \(PLAINTEXT\), data in \.\/data, cluster \S{22}, ready in \d+ ms$/,
  )
  await new Promise<void>((resolve, reject) => {
    const socket = connect(portOf(line), '127.0.0.1', () => resolve(socket.destroy() && undefined)).on('error', reject)
  })

  const second = new Command('serve', '--listen', '127.0.0.1:0', '--data', 'data')
  t.equal(await second.ended, 2)
  t.match(second.errors, /^milena: \S*\.lock: locked by another process.*\n$/)

  const third = new Command('serve', '--listen', `127.0.0.1:${portOf(line)}`, '--data', 'other')
  t.equal(await third.ended, 2)
  t.match(third.errors, /^milena: .*EADDRINUSE.*--listen HOST:PORT\n$/)

  // Kafka may be started on the directory, so every file is accounted for. Checkpoints come after some seconds.
  const files = () =>
    readdirSync(join(directory, 'data'), { withFileTypes: true })
      .flatMap((one) => (one.isFile() && !/-checkpoint(\.next)?$/.test(one.name) ? [one.name] : []))
      .sort()
  const expected = [
    '.lock',
    '.milena-reserve',
    'meta.properties',
    'milena-controller-copy',
    'milena-metadata-position',
    'milena-running',
  ]
  // The copy of the metadata is written after a delay.
  await retried(async () => assert.deepEqual(files(), expected), { limitMs: 60_000 })
  command.process.kill('SIGTERM')
  t.equal(await command.ended, 0)
  t.match(command.output, /\nmilena has stopped\n$/)
})

t.test('the process of a stopped broker ends, although a socket is still open', async (t) => {
  const opensSocket = "--import=data:text/javascript,(await import('node:net')).createServer().listen(0,'127.0.0.1')"
  const words = [opensSocket, ...milena, 'serve', '--listen', '127.0.0.1:0', '--data', 'held']
  const broker = new Child(process.execPath, words, { cwd: directory })
  await broker.printed(/ serves /)
  broker.kill('SIGTERM')
  t.equal(await broker.exited(), 0)
})

t.test('a broker stops cleanly whose terminal, and whose readers, have gone', async (t) => {
  const command = new Command('serve', '--listen', '127.0.0.1:0', '--data', 'left')
  await command.ready()
  command.process.stdout?.destroy()
  command.process.stderr?.destroy()
  command.process.kill('SIGHUP')
  t.equal(await command.ended, 0)
  t.ok(readdirSync(join(directory, 'left')).includes('.kafka_cleanshutdown'))
})

t.test('properties come from a file and from the command line, which goes first', async (t) => {
  writeFileSync(
    join(directory, 'server.properties'),
    'listeners=PLAINTEXT://:1\nadvertised.listeners=PLAINTEXT://127.0.0.1:1\nlog.dirs=fromfile\nssl.protocol=TLSv1.2\n',
  )
  const command = new Command('serve', 'server.properties', '--listen', '127.0.0.1:0', 'num.partitions=3')
  const line = await command.ready()
  t.match(line, /data in \.\/fromfile/)
  const admin = new Kafka({ brokers: [`127.0.0.1:${portOf(line)}`], logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  t.equal((await admin.describeCluster()).brokers[0]?.port, portOf(line), 'clients are sent to where it listens')
  await admin.disconnect()
  t.match(command.errors, /WARN .*ssl\.protocol/, 'what has no effect is named')
  t.match(command.errors, /SQS are off.*--service.*\n.*registry is off.*--registry/, 'and so is what is not served')
  command.process.kill('SIGINT')
  t.equal(await command.ended, 0)
})

t.test('a node that has queues warns if it does not serve them', async (t) => {
  writeFileSync(join(directory, 'queues.yaml'), 'version: 1\nqueues:\n  - name: mail\n')
  const words = ['serve', '--listen', '127.0.0.1:0', '--data', 'queues']
  const first = new Command(...words, '--service', '127.0.0.1:0', 'milena.resources.file=queues.yaml')
  await first.ready()
  first.process.kill('SIGTERM')
  await first.ended
  t.notMatch(first.errors, /--service/)
  const second = new Command(...words)
  await second.ready()
  await until('the node warns', () => /WARN +this node has queues.*--service/.test(second.errors))
  second.process.kill('SIGTERM')
  t.equal(await second.ended, 0)
})

t.test('--data is where all of it is, whatever a file says of the metadata log', async (t) => {
  writeFileSync(join(directory, 'other.properties'), 'log.dirs=others\nmetadata.log.dir=othersmetadata\n')
  const command = new Command('serve', 'other.properties', '--listen', '127.0.0.1:0', '--data', 'mine')
  await command.ready()
  t.ok(readdirSync(join(directory, 'mine')).includes('__cluster_metadata-0'))
  command.process.kill('SIGTERM')
  t.equal(await command.ended, 0)
})

t.test('the log names the variables that are used, and DescribeConfigs shows the address of --listen', async (t) => {
  const variables = { KAFKA_NODE_ID: '5', KAFKA_LOG_DIRS: 'unused', CLUSTER_ID: '4L6g3nShT-eMCtK--X86sw' }
  Object.assign(process.env, variables)
  const command = new Command('serve', '--listen', '127.0.0.1:0', '--data', 'variables')
  for (const name of Object.keys(variables)) delete process.env[name]
  const line = await command.ready()
  t.match(line, /data in \.\/variables, cluster 4L6g3nShT-eMCtK--X86sw,/)
  const admin = new Kafka({ brokers: [`127.0.0.1:${portOf(line)}`], logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  const resource = { type: 4, name: '5', configNames: ['advertised.listeners'] }
  const { resources } = await admin.describeConfigs({ resources: [resource], includeSynonyms: false })
  await admin.disconnect()
  const STATIC_BROKER_CONFIG = 4
  t.match(resources[0]?.configEntries[0], {
    configValue: `PLAINTEXT://127.0.0.1:${portOf(line)}`,
    configSource: STATIC_BROKER_CONFIG,
  })
  command.process.kill('SIGTERM')
  t.equal(await command.ended, 0)
  t.match(command.errors, /environment variable used variable=KAFKA_NODE_ID property=node\.id\n/)
  t.match(command.errors, /environment variable overridden variable=KAFKA_LOG_DIRS /)
})

t.test('mistakes are one line, and exit code 2', async (t) => {
  writeFileSync(join(directory, 'file'), '')
  mkdirSync(join(directory, 'taken', '.lock'), { recursive: true })
  const commands: [RegExp, string[]][] = [
    [/^milena: --data: write a directory/, ['--data', '']],
    [/log\.dirs names no directory: write one/, ['log.dirs= ,']],
    [/\/file: is a file, .*; choose another directory with --data DIR/, ['--data', 'file']],
    [/\/file: is a file, .*; choose another directory with --data DIR/, ['--data', 'file/below']],
    [/\/taken\/\.lock: EISDIR: .*; choose another directory with --data DIR/, ['--data', 'taken']],
    [/num\.partitons.*did you mean num\.partitions/, ['num.partitons=3']],
    [/num\.partitions/, ['num.partitions=many']],
    [/no such file; name a server\.properties, or write key=value/, ['absent.properties']],
    [/taken: EISDIR: .*; name a server\.properties/, ['--config', 'taken']],
    [/process\.roles=broker needs the address of a controller/, ['process.roles=broker']],
  ]
  await Promise.all(
    commands.map(async ([message, words]) => {
      const given = words.some((word) => /--data|log\.dirs/.test(word)) ? words : ['--data', 'data', ...words]
      const command = new Command('serve', '--listen', '127.0.0.1:0', ...given)
      t.equal(await command.ended, 2)
      t.match(command.errors, message)
      t.match(command.errors, /^milena: [^\n]+\n$/)
    }),
  )
})

t.test('a signal while a log is compacted ends it cleanly, too', async (t) => {
  const settings = {
    ...{ 'log.cleanup.policy': 'compact', 'log.roll.ms': '1', 'log.cleaner.min.cleanable.ratio': '0' },
    ...{ 'log.cleaner.backoff.ms': '10', 'log.cleaner.io.max.bytes.per.second': '100000' },
  }
  const words = Object.entries(settings).map(([name, value]) => `${name}=${value}`)
  const command = new Command('serve', '--listen', '127.0.0.1:0', '--data', 'compacted', ...words)
  const brokers = [`127.0.0.1:${portOf(await command.ready())}`]
  const producer = new Kafka({ brokers, logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  for (let count = 0; count < 3; count++)
    await producer.send({ topic: 'a', messages: [{ key: 'k', value: 'x'.repeat(100_000) }] })
  await producer.disconnect()
  const isCleaning = () => {
    const names = readdirSync(join(directory, 'compacted', 'a-0'))
    return names.some((name) => name.endsWith('.cleaned'))
  }
  // It begins with a sync, for which a disk may take its time.
  await until('the compaction begins', isCleaning, { pollMs: 10 })
  command.process.kill('SIGTERM')
  t.equal(await command.ended, 0)
  t.match(command.errors, /^(\S+ INFO .*\n)*$/)
})

t.test('a secret among the arguments leaves the process list', { skip: process.platform !== 'linux' }, async (t) => {
  const secrets = ['ssl.key.password=hunter2', '--override=listener.name.a.plain.sasl.jaas.config=hunter2']
  const command = new Command('serve', '--listen', '127.0.0.1:0', '--data', 'titled', ...secrets, 'num.partitions=2')
  t.teardown(() => void command.process.kill('SIGKILL'))
  await command.ready()
  const shown = readFileSync(`/proc/${command.process.pid}/cmdline`, 'utf8')
  t.match(shown, /--data titled ssl\.key\.password=\* --override=\S+=\* num\.partitions=2/)
  t.notMatch(shown, 'hunter2')
})
