// What has to go on working around a dynamic quorum: the list of problems, the recovery of metadata, further cores and
// dedicated instances.

import assert from 'node:assert/strict'
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { eventually } from '../../harness/until.ts'
import { expect, refuse, run } from '../harness.ts'
import { useBootstrapServers, votersOf } from './dynamic-site.ts'
import { listed, milena } from './repairs.ts'
import { type Site, sparePort, WAIT } from './site.ts'

/** The PATH of a node whose etcd breaks as soon as the node has saved that it is joining, until `flag` is removed. */
async function pathWithBrokenEtcd(site: Site, id: number, flag: string): Promise<string> {
  const [folder, program] = [join(site.root, 'bin'), (await run('which', ['etcd'])).trim()]
  const isBroken = `[ -e '${flag}' ] && /bin/grep -qs joining '${site.path(id, 'milena-quorum', 'voter.json')}'`
  mkdirSync(folder)
  writeFileSync(flag, '')
  writeFileSync(join(folder, 'etcd'), `#!/bin/sh\n${isBroken} && exit 1\nexec '${program}' "$@"\n`, { mode: 0o755 })
  const others = process.env['PATH']!.split(delimiter).filter((one) => !existsSync(join(one, 'etcd')))
  return [folder, ...others].join(delimiter)
}

export const problems = (site: Site) => {
  useBootstrapServers(site)
  const voters = votersOf(site)
  const flag = join(site.root, 'broken')
  return {
    'a voter that cannot join is a problem, with its reason': async () => {
      await site.start(1, 2, 3)
      await site.launch(4, {}, { PATH: await pathWithBrokenEtcd(site, 4, flag) }).ready(WAIT.limitMs)
      // The explanation also has to come through the brokers that forward the request.
      const addAt = (id: number) =>
        voters.failure('--bootstrap', `127.0.0.1:${site.clientPort(id)}`, 'cluster', 'voters', 'add', 4)
      for (const output of await Promise.all([1, 2, 3].map(addAt))) expect(output, /goes on joining by itself/)
      assert.equal((await site.etcd(1, 'cluster/member/list')).members.length, 3)
      await listed(site, /voter_down.*voter 4.*etcd --version failed/s)
      await site.write('meanwhile')
    },
    'it joins by itself once the reason has gone': async () => {
      rmSync(flag)
      await voters.are(1, 2, 3, 4)
      await eventually('no problem', async () => !/voter_down/.test((await milena(site, 'problems')).output), WAIT)
    },
    'nodes whose settings name a retired voter are a problem': async () => {
      await voters.command('remove', 3, '--yes')
      await site.stop('SIGTERM', 3)
      await listed(
        site,
        new RegExp(`voter_settings_stale.*nothing responds at 127.0.0.1:${site.controllerPort(3)}`, 's'),
      )
      refuse((await milena(site, 'problems')).output, /voter_down/)
    },
  }
}

export const dynamicRecovery = (site: Site) => {
  useBootstrapServers(site)
  site.brokerIds = [1, 2, 3, 4]
  const voters = votersOf(site)
  const clusterId = async () => (await site.admin((admin) => admin.describeCluster())).clusterId
  return {
    'milena metadata recover gives a new dynamic quorum its metadata, and the observer follows': async () => {
      await site.start(1, 2, 3, 4)
      await site.write('before')
      await site.checkWhole()
      const before = await clusterId()
      await site.stop('SIGTERM', 1, 2, 3, 4)
      for (const id of [1, 2, 3, 4]) site.wipe(id, 'milena-quorum')
      site.launch(4)
      await Promise.all([1, 2, 3].map((id) => site.launch(id).printed(/milena metadata recover/, WAIT.limitMs)))
      const recover = () => site.command(['metadata', 'recover', site.file(1), '--yes'])
      expect(await eventually('the recovery', recover, WAIT), /Recovered the metadata/)
      await site.ready(1, 2, 3, 4)
      assert.equal(await clusterId(), before)
      await site.write('after')
      await site.checkWhole()
    },
    'the observer can be added to the new quorum': async () => {
      await voters.command('add', 4)
      await voters.are(1, 2, 3, 4)
    },
  }
}

/** Gives the quorum of nodes 1 to 3 to the controllers 4 and 5. Those nodes go on as observers. */
async function moveQuorum(site: Site): Promise<void> {
  const voters = votersOf(site)
  await site.start(4, 5)
  for (const id of [4, 5]) await voters.command('add', id)
  for (const id of [1, 2, 3]) await voters.command('remove', id, '--yes')
  await voters.are(4, 5)
}

export const dynamicCores = (site: Site) => {
  site.settings = (id) => (id <= 3 ? { 'milena.cores': '2', 'milena.cores.port.step': '4' } : {})
  useBootstrapServers(site)
  const checkCores = async (topic: string) => {
    await site.admin((admin) => admin.createTopics({ topics: [{ topic, numPartitions: 12 }], waitForLeaders: false }))
    const messages = Array.from({ length: 12 }, (_, partition) => ({ partition, value: topic }))
    await site.withClient(
      (kafka) => kafka.producer(),
      (producer) => producer.send({ topic, messages }),
    )
    await site.admin(async (admin) => {
      const [{ partitions }] = (await admin.fetchTopicMetadata({ topics: [topic] })).topics
      assert.equal(new Set(partitions.flatMap(({ isr }) => isr)).size, 6)
    })
  }
  return {
    'further cores take new partitions after all the first voters have been removed': async () => {
      await site.start(1, 2, 3)
      await checkCores('before')
      await moveQuorum(site)
      await checkCores('after')
    },
    'they start again as part of an observer': async () => {
      await site.stop('SIGTERM', 1)
      await site.start(1)
      await checkCores('restarted')
    },
  }
}

export const dynamicInstances = (site: Site) => {
  const password = 'Admin-secret-1'
  const service = (id: number) => ({
    'milena.service.listeners': `http://127.0.0.1:${sparePort(id)}`,
    'milena.service.admin.password': password,
  })
  site.settings = (id) => (id <= 3 ? service(id) : {})
  useBootstrapServers(site)
  return {
    'an instance serves after all the first voters have been removed': async () => {
      await site.start(1, 2, 3)
      const profile = ['--service', `127.0.0.1:${sparePort(1)}`, '--user', 'admin', '--password', '--use']
      await site.command(['profiles', 'set', 'local', ...profile], { input: password })
      await eventually('the service', () => site.command(['instances', 'list', '--json']), WAIT)
      await site.command(['instances', 'create', 'shop', '--open', '--bandwidth', '20', '--storage', '10'])
      const shop = JSON.parse(await site.command(['instances', 'describe', 'shop', '--json']))
      const bootstrap = ['--bootstrap', shop.kafka_private_connect_address]
      await moveQuorum(site)
      await eventually('a new topic', () => site.command([...bootstrap, 'topics', 'create', 'orders']), WAIT)
      await site.command([...bootstrap, 'produce', 'orders'], { input: 'teapot\n' })
      expect(await site.command([...bootstrap, 'consume', 'orders', '--until', 'end']), /teapot/)
      await site.stop('SIGTERM', 1, 2, 3)
    },
  }
}
