// The two ways to get the environment for an AWS SDK, against a real broker.

import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import t from 'tap'
import { Broker } from '../../broker/assembly/broker.ts'
import type { SqsEnvironment } from '../../client/aws/sqs-environment.ts'
import { sourceCommand } from '../clients/built.ts'
import { signedHeaders } from '../service/api/sqs/sqs-client.ts'

const PASSWORD = 'password of the admin'

async function listQueues(variables: SqsEnvironment): Promise<number> {
  const url = new URL(variables.AWS_ENDPOINT_URL_SQS)
  const key = { access: variables.AWS_ACCESS_KEY_ID, secret: variables.AWS_SECRET_ACCESS_KEY }
  const headers = signedHeaders(key, url.host, 'ListQueues', '{}', Date.now(), {})
  const response = await fetch(url, { method: 'POST', headers, body: '{}' })
  await response.arrayBuffer()
  return response.status
}

t.test('Broker.start needs nothing but the option sqs, and warns of nothing', async (t) => {
  const written = t.capture(process.stderr, 'write', () => true)
  await using broker = await Broker.start({ sqs: true })
  t.equal(await listQueues(broker.sqsEnvironment!), 200)
  t.strictSame(written(), [])
})

t.test('milena sqs-env creates one access key, and keeps it private', async (t) => {
  const home = mkdtempSync(join(tmpdir(), 'milena-sqs-env-'))
  t.teardown(() => rmSync(home, { recursive: true, force: true }))
  const properties = { 'milena.service.admin.password': PASSWORD, 'milena.service.password.cost': 1 }
  await using broker = await Broker.start({ sqs: true, properties })
  const command = [...sourceCommand(join(import.meta.dirname, '../..')), 'sqs-env', '--service', broker.serviceUrls[0]!]
  const env = { XDG_CONFIG_HOME: home, MILENA_PASSWORD: PASSWORD }
  const run = async (...more: string[]) =>
    (await promisify(execFile)(process.execPath, [...command, ...more], { env })).stdout
  const variables: SqsEnvironment = JSON.parse(await run('--json'))
  t.equal(await listQueues(variables), 200)
  const lines = Object.entries(variables).map(([name, value]) => `export ${name}='${value}'\n`)
  t.equal(await run(), lines.join(''))
  t.equal(statSync(join(home, 'milena', 'sqs-keys.json')).mode & 0o777, 0o600)
})

t.test('the commands take a list of nodes, and say when the key of the variables is stale', async (t) => {
  const home = mkdtempSync(join(tmpdir(), 'milena-jobs-env-'))
  t.teardown(() => rmSync(home, { recursive: true, force: true }))
  const properties = { 'milena.service.admin.password': PASSWORD, 'milena.service.password.cost': 1 }
  await using broker = await Broker.start({ sqs: true, properties })
  const url = broker.serviceUrls[0]!
  const stale = {
    MILENA_SERVICE: `${url}/no-route, ${url.slice(7)}/\r`,
    MILENA_ACCESS_KEY: 'OLD',
    MILENA_SECRET_KEY: 'x',
  }
  const run = (variables: object, ...words: string[]) => {
    const env = { XDG_CONFIG_HOME: home, MILENA_PASSWORD: PASSWORD, ...variables }
    return promisify(execFile)(process.execPath, [...sourceCommand(join(import.meta.dirname, '../..')), ...words], {
      env,
    })
  }
  await t.rejects(run(stale, 'queues', 'list'), { stderr: /the access key in MILENA_ACCESS_KEY/ })
  const { stdout, stderr } = await run(stale, 'jobs-env', '--json')
  t.match(stderr, /refuses the access key in MILENA_ACCESS_KEY/)
  const fresh = JSON.parse(stdout)
  t.equal(fresh.MILENA_SERVICE, `${url}/no-route,${url}`)
  t.strictSame({ ...(await run(fresh, 'jobs-env', '--json')) }, { stdout, stderr: '' })
  t.equal(JSON.parse((await run(fresh, 'sqs-env', '--json')).stdout).AWS_ENDPOINT_URL_SQS, url)
})
