// The clients of the login matrix. Each attempts the logins that it supports, and resolves to its output (cases.ts).

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import kafkajs from 'kafkajs'
import { Child } from '../../harness/child.ts'
import { run, sleep } from '../harness.ts'
import { jars, toolJvm } from '../java/kafka.ts'
import { python } from '../python/suite.ts'
import { type Login, lineOf, TOPIC } from './cases.ts'

export interface MatrixClient {
  readonly name: string
  readonly supports: (login: Login) => boolean
  /** `directory` is for what the client has to build. */
  attempt(logins: readonly Login[], directory: string): Promise<string>
}

const inputOf = (logins: readonly Login[]): string => logins.map(lineOf).join('\n')

/** Runs the tools, each a main class with its arguments, and then the logins, in one JVM. */
export async function java(tools: readonly (readonly string[])[], logins: readonly Login[]): Promise<string> {
  const files = logins
    .filter(({ mechanism }) => mechanism === 'OAUTHBEARER')
    .map(({ password }) => `file://${password}`)
  const allowed = `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${files.join(',')}`
  const input = [...tools.map((words) => ['tool', ...words].join('\t')), ...logins.map(lineOf)].join('\n')
  const program = join(import.meta.dirname, 'Logins.java')
  return run('java', [...toolJvm, '-Xmx512M', allowed, '-cp', `${await jars('tools')}/*`, program], { input })
}

const librdkafka: MatrixClient = {
  name: 'librdkafka',
  supports: ({ isToken }) => !isToken,
  attempt: async (logins) => run(await python(), [join(import.meta.dirname, 'logins.py')], { input: inputOf(logins) }),
}

/** Debian's librdkafka is one of those that repeat their SCRAM nonce. */
const kcat: MatrixClient = {
  name: 'kcat',
  supports: ({ isValid, isToken, user, count }) => isValid && !isToken && user !== undefined && count === 1,
  async attempt(logins) {
    const lines: string[] = []
    for (const { name, port, protocol, mechanism, user, password, trusted } of logins) {
      const settings = [`security.protocol=${protocol}`, `sasl.mechanism=${mechanism}`, `ssl.ca.location=${trusted}`]
      settings.push(`sasl.username=${user}`, `sasl.password=${password}`, 'message.timeout.ms=60000')
      const args = ['-P', '-b', `127.0.0.1:${port}`, '-t', TOPIC, ...settings.flatMap((one) => ['-X', one])]
      const child = new Child('kcat', args, { input: `${name}\n` })
      lines.push((await child.exited()) === 0 ? `accepted ${name}` : `refused ${name} ${child.lines.join(' ')}`)
    }
    return lines.join('\n')
  },
}

const franz: MatrixClient = {
  name: 'franz-go',
  supports: () => true,
  async attempt(logins, directory) {
    const program = join(directory, 'logins')
    await run('go', ['build', '-o', program, './logins'], {
      cwd: join(import.meta.dirname, '..', 'go'),
      timeoutMs: 600_000,
    })
    return run(program, [], { input: inputOf(logins) })
  },
}

const nodeClient: MatrixClient = {
  name: 'kafkajs',
  supports: ({ isToken }) => !isToken,
  attempt: async (logins) => (await Promise.all(logins.map(attemptWithKafkajs))).join('\n'),
}

async function attemptWithKafkajs(login: Login): Promise<string> {
  const { name, protocol, port, identity, mechanism, user, password = '', count, timeoutMs } = login
  const own = identity === undefined ? {} : { key: readFileSync(identity), cert: readFileSync(identity) }
  const credential =
    mechanism === 'OAUTHBEARER'
      ? { oauthBearerProvider: async () => ({ value: readFileSync(password, 'utf8') }) }
      : { username: user, password }
  const producer = new kafkajs.Kafka({
    brokers: [`127.0.0.1:${port}`],
    ssl: protocol.endsWith('SSL') && { ca: readFileSync(login.trusted), ...own },
    ...(mechanism && { sasl: { mechanism: mechanism.toLowerCase(), ...credential } as kafkajs.SASLOptions }),
    connectionTimeout: timeoutMs,
    authenticationTimeout: timeoutMs,
    // By default it logs in again before every request of a session that is shorter than 10 s.
    reauthenticationThreshold: 1000,
    retry: { retries: login.isValid ? 5 : 0 },
    logLevel: kafkajs.logLevel.NOTHING,
  }).producer({ createPartitioner: kafkajs.Partitioners.DefaultPartitioner })
  try {
    await producer.connect()
    for (let index = 0; index < count; index++) {
      if (index > 0) await sleep(500)
      await producer.send({ topic: TOPIC, messages: [{ value: name }] })
    }
    return `accepted ${name}`
  } catch (error) {
    return `refused ${name} ${error}`
  } finally {
    await producer.disconnect()
  }
}

export const OTHER_CLIENTS: readonly MatrixClient[] = [librdkafka, kcat, franz, nodeClient]
