// Two nodes compete for ids while `_schemas` is led by Apache Kafka, by the latest release, and by one of them.
//
//   node --conditions=milena-source test/clients/registry/other-leaders.ts

import assert from 'node:assert/strict'
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Broker } from '../../../broker/assembly/broker.ts'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { buildRelease, serve, stop } from '../../release/builds.ts'
import { freePorts } from '../brokers.ts'
import { Report } from '../harness.ts'
import { startKafka } from '../java/kafka.ts'

const LEADERS = { 'Apache Kafka': 1, 'the latest release': 2, 'a node with a registry': 3 }
const COUNT = 40

const directory = mkdtempSync(join(tmpdir(), 'milena-registry-'))
const [port, controllerPort] = await freePorts(2)
mkdirSync(join(directory, 'kafka'))
const kafka = await startKafka(join(directory, 'kafka'), port!, controllerPort!, ['broker.session.timeout.ms=120000'])
const role = { 'process.roles': 'broker', 'controller.quorum.bootstrap.servers': `127.0.0.1:${controllerPort}` }
const roleWords = Object.entries(role).map((pair) => pair.join('='))
const released = await serve(
  await buildRelease('latest'),
  ['--listen', '127.0.0.1:0', 'node.id=2', ...roleWords],
  directory,
)
const admin = new PeerClient(realHost({ logLevel: 'warn' }), { host: '127.0.0.1', port: released.port }, 'admin')
const report = new Report('registry')

async function call(url: string, body?: object) {
  const request = body && {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(body),
  }
  const response = await fetch(url, request)
  const text = await response.text()
  assert.equal(response.status, 200, text)
  return JSON.parse(text)
}

for (const [index, [name, leader]] of Object.entries(LEADERS).entries()) {
  await report.check(`competing registrations get different ids while ${name} leads`, async () => {
    const topic = `_schemas${leader}`
    const ids = [10 * index + 3, 10 * index + 4]
    const properties = (id: number) => ({ ...role, 'node.id': id, 'milena.registry.topic': topic })
    await using first = await Broker.start({ registry: true, properties: properties(ids[0]!) })
    await using second = await Broker.start({ registry: true, properties: properties(ids[1]!) })
    const assignments = [{ partitionIndex: 0, brokerIds: leader === 3 ? [ids[0]!, 1] : [leader, ids[0]!] }]
    const topics = [{ name: topic, numPartitions: -1, replicationFactor: -1, assignments, configs: [] }]
    assert.equal((await admin.send('CreateTopics', { topics, timeoutMs: 60_000 })).topics[0]!.errorCode, 0)
    const urls = [first.registryUrls[0]!, second.registryUrls[0]!]
    const register = async (number: number): Promise<number> => {
      const schema = JSON.stringify({ type: 'int', number })
      const { id } = await call(`${urls[number % 2]}/subjects/s/versions`, { schema })
      assert.deepEqual(await call(`${urls[1 - (number % 2)]}/schemas/ids/${id}`), { schema })
      return id
    }
    const numbers = Array.from({ length: COUNT }, (_, number) => number + 1)
    const issued = await Promise.all(numbers.map(register))
    assert.deepEqual(new Set(issued), new Set(numbers))
    assert.deepEqual(await call(`${urls[0]}/subjects/s/versions`), numbers)
  })
}

admin.close()
await stop(released, 'SIGKILL')
kafka.kill('SIGKILL')
await kafka.exited()
rmSync(directory, { recursive: true })
process.stdout.write(`registry: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
