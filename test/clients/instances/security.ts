// TLS, logins and disk encryption of an instance, and what even its initial user may not do.

import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createAcls } from '../../../client/admin/acls.ts'
import { alterConfigs, describeConfigs } from '../../../client/admin/configs.ts'
import { setScramPassword } from '../../../client/admin/scram.ts'
import { createTopic as createWireTopic } from '../../../client/admin/topics.ts'
import { WireClient } from '../../../client/connection/wire-client.ts'
import { realHost } from '../../../host/real/host.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { INSTANCE_ERROR } from '../../../service/api/dms/instances/errors.ts'
import { SERVICE_USER } from '../../../service/instances/definition.ts'
import { Authority } from '../../harness/certificates.ts'
import { eventually, retried } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import type { Report } from '../harness.ts'
import { consume, createTopic, kafkaOf, PASSWORD, produce } from './kafka.ts'
import { OFTEN, ROOT, Service } from './service.ts'

const SECRET_TEXT = 'a-record-that-no-disk-may-show'
const CLUSTER_DENIED = { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }
const ALL_BROKERS = { type: 'broker', name: '' } as const
const ONCE = { retry: { retries: 0 } }

export async function security(report: Report): Promise<void> {
  const keys = mkdtempSync(join(tmpdir(), 'milena-keys-'))
  using cleanUp = new DisposableStack()
  cleanUp.defer(() => rmSync(keys, { recursive: true }))
  writeFileSync(join(keys, 'master.key'), randomBytes(32).toString('base64'))
  const properties = [`milena.encryption.key.file=${keys}/master.key`]
  await using service = await Service.start({ command: milenaCommand(ROOT), properties })
  const { api } = service
  const node = service.nodes[0]!
  const keyId: string = (await api.ok('POST', '/v1.0/{p}/kms/create-key', { key_alias: 'disks' })).key_info.key_id
  const logins = { ssl_enable: true, access_user: 'root', password: PASSWORD }
  const instance = await api.create({ name: 'safe', ...logins, disk_encrypted_enable: true, disk_encrypted_key: keyId })
  const id: string = instance.instance_id
  const ca: string = await api.ok('GET', `/instances/${id}/certificate`)
  const plain = (password: string) => ({ mechanism: 'plain', username: 'root', password }) as const
  const kafka = kafkaOf(instance, { ssl: { ca }, sasl: { ...plain(PASSWORD), mechanism: 'scram-sha-512' } })
  const host = realHost()
  const wire = (user: string, password: string, port: number = instance.port) => {
    const security = { tls: { trusted: [ca] }, sasl: { mechanism: 'PLAIN', user, password } } as const
    const client = new WireClient(host, { bootstrap: [{ host: '127.0.0.1', port }], security })
    cleanUp.defer(() => client.close())
    return client
  }
  const root = wire('root', PASSWORD)

  await report.check('clients need the downloaded authority and the password, by SCRAM or PLAIN', async () => {
    await createTopic(kafka, 'orders')
    await produce(kafkaOf(instance, { ssl: { ca }, sasl: plain(PASSWORD) }), 'orders', [SECRET_TEXT])
    assert.deepEqual(await consume(kafka, 'orders'), [SECRET_TEXT])
    const send = (config: object) => produce(kafkaOf(instance, { ...ONCE, ...config }), 'orders', ['refused'])
    await assert.rejects(send({ ssl: true, sasl: plain(PASSWORD) }), /certificate/)
    await assert.rejects(send({ ssl: { ca }, sasl: plain('Wrong-password-1') }), /authentication failed/i)
    await assert.rejects(send({ ssl: { ca } }), /Closed connection/)
  })

  await report.check('no disk shows a record, a password or a private key', async () => {
    // A running broker can rename a file after its directory was listed.
    const files = await retried(async () =>
      readdirSync(service.directory, { recursive: true, withFileTypes: true })
        .filter((one) => one.isFile())
        .map(({ parentPath, name }) => ({ parentPath, name, bytes: readFileSync(join(parentPath, name)) })),
    )
    assert.ok(files.some(({ parentPath, name }) => parentPath.endsWith('orders-0') && name.endsWith('.log')))
    for (const { parentPath, name, bytes } of files) {
      for (const text of [SECRET_TEXT, PASSWORD, 'PRIVATE KEY', 'clear:']) {
        assert.ok(!bytes.includes(text), `${parentPath}/${name} holds ${text}`)
      }
    }
    const inTheClear = { name: 'clear', configs: { 'milena.encryption.enable': 'false' } }
    await assert.rejects(createWireTopic(root, inTheClear), { errorCode: ErrorCode.INVALID_CONFIG })
  })

  await report.check('the initial user cannot lift a limit or act as a broker, whatever ACLs it makes', async () => {
    const everything = { principal: 'User:root', host: '*', operation: 'all', permission: 'allow' } as const
    const cluster = { resourceType: 'cluster', resourceName: 'kafka-cluster', patternType: 'literal' } as const
    await createAcls(root, [{ ...everything, ...cluster }])
    await assert.rejects(alterConfigs(root, ALL_BROKERS, { 'milena.limit.partitions': '9999' }), CLUSTER_DENIED)
    await assert.rejects(alterConfigs(root, { type: 'broker', name: '0' }, { 'num.io.threads': '9' }), CLUSTER_DENIED)
    assert.partialDeepStrictEqual(await root.send('UnregisterBroker', { brokerId: 0 }), CLUSTER_DENIED)
    const internal = { name: '__transaction_state', partitions: 1000 }
    await assert.rejects(createWireTopic(root, internal), { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
  })

  await report.check("no user gets the service's identity, or its secrets", async () => {
    const configs = await describeConfigs(root, { type: 'broker', name: '0' })
    const secrets = configs.filter(({ name }) => /jaas\.config|encryption\.key$|keystore\.key|scram\.boot/.test(name))
    assert.deepEqual([...new Set(secrets.map(({ value }) => value))], [null])
    const internalPort = Number(/\d+$/.exec(configs.find(({ name }) => name === 'listeners')!.value!))
    await setScramPassword(root, SERVICE_USER, PASSWORD)
    for (const user of ['root', SERVICE_USER]) {
      await assert.rejects(wire(user, PASSWORD, internalPort).send('ListGroups', {}), { kind: 'authentication' })
    }
    await assert.rejects(
      alterConfigs(wire(SERVICE_USER, PASSWORD), ALL_BROKERS, { 'log.retention.ms': '1' }),
      CLUSTER_DENIED,
    )
  })

  await report.check('a new password replaces the old one, also on open connections', async () => {
    await root.send('ListGroups', {})
    await api.fails(INSTANCE_ERROR.password, 'POST', `/instances/${id}/password`, { new_password: 'weakweak' })
    await api.ok('POST', `/instances/${id}/password`, { new_password: 'Another-password-2' })
    await assert.rejects(wire('root', PASSWORD).send('ListGroups', {}), { kind: 'authentication' })
    await assert.rejects(root.send('ListGroups', {}), { kind: 'authentication' })
  })

  await report.check('without its key the instance does not start; with it, it has its records', async () => {
    const deletion = await api.call('POST', '/v1.0/{p}/kms/schedule-key-deletion', { key_id: keyId, pending_days: '7' })
    assert.match(JSON.stringify(deletion.body), /the instance safe/)
    await api.ok('POST', '/v1.0/{p}/kms/disable-key', { key_id: keyId })
    const { results } = await api.ok('POST', '/instances/action', { action: 'restart', instances: [id] })
    assert.match(results[0].reason, /is disabled/)
    process.kill(node.brokerPids(id)[0]!, 'SIGTERM')
    await eventually(
      'the failed start',
      async () => /is disabled/.test((await api.status(id, 'ERROR')).status_reason),
      OFTEN,
    )
    await api.ok('POST', '/v1.0/{p}/kms/enable-key', { key_id: keyId })
    await api.status(id, 'RUNNING')
    const renewed = kafkaOf(instance, { ssl: { ca }, sasl: plain('Another-password-2') })
    assert.deepEqual(await consume(renewed, 'orders'), [SECRET_TEXT])
    await api.remove(id)
  })

  await report.check("the operator's certificate, and the project's default key", async () => {
    const { key, chain, authority } = new Authority().issue('CN=operator')
    writeFileSync(join(keys, 'store.pem'), key + chain)
    writeFileSync(join(keys, 'authority.pem'), authority)
    await node.kill('SIGTERM')
    await node.start([
      `milena.instances.ssl.keystore.location=${keys}/store.pem`,
      `milena.instances.ssl.authority.location=${keys}/authority.pem`,
    ])
    const own = await api.create({ name: 'operators', ...logins, disk_encrypted_enable: true })
    assert.partialDeepStrictEqual(own, { disk_encrypted: true, disk_encrypted_key: '' })
    assert.equal(await api.ok('GET', `/instances/${own.instance_id}/certificate`), authority.trim())
    await createTopic(kafkaOf(own, { ssl: { ca: authority }, sasl: plain(PASSWORD) }), 'orders')
  })
}
