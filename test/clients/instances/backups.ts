// Instances that save themselves in their cluster's bucket, and come back after the loss of every disk.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { callBackups } from '../../../client/admin/backups.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { eventually } from '../../harness/until.ts'
import type { Report } from '../harness.ts'
import { consume, createTopic, kafkaOf, PASSWORD, produce } from './kafka.ts'
import { type Json, Service } from './service.ts'

const BACKUPS = '/milena/v1/backups'
const SECRET = 'a record of the tenant'
const POLL = { pollMs: 500, limitMs: 180_000 }

export const backups = (report: Report): Promise<void> => disaster(report, false)
export const backupsInCluster = (report: Report): Promise<void> => disaster(report, true)

async function disaster(report: Report, isCluster: boolean): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const directory = mkdtempSync(join(tmpdir(), 'milena-instance-bucket-'))
  cleanUp.defer(() => rmSync(directory, { recursive: true }))
  const [bucket, key] = [join(directory, 'bucket'), join(directory, 'key')]
  mkdirSync(bucket)
  writeFileSync(key, randomBytes(32).toString('base64'), { mode: 0o600 })
  const properties = [
    'milena.backup.enable=true',
    `milena.remote.url=file://${bucket}`,
    `milena.encryption.key.file=${key}`,
    'remote.log.manager.task.interval.ms=1500',
    ...(isCluster ? ['broker.session.timeout.ms=9000'] : []),
  ]
  const nodes = (isCluster ? [1, 2, 3] : [1]).map((id) => [`node.id=${id}`])
  const service = cleanUp.use(await Service.start({ properties, nodes }))
  let { api } = service
  const order = { name: 'saved', broker_num: 2, access_user: 'root', password: PASSWORD }
  const instance = await api.create({ ...order, disk_encrypted_enable: isCluster })
  const id = instance.instance_id
  const ca: string = await api.ok('GET', `/instances/${id}/certificate`)
  const kafka = kafkaOf(instance, {
    brokers: instance.kafka_private_connect_address.split(','),
    ssl: { ca },
    sasl: { mechanism: 'plain', username: 'root', password: PASSWORD },
  })
  const running = () =>
    eventually(
      'the restore',
      async () => {
        const { status, status_reason } = await api.ok('GET', `/instances/${id}`)
        assert.equal(status, 'RUNNING', `${status_reason}\n${service.nodes[0]!.output.slice(-2000)}`)
        return true
      },
      POLL,
    )

  await report.check('the instance is saved, and the bucket has nothing of it in the clear', async () => {
    await createTopic(kafka, 'orders', 2)
    await produce(kafka, 'orders', [SECRET])
    const hasRecords = (point: Json) => point.download_size > 0 && point.complete_time === point.time
    const points = async () => (await api.ok('GET', `${BACKUPS}/instances/${id}/points`)).points
    await eventually('a point with the record', async () => (await points()).some(hasRecords), POLL)
    await eventually('a backup without risks', async () => (await api.ok('GET', BACKUPS)).risks.length === 0, POLL)
    await produce(kafka, 'orders', [SECRET])
    assert.equal((await api.ok('POST', `${BACKUPS}/points`)).omissions, undefined)
    await Promise.all(service.nodes.map((node) => node.kill('SIGKILL')))
    await eventually(
      'the end of the brokers',
      () => service.nodes.every((node) => node.brokerPids().length === 0),
      POLL,
    )
    const files = readdirSync(bucket, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
    assert.ok(files.every(({ parentPath, name }) => !readFileSync(join(parentPath, name)).includes(SECRET)))
  })

  await report.check(
    'it is restored with its cluster, at the same address and with the same login and CA',
    async () => {
      for (const node of service.nodes) {
        for (const path of [node.dataPath, node.instancesPath]) rmSync(path, { recursive: true, force: true })
      }
      await Promise.all(service.nodes.map((node) => node.start(['milena.remote.restore=true'])))
      api = await service.apiAt(0)
      await running()
      assert.equal(service.nodes.flatMap((node) => node.brokerPids(id)).length, isCluster ? 2 : 1)
      assert.deepEqual(await consume(kafka, 'orders'), [SECRET, SECRET], 'with the record just before the point')
    },
  )

  const clientOf = (address: string, security = {}) => {
    const [host, port] = address.split(/[:,]/)
    const client = new WireClient(realHost(), {
      bootstrap: [{ host, port: Number(port) }],
      security,
      clientId: 'test',
    })
    return cleanUp.adopt(client, () => client.close())
  }
  const login = { tls: { trusted: [ca] }, sasl: { mechanism: 'PLAIN', user: 'root', password: PASSWORD } }
  const tenant = () => clientOf(instance.kafka_private_connect_address, login)
  const hold = async () => (await callBackups(tenant(), 'status'))!.restore

  await report.check("the cluster's confirmation ends the instance's hold", async () => {
    assert.equal(await hold(), 'unconfirmed')
    const operator = clientOf((await api.ok('GET', '/milena/v1/overview')).bootstrap_servers[0])
    const preview = async () => (await callBackups(operator, 'pending'))!.instances!
    await eventually("the instance's report", async () => (await preview())[0]!.deletions !== null, POLL)
    assert.deepEqual(await preview(), [{ id, deletions: { topicCount: 0, expiredCount: 0, excessSize: 0 } }])
    await callBackups(operator, 'confirm')
    await eventually('the end of the hold', async () => (await hold()) === null, POLL)
  })

  await report.check('it is restored alone when only its own directories are lost', async () => {
    const restore = () => api.call('POST', `${BACKUPS}/instances/${id}/restore`, {})
    assert.match(JSON.stringify((await restore()).body), /brokers are all down/)
    for (const node of service.nodes) {
      const pids = node.brokerPids(id)
      for (const pid of pids) process.kill(pid, 'SIGSTOP')
      rmSync(node.instancesPath, { recursive: true, force: true })
      for (const pid of pids) process.kill(pid, 'SIGKILL')
    }
    await eventually('the beginning of the restore', async () => (await restore()).status === 204, POLL)
    await running()
    assert.deepEqual(await consume(kafka, 'orders'), [SECRET, SECRET])
    assert.equal(await hold(), 'unconfirmed')
    await api.ok('POST', `${BACKUPS}/instances/${id}/confirmation`)
    await eventually('the end of the hold', async () => (await hold()) === null, POLL)
  })
}
