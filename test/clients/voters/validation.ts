// Schema validation on three voters with further cores, through the commands and the REST API.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { frame } from '../../../schemas/framing.ts'
import { eventually } from '../../harness/until.ts'
import { expect } from '../harness.ts'
import { type Site, sparePort, WAIT } from './site.ts'

const PASSWORD = 'Admin-secret-1'
const CONTENT = 'milena.value.content.validation'
const REGISTRY = { 'milena.registry.listeners': `http://127.0.0.1:${sparePort(5)}` }
const PARTITIONS = [0, 1, 2, 3, 4, 5]

const at = (site: Site, id = 1) => ['--bootstrap', `127.0.0.1:${site.clientPort(id)}`]

async function register(subject: string): Promise<number> {
  const url = `${REGISTRY['milena.registry.listeners']}/subjects/${subject}/versions`
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"schema":"\\"int\\""}' }
  return await eventually('a registration', async () => (await (await fetch(url, request)).json()).id, WAIT)
}

/** Resolves to whether the value is stored. Other errors than a refusal are retried. */
const isStored = (site: Site, topic: string, partition: number, value: Uint8Array) =>
  site.withClient(
    (kafka) => kafka.producer({ allowAutoTopicCreation: false }),
    (producer) =>
      producer.send({ topic, messages: [{ partition, value }] }).then(
        () => true,
        (error) => (error.type === 'INVALID_RECORD' ? false : Promise.reject(error)),
      ),
  )

export const validation = (site: Site) => {
  let id = 0
  const checkPartitions = async () => {
    for (const partition of PARTITIONS) {
      const stored = []
      for (const value of [frame(id, Buffer.of(2)), Buffer.from('plain'), frame(id, Buffer.of(128))]) {
        stored.push(await isStored(site, 'orders', partition, value))
      }
      assert.deepEqual(stored, [true, false, false], `partition ${partition}`)
    }
  }
  const rest = async (method: string, path: string, body?: object) => {
    const base = `http://127.0.0.1:${sparePort(4)}`
    const headers = { 'content-type': 'application/json' }
    const user = { name: 'admin', password: PASSWORD, domain: { name: 'Default' } }
    const auth = { identity: { methods: ['password'], password: { user } }, scope: { domain: { name: 'Default' } } }
    const login = await fetch(`${base}/v3/auth/tokens`, { method: 'POST', headers, body: JSON.stringify({ auth }) })
    const token = { 'x-auth-token': login.headers.get('x-subject-token') }
    const response = await fetch(`${base}/milena/v1${path}`, {
      method,
      headers: { ...headers, ...token },
      body: JSON.stringify(body),
    })
    return `${response.status} ${await response.text()}`
  }
  return {
    'every core of every voter validates a topic from a resource file': async () => {
      const web = {
        ...REGISTRY,
        'milena.service.listeners': `http://127.0.0.1:${sparePort(4)}`,
        'milena.service.admin.password': PASSWORD,
        'milena.http.listeners': `http://127.0.0.1:${sparePort(6)}`,
      }
      site.settings = (node) => ({ 'milena.cores': '2', 'milena.cores.port.step': '4', ...(node === 1 && web) })
      await site.start(1, 2, 3)
      await site.admin(async (admin) => assert.equal((await admin.describeCluster()).brokers.length, 6))
      id = await register('orders-value')
      const file = `${site.root}/resources.yaml`
      writeFileSync(
        file,
        `version: 1\ntopics:\n  - name: orders\n    partitions: 6\n    configs:\n      ${CONTENT}: true\n`,
      )
      await site.command([...at(site), 'apply', file])
      await checkPartitions()
      const metrics = await (await fetch(`http://127.0.0.1:${sparePort(6)}/metrics`)).text()
      expect(metrics, /^milena_schema_refused_batches_total\{.*topic="orders",reason="bad_content".*\} 1$/m)
    },
    "the console's routes offer the configs, and refuse a bad message with its reason": async () => {
      expect(await rest('GET', '/topics/orders/configs'), /confluent\.key\.schema\.validation/)
      expect(
        await rest('POST', '/topics/orders/messages', { value: 'plain' }),
        /^400 .*does not begin with a schema id/,
      )
      expect(await rest('POST', '/topics/orders/messages', { value: { encoding: 'schema', data: '5' } }), /^20/)
      const configs = [{ name: 'confluent.key.schema.validation', value: 'true' }]
      expect(await rest('PATCH', '/topics/orders/configs', { configs }), /^20/)
    },
    'the rule holds after all nodes were killed, and without the node that serves the registry': async () => {
      await site.stop('SIGKILL', 1, 2, 3)
      await site.start(1, 2, 3)
      await checkPartitions()
      await site.stop('SIGTERM', 1)
      await checkPartitions()
      await site.stop('SIGTERM', 2, 3)
    },
  }
}
