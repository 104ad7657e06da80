// Rotating the certificate authority under a running instance of two brokers, through the command line.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { promisify } from 'node:util'
import { eventually } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import type { Report } from '../harness.ts'
import { connected, createTopic, kafkaOf, PASSWORD, produce } from './kafka.ts'
import { OFTEN, ROOT, Service } from './service.ts'

const certificatesIn = (bundle: string) => bundle.match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----\n/g) ?? []

function isTrusted(address: string, ca: string): Promise<boolean> {
  const [host, port] = address.split(':')
  return new Promise((resolve, reject) => {
    const socket = connect({ host, port: Number(port), ca, rejectUnauthorized: false }, () => {
      resolve(socket.authorized)
      socket.destroy()
    }).on('error', reject)
  })
}

export async function authority(report: Report): Promise<void> {
  await using cleanUp = new AsyncDisposableStack()
  const command = milenaCommand(ROOT)
  const properties = ['broker.session.timeout.ms=9000', 'offsets.topic.replication.factor=2']
  const service = cleanUp.use(await Service.start({ command, properties, nodes: [['node.id=1'], ['node.id=2']] }))
  const { api, nodes } = service
  const secrets = async (...words: string[]) => {
    const env = { MILENA_TOKEN: api.token, MILENA_PROFILES_FILE: join(service.directory, 'profiles.json') }
    const all = [...command, 'secrets', ...words, '--service', api.url, '--json']
    return JSON.parse((await promisify(execFile)(process.execPath, all, { env })).stdout)
  }
  const order = { name: 'rotated', broker_num: 2, storage_space: 10, access_user: 'root', password: PASSWORD }
  const instance = await api.create(order)
  const path = `/instances/${instance.instance_id}`
  const brokers: string[] = instance.kafka_private_connect_address.split(',')
  const download = (): Promise<string> => api.ok('GET', `${path}/certificate`)
  const sasl = { mechanism: 'plain', username: 'root', password: PASSWORD } as const
  const kafka = (ca: string) => kafkaOf({ connect_address: '', port: 0 }, { brokers, ssl: { ca }, sasl })
  const trustOf = (ca: string) => Promise.all(brokers.map((address) => isTrusted(address, ca)))
  const issuedBy = (ca: string) =>
    eventually('new certificates', async () => !(await trustOf(ca)).includes(false), { pollMs: 200 })
  const pids = () => nodes.flatMap((node) => node.brokerPids())
  const firstPids = pids()
  const old = await download()
  await createTopic(kafka(old), 'orders')

  await report.check('in the overlap the download is a bundle, and old clients go on', async () => {
    assert.equal((await secrets('rotate-authority', '--dry-run')).dry_run, true)
    assert.equal(await download(), old)
    const { bundle } = await secrets('rotate-authority', '--overlap', '1d')
    assert.equal(await download(), bundle)
    assert.deepEqual([certificatesIn(bundle).length, certificatesIn(bundle)[0]], [2, old])
    assert.equal((await api.call('POST', '/milena/v1/instance-authority/rotate')).status, 409)
    await produce(kafka(old), 'orders', ['old'])
  })

  await report.check('after it the brokers have new certificates, and a client of the bundle never fails', async () => {
    const bundle = await download()
    await secrets('finish-rotation')
    const hasChanged = async () => {
      assert.deepEqual(await trustOf(bundle), [true, true])
      return !(await trustOf(old)).includes(true)
    }
    for (let poll = 0; !(await hasChanged()); poll++) {
      assert.ok(poll < 1000, 'the brokers keep their certificates')
      await produce(kafka(bundle), 'orders', ['meanwhile'])
    }
    await issuedBy(certificatesIn(bundle)[1]!)
  })

  await report.check('an overlap ends by itself', async () => {
    const { bundle } = await secrets('rotate-authority', '--overlap', '2s')
    await issuedBy(certificatesIn(bundle)[1]!)
  })

  await report.check('after a leak only the new authority is left, also between the brokers', async () => {
    const before = await download()
    const { bundle } = await secrets('rotate-authority', '--end-previous')
    assert.equal(certificatesIn(bundle).length, 1)
    await issuedBy(bundle)
    assert.deepEqual(await trustOf(before), [false, false])
    assert.deepEqual(pids(), firstPids)
    // A restarted broker has to connect anew to the one that has kept running.
    process.kill(firstPids[1]!, 'SIGKILL')
    await eventually('a new process', () => pids().length === 2 && !pids().includes(firstPids[1]!), OFTEN)
    await api.status(instance.instance_id, 'RUNNING')
    await eventually(
      'both replicas',
      async () => {
        await produce(kafka(bundle), 'orders', ['new'])
        const { topics } = await connected(kafka(bundle).admin(), (one) =>
          one.fetchTopicMetadata({ topics: ['orders'] }),
        )
        return topics[0]!.partitions.every(({ isr }) => isr.length === 2)
      },
      OFTEN,
    )
    await api.ok('GET', `${path}/management/topics/orders`)
  })

  await report.check('the command ends all tokens', async () => {
    assert.deepEqual(await secrets('rotate-token-key', '--end-previous'), { previous_valid_until: null })
    assert.equal((await api.call('GET', path)).status, 401)
  })
}
