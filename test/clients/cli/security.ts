// milena acls, users and quotas.

import assert from 'node:assert/strict'
import kafkajs from 'kafkajs'
import { Broker } from '../../../broker/index.ts'
import { until } from '../../harness/until.ts'
import type { Cli, CliSuite } from './cli.ts'

const WAIT = { limitMs: 60_000 }

/** Apache Kafka responds before the change has reached the broker's own copy of the metadata. */
async function prints(cli: Cli, words: string, pattern: RegExp): Promise<void> {
  await until(`${words} prints ${pattern}`, async () => pattern.test((await cli.run(words)).stdout), WAIT)
}

export const suite: CliSuite = async (cli, report) => {
  await report.check('ACLs are created by role, found through prefixes, enforced and deleted', async () => {
    await cli.run('acls create --principal sec-ada --consumer --topic sec. --group sec. --prefix')
    const entry = (operation: string) => `User:sec-ada +allow +${operation} +topic +sec\\. +prefixed +\\*\n`
    await prints(cli, 'acls list --topic sec.orders', new RegExp(`HOST\n${entry('describe')}${entry('read')}$`))
    await cli.run('topics describe sec.orders', { exitCode: 4 })
    await cli.run('acls create --principal sec-ada -o read --topic sec.one')
    await prints(cli, 'acls list --principal sec-ada', /sec\.one/)
    assert.match((await cli.run('acls delete --principal sec-ada --topic sec.one')).stderr, /2 ACLs stay in force/)
    await prints(cli, 'acls list --principal sec-ada --json', /^(?!.*sec\.one)/)
    await cli.run('acls delete', { exitCode: 2 })
    await cli.run('acls delete --principal sec-ada --dry-run')
    assert.equal((await cli.json<{ acls: unknown[] }>('acls delete --principal sec-ada')).acls.length, 3)
  })

  await report.check('an ACL or a quota that matches nobody needs --force, and can be deleted', async () => {
    const refused = async (words: string) => (await cli.run(words, { exitCode: 2 })).stderr
    const entry = '--principal system:sec:eve --operation write --topic sec-none --host 10.0.0.1 --host 10.0.0.2'
    assert.match(await refused(`acls create ${entry}`), /write User:system:sec:eve\n.*--force/)
    assert.match(await refused('acls create --principal sec-eve -o write --group g'), /operation write on a group/)
    assert.match((await cli.run(`acls create ${entry} --force`)).stderr, /warning: the principal.*\nCreated 2 ACLs/)
    await prints(cli, 'acls list --principal system:sec:eve', /10\.0\.0\.1\n.*10\.0\.0\.2\n$/)
    await prints(cli, 'acls create --principal sec-bo -o read -t sec.one --host 10.0.0.0/8 --dry-run', /0\/8/)
    const { stderr } = await cli.run(`acls delete ${entry} --principal sec-typo`)
    assert.match(stderr, /no ACL matches 'User:sec-typo'\nDeleted 2 ACLs/)
    assert.match(await refused('quotas set --user User:sec-eve producer_byte_rate=1MB'), /leave that out/)
    assert.match(await refused('quotas set --client-id * producer_byte_rate=1MB'), /choose the default/)
    assert.match(await refused('quotas set --user a --user b producer_byte_rate=1MB'), /Give it once/)
  })
  await report.check('quotas are set, listed and removed', async () => {
    await cli.run('quotas set --user sec-ada --default-client-id producer_byte_rate=2MiB')
    await prints(cli, 'quotas list', /^sec-ada +\(default\) +- +producer_byte_rate +2097152$/m)
    await cli.run('quotas unset --user sec-ada --default-client-id')
    await prints(cli, 'quotas list --json', /^(?!.*sec-ada)/)
  })

  await report.check('users are created, listed and deleted; a password is no argument', async () => {
    assert.doesNotMatch((await cli.run('users create sec-ada --password hunter2', { exitCode: 2 })).stderr, /hunter2/)
    await cli.run('users create sec-ada', { input: 'secret\n' })
    await prints(cli, 'users list', /^sec-ada +SCRAM-SHA-256,SCRAM-SHA-512 +4096,4096$/m)
    await cli.run('users create sec-ada', { input: 'other\n', exitCode: 1 })
    await cli.run('users delete sec-ada')
    await prints(cli, 'users list --json', /^(?!.*sec-ada)/)
  })

  if (cli.target.kind === 'milena') {
    await report.check('a password from a file with a BOM and CRLF logs KafkaJS in', () => logsIn(cli))
  }
}

async function logsIn(cli: Cli): Promise<void> {
  await using broker = await Broker.start({
    properties: {
      listeners: 'PLAINTEXT://127.0.0.1:0,SASL_PLAINTEXT://127.0.0.1:0',
      'sasl.enabled.mechanisms': 'SCRAM-SHA-256,SCRAM-SHA-512',
    },
  })
  const [plain, secured] = broker.listeners.map(({ address }) => `127.0.0.1:${address.port}`)
  await cli.run(`users create ada -b ${plain}`, { input: 'first' })
  await cli.run(`users passwd ada -b ${plain} --password-file ${cli.writeFile('password', '\ufeffse cret\r\n')}`)
  for (const mechanism of ['scram-sha-256', 'scram-sha-512'] as const) {
    const sasl = { mechanism, username: 'ada', password: 'se cret' } as kafkajs.SASLOptions
    const admin = new kafkajs.Kafka({ brokers: [secured!], sasl, logLevel: kafkajs.logLevel.NOTHING }).admin()
    await admin.connect()
    assert.equal((await admin.describeCluster()).brokers.length, 1)
    await admin.disconnect()
  }
}
