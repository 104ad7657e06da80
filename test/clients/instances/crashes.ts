// Brokers and nodes that are killed, and creations that cannot succeed. The node runs from the build.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { renameSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { INSTANCE_ERROR } from '../../../service/api/dms/instances/errors.ts'
import { eventually } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { milenaCommand } from '../built.ts'
import type { Report } from '../harness.ts'
import { consume, createTopic, kafkaOf, produce } from './kafka.ts'
import { FIRST_PORT, OFTEN, ROOT, Service } from './service.ts'

export async function crashes(report: Report): Promise<void> {
  await using service = await Service.start({ command: milenaCommand(ROOT) })
  const { api } = service
  const node = service.nodes[0]!
  const instance = await api.create({ name: 'durable' })
  const id: string = instance.instance_id
  const kafka = kafkaOf(instance)
  await createTopic(kafka, 'orders')
  await produce(kafka, 'orders', ['kept'])
  const isBack = async () => {
    assert.equal((await api.status(id, 'RUNNING')).port, instance.port)
    assert.deepEqual(await consume(kafka, 'orders'), ['kept'])
  }
  const killNode = async () => {
    await node.kill('SIGKILL')
    await eventually('the end of its brokers', () => node.brokerPids().length === 0, OFTEN)
  }

  await report.check('a broker that is killed comes back', async () => {
    const [pid] = node.brokerPids()
    process.kill(pid!, 'SIGKILL')
    await eventually('another process', () => node.brokerPids().some((other) => other !== pid), OFTEN)
    await isBack()
  })

  await report.check('a node that is killed in a creation takes its brokers along, and then finishes it', async () => {
    const { instance_id: newId } = await api.ok('POST', '/instances', { name: 'interrupted', ssl_enable: false })
    await eventually('its process', () => node.brokerPids(newId).length > 0, { pollMs: 1 })
    await killNode()
    await node.start()
    await api.status(newId, 'RUNNING')
    await isBack()
    await api.remove(newId)
  })

  await report.check('a lost directory is an error, and not an empty instance', async () => {
    await node.kill('SIGTERM')
    assert.deepEqual(node.brokerPids(), [])
    renameSync(node.instancesPath, `${node.instancesPath}.away`)
    await node.start()
    assert.match((await api.status(id, 'ERROR')).status_reason, /is missing/)
    renameSync(`${node.instancesPath}.away`, node.instancesPath)
    await isBack()
  })

  await report.check('a node that is killed in a deletion finishes it', async () => {
    // The suspended broker of the earlier process holds the directory, so the deletion cannot end before the kill.
    const [pid] = node.brokerPids()
    process.kill(pid!, 'SIGSTOP')
    await node.kill('SIGKILL')
    await node.start()
    const deletion = Promise.allSettled([api.call('DELETE', `/instances/${id}`)])
    await api.status(id, 'DELETING')
    await node.kill('SIGKILL')
    await deletion
    assert.deepEqual(node.directories(), [id])
    process.kill(pid!, 'SIGCONT')
    await node.start()
    await api.gone(id)
    assert.deepEqual([node.brokerPids(), node.directories()], [[], []])
  })

  await report.check('ports that are taken are skipped, and a node has a quota', async () => {
    const first = FIRST_PORT === 0 ? await reservePorts(10) : FIRST_PORT + 10
    await using others = new AsyncDisposableStack()
    for (let port = first + 2; port < first + 10; port++) {
      await once(others.use(createServer()).listen(port, '127.0.0.1'), 'listening')
    }
    await node.kill('SIGTERM')
    await node.start([`milena.instances.ports=${first}-${first + 9}`, 'milena.instances.max.per.node=1'])
    const { instance_id, port } = await api.create({ name: 'squeezed' })
    assert.ok(port === first || port === first + 1)
    assert.match(
      await api.fails(INSTANCE_ERROR.quota, 'POST', '/instances', { name: 'another', ssl_enable: false }),
      /run 1 instances/,
    )
    await api.remove(instance_id)
  })

  await report.check('a creation whose broker cannot start fails with the reason, and leaves nothing', async () => {
    const store = join(service.directory, 'not-a-store')
    writeFileSync(store, 'nothing')
    await node.kill('SIGTERM')
    await node.start([`milena.instances.ssl.keystore.location=${store}`])
    const order = { name: 'doomed', access_user: 'root', password: 'Good-password-1' }
    const { instance_id } = await api.ok('POST', '/instances', order)
    assert.match((await api.status(instance_id, 'CREATEFAILED')).status_reason, /not-a-store/)
    assert.deepEqual([node.brokerPids(), node.directories()], [[], []])
    assert.equal((await api.ok('GET', '/instances?include_failure=false')).instance_num, 0)
    await api.ok('POST', '/instances/action', { action: 'delete', all_failure: 'kafka' })
    await api.gone(instance_id)
  })
}
