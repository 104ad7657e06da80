// milena apply and embedded brokers with the file of the guide, on real sockets.

import { execFile } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { Broker, Cluster } from '../../broker/index.ts'
import { sourceCommand } from '../clients/built.ts'
import { signedHeaders } from '../service/api/sqs/sqs-client.ts'

const root = join(import.meta.dirname, '../..')
const [EXAMPLE, ...MORE] = readFileSync(join(root, 'docs/guides/declare.md'), 'utf8').match(/(?<=```yaml\n)[^`]+/g)!
const GUIDE = EXAMPLE + MORE.find((text) => text.startsWith('acls:'))
const PASSWORD = 'password of the admin'
const SECRET = 'secret of the shop'
const PROPERTIES = {
  'milena.service.admin.password': PASSWORD,
  'milena.service.password.cost': 1,
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS;User:admin',
}

const home = mkdtempSync(join(tmpdir(), 'milena-apply-'))
const path = join(home, 'resources.yaml')
t.teardown(() => rmSync(home, { recursive: true, force: true }))
writeFileSync(join(home, 'shop-password.txt'), `${SECRET}\n`)
process.env['SHOP_SECRET_KEY'] = SECRET

async function sqs(service: string, operation: string, input: object) {
  const [url, body] = [new URL(service), JSON.stringify(input)]
  const headers = signedHeaders({ access: 'test', secret: SECRET }, url.host, operation, body, Date.now(), {})
  const response = await fetch(url, { method: 'POST', headers, body })
  return { status: response.status, ...((await response.json()) as object) }
}

async function sendAndReceive(service: string) {
  const { QueueUrl } = await sqs(service, 'GetQueueUrl', { QueueName: 'payments.fifo' })
  await sqs(service, 'SendMessage', { QueueUrl, MessageBody: 'paid', MessageGroupId: 'a', MessageDeduplicationId: '1' })
  return (await sqs(service, 'ReceiveMessage', { QueueUrl, WaitTimeSeconds: 20 })).Messages?.[0].Body
}

t.test('milena apply shows and makes the difference, and refuses before it changes anything', async (t) => {
  await using broker = await Broker.start({ sqs: true, properties: PROPERTIES })
  const service = broker.serviceUrls[0]!
  const command = [...sourceCommand(root), 'apply', path, '--service', service, '--bootstrap', broker.bootstrap]
  const env = { XDG_CONFIG_HOME: home, MILENA_PASSWORD: PASSWORD, SHOP_SECRET_KEY: SECRET }
  const apply = (text: string, ...options: string[]) => {
    writeFileSync(path, text)
    return new Promise<{ code: unknown; stdout: string; stderr: string }>((resolve) =>
      execFile(process.execPath, [...command, ...options], { env }, (error, stdout, stderr) => {
        t.notMatch(stdout + stderr, SECRET)
        resolve({ code: error?.code ?? 0, stdout, stderr })
      }),
    )
  }
  const preview = await apply(GUIDE, '--dry-run')
  t.match(preview, { code: 0, stdout: /^create topic orders: partitions 6/, stderr: 'Would make 12 changes.' })
  t.match(await sqs(service, 'ListQueues', {}), { status: 403 })

  const wrong = GUIDE.replace('7d', 'a week')
    .replace('queue: failed-jobs', 'queue: x')
    .replace('write', 'alter-configs, cluster-action')
  const refused = await apply(wrong)
  t.match(
    refused.stderr,
    /yaml:6: .*retention.ms.*\n.*yaml:10: there is no queue x\n.*yaml:23: no request.*\n.*nothing/,
  )
  t.not(refused.code, 0)

  t.match(await apply(GUIDE), { code: 0, stdout: preview.stdout })
  t.equal(await sendAndReceive(service), 'paid')

  const changed = GUIDE.replace(
    '7d',
    '1000\n      cleanup.policy: compact, delete\n      min.cleanable.dirty.ratio: 0.50',
  )
    .replace('partitions: 6', 'partitions: 7')
    .replace(
      'attempts: 5',
      'attempts: 6\n    retention_seconds: 60\n    fair: true\n    backoff: { initial_delay: 5, jitter: 0.1 }',
    )
    .replace('- name: workers', '- name: workers\n      - { name: audit, tags: [b, a], tag_type: and }')
  t.match(await apply(changed), { code: 2, stdout: /^$/, stderr: /yaml:6: .*would lose.*\n.*yaml:12: .*would lose/ })
  const { changes } = JSON.parse((await apply(changed, '--allow-data-loss', '--set-passwords', '--json')).stdout)
  t.strictSame(
    changes.map(({ action, type, name, loses_records }) => [action, type, name, loses_records]),
    [
      ['update', 'topic', 'orders', false],
      ['update', 'topic', 'orders', true],
      ['update', 'queue', 'jobs', true],
      ['create', 'group', 'jobs/audit', false],
      ['update', 'scram-user', 'shop', false],
    ],
  )
  t.strictSame(JSON.parse((await apply(changed, '--json')).stdout), { changes: [], notes: [], dry_run: false })

  const piped = promisify(execFile)(
    process.execPath,
    command.flatMap((word) => (word === path ? ['-f', '-'] : word)),
    { env },
  )
  piped.child.stdin!.end(`version: 1
queues:
- { name: jobs, backoff: { initial_delay: 2s } }
- { name: ${'n'.repeat(80)}, defaults: sqs }`)
  t.match(
    (await piped).stdout,
    /"initial_delay":2000,[^}]*"jitter":0.1.*\ncreate queue n{80}: .*expire true, groups sqs/,
  )
})

t.test('an embedded broker and an embedded cluster have the queues and the key when they have started', async (t) => {
  const properties = { ...PROPERTIES, 'milena.resources.file': path }
  writeFileSync(path, GUIDE)
  await using broker = await Broker.start({ sqs: true, properties })
  t.equal(await sendAndReceive(broker.serviceUrls[0]!), 'paid')
  const service = { 'milena.service.listeners': 'http://127.0.0.1:0' }
  await using cluster = await Cluster.start({ properties: { ...properties, ...service } })
  t.equal(await sendAndReceive(cluster.serviceUrls[0]!), 'paid')
})
