// `milena mirrors` as a process without a terminal, between two real brokers.

import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { Broker } from '../../broker/index.ts'
import { milenaCommand } from '../clients/built.ts'

const COMMAND = milenaCommand(join(import.meta.dirname, '../..'))
const PLAIN = 'org.apache.kafka.common.security.plain.PlainLoginModule required'

t.setTimeout(300_000)

t.test('a cluster is checked, mirrored and promoted, and its login comes only from --source-config', async (t) => {
  const cwd = mkdtempSync(join(tmpdir(), 'milena-mirrors-'))
  t.teardown(() => rmSync(cwd, { recursive: true }))
  const properties = {
    listeners: 'SASL_PLAINTEXT://127.0.0.1:0',
    'sasl.enabled.mechanisms': 'PLAIN',
    'listener.name.sasl_plaintext.plain.sasl.jaas.config': `${PLAIN} user_ann="ann-secret";`,
    'milena.log.levels': 'root:FATAL',
  }
  await using source = await Broker.start({ properties })
  await using target = await Broker.start({ properties })
  const login = `sasl.mechanism=PLAIN\nsasl.jaas.config=${PLAIN} username="ann" password="ann-secret";`
  writeFileSync(join(cwd, 'client.properties'), `security.protocol=SASL_PLAINTEXT\n${login}`)
  writeFileSync(join(cwd, 'bare.properties'), 'security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN')
  const env = { XDG_CONFIG_HOME: cwd, MILENA_MECHANISM: 'PLAIN', MILENA_USER: 'ann', MILENA_PASSWORD: 'ann-secret' }
  const milena = async (line: string, broker = target, input = '') => {
    const words = [...COMMAND, '-b', broker.bootstrap, ...line.split(' ')]
    const running = promisify(execFile)(process.execPath, words, { cwd, env })
    running.child.stdin!.end(input)
    const { code = 0, stdout, stderr } = await running.catch((error) => error)
    return `${code} ${stdout}${stderr}`
  }
  await milena('produce orders', source, 'a\nb\n')
  const from = `--source ${source.bootstrap} --source-config`
  t.match(await milena(`mirrors check --source ${source.bootstrap}`), /^1 milena: the cluster reports: .*doctor/s)
  t.match(await milena(`mirrors check ${from} bare.properties`), /^2 .*sasl\.jaas\.config/)
  t.match(await milena(`mirrors check ${from} client.properties`), /^0 A mirror would copy 1 topic with 1 partition/)
  t.match(
    await milena(`mirrors create move ${from} client.properties --acl-patterns --quotas`),
    /^0 Created move, which copies 1 topic/,
  )
  t.match(await milena('mirrors promote move'), /^0 Promoted 1 topic of move.*\nCopied groups: none/)
  t.match(await milena(`mirrors check ${from} client.properties`), /^1 .*error: topic orders: the name is taken/s)
  t.match(
    await milena('mirrors describe move'),
    /^0 .*State: +promoted.*ACLs: +with their patterns\nQuotas: +yes.*Progress: +100%.*orders-0 +2 +2 +0 +2 +0\n/s,
  )
  t.equal(await milena('mirrors delete move'), '0 Deleted move. Its topics stay.\n')
  t.equal(await milena('mirrors describe move'), '5 milena: there is no mirror move\n')
})
