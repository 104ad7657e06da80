// What else has to work on voters: cores, dedicated instances, a restore, and full disks, which need root.

import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, statfsSync, writeFileSync } from 'node:fs'
import { eventually } from '../../harness/until.ts'
import { expect, refuse, run } from '../harness.ts'
import { type Site, sparePort, WAIT } from './site.ts'

const at = (site: Site, id: number) => ['--bootstrap', `127.0.0.1:${site.clientPort(id)}`]

export const cores = (site: Site) => ({
  'the further cores of voters join as brokers, also after a restart': async () => {
    site.settings = () => ({ 'milena.cores': '2', 'milena.cores.port.step': '4' })
    await site.start(1, 2, 3)
    await site.write('first')
    await site.stop('SIGTERM', 1)
    await site.write('second')
    await site.start(1)
    await site.admin(async (admin) => assert.equal((await admin.describeCluster()).brokers.length, 6))
    await site.checkWhole()
    await site.stop('SIGTERM', 1, 2, 3)
  },
})

export const instances = (site: Site) => ({
  'an instance has three brokers, and serves without one of the voters': async () => {
    const password = 'Admin-secret-1'
    site.settings = (id) => ({
      'milena.service.listeners': `http://127.0.0.1:${sparePort(id)}`,
      'milena.service.admin.password': password,
    })
    await site.start(1, 2, 3)
    const profile = ['--service', `127.0.0.1:${sparePort(1)}`, '--user', 'admin', '--password', '--use']
    await site.command(['profiles', 'set', 'local', ...profile], { input: password })
    await eventually('the service', () => site.command(['instances', 'list', '--json']), WAIT)
    await site.command(['instances', 'create', 'shop', '--open', '--bandwidth', '20', '--storage', '10'])
    const shop = JSON.parse(await site.command(['instances', 'describe', 'shop', '--json']))
    const bootstrap = ['--bootstrap', shop.kafka_private_connect_address]
    assert.equal(bootstrap[1].split(',').length, 3)
    const sockets = readdirSync(`${site.path(1)}-instances/sockets`).filter((name) => name.startsWith('voter-'))
    assert.deepEqual(sockets.sort(), ['voter-0', 'voter-1', 'voter-2'])
    await site.stop('SIGKILL', 2)
    await eventually('a new topic', () => site.command([...bootstrap, 'topics', 'create', 'orders']), WAIT)
    await site.command([...bootstrap, 'produce', 'orders'], { input: 'teapot\n' })
    expect(await site.command([...bootstrap, 'consume', 'orders', '--until', 'end']), /teapot/)
    await site.stop('SIGTERM', 1, 3)
  },
})

export const restore = (site: Site, quorum = {}) => ({
  'three empty voters that start together restore a backup': async () => {
    writeFileSync(`${site.root}/backup.key`, Buffer.alloc(32, 1).toString('base64'), { mode: 0o600 })
    const key = { 'milena.encryption.key.file': `${site.root}/backup.key` }
    const bucket = {
      ...quorum,
      ...key,
      'milena.backup.enable': 'true',
      'milena.remote.url': `file://${site.root}/bucket`,
    }
    mkdirSync(`${site.root}/bucket`)
    site.settings = () => bucket
    await site.start(1, 2, 3)
    await site.write('saved')
    await eventually('a restore point', () => site.command([...at(site, 1), 'backups', 'take']), WAIT)
    await site.stop('SIGKILL', 1, 2, 3)
    for (const id of site.voterIds) site.wipe(id)
    // Only the voters' addresses say that more nodes will come.
    const single = { 'default.replication.factor': '1', 'offsets.topic.replication.factor': '1' }
    site.settings = () => ({ ...bucket, ...single, 'min.insync.replicas': '1', 'milena.remote.restore': 'true' })
    await site.start(1, 2, 3)
    await site.command([...at(site, 2), 'backups', 'progress', '--wait'])
    await site.admin(async (admin) => {
      const { topics } = await admin.fetchTopicMetadata({ topics: ['saved'] })
      assert.equal(topics[0].partitions[0].isr.length, 3)
    })
    expect(await site.command([...at(site, 3), 'consume', 'saved', '--until', 'end']), /^saved$/m)
    await site.write('later')
    await site.stop('SIGKILL', 1, 2, 3)
    // The files still ask for the restore, for which further cores must not wait.
    for (const id of site.voterIds) site.launch(id, { 'milena.cores': '2', 'milena.cores.port.step': '4' })
    await site.ready(1, 2, 3)
    await site.checkWhole()
  },
})

export const fullDisk = (site: Site) => ({
  'when records have filled all disks, the voters restart and delete a topic': async () => {
    for (const id of site.voterIds)
      await run('mount', ['--mkdir', '-t', 'tmpfs', '-o', 'size=400M', 'none', site.path(id)])
    try {
      site.settings = () => ({ 'log.segment.delete.delay.ms': '0' })
      await site.start(1, 2, 3)
      await site.write('kept')
      const isFull = () => [...site.nodes.values()].some(({ output }) => output.includes('the disk is full'))
      const messages = [{ value: Buffer.alloc(900_000) }]
      const fill = async (producer) => {
        for (let count = 0; count < 500 && !isFull(); count++)
          await producer.send({ topic: 'large', messages, timeout: 2000 })
      }
      await site.withClient((kafka) => kafka.producer(), fill)
      const { bavail, bsize } = statfsSync(site.path(1))
      assert.ok(isFull() && bavail * bsize > 64_000_000, `${bavail * bsize} bytes are free`)
      await site.stop('SIGKILL', 1, 2, 3)
      await site.start(1, 2, 3)
      await site.admin((admin) => admin.deleteTopics({ topics: ['large'] }))
      await site.write('afterwards')
      await site.checkWhole()
      for (const { output } of site.nodes.values()) refuse(output, /etcd process has stopped/)
    } finally {
      await site.stop('SIGKILL', ...site.nodes.keys())
      for (const id of site.voterIds) await run('umount', ['--lazy', site.path(id)])
    }
  },
})
