// A cluster of release 0.8 moves from a separate etcd to voters, as docs/guides/upgrade.md describes it.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { copyFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { base64 } from '../../../broker/controller/backends/etcd/client.ts'
import { RealEtcd } from '../../broker/controller/backends/etcd/real-etcd.ts'
import { Authority, pemProperties } from '../../harness/certificates.ts'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { eventually, retried } from '../../harness/until.ts'
import { buildRelease } from '../../release/builds.ts'
import { milenaCommand } from '../built.ts'
import { expect, refuse } from '../harness.ts'
import { serversOf } from './dynamic-site.ts'
import { type Site, sparePort, WAIT } from './site.ts'

const PASSWORD = 'Admin-secret-1'
const WAITS = /has yet to come from the separate etcd: run milena cluster move-from-etcd/

const released = async () => ({ command: milenaCommand(await buildRelease('latest')) })

/** The steps that the suites share. `etcdSettings` say how a node reaches the separate etcd. */
function stepsOf(site: Site, etcdSettings: () => object) {
  const old = (id: number) => ({
    'process.roles': undefined,
    'controller.quorum.voters': undefined,
    'controller.quorum.bootstrap.servers': undefined,
    'controller.listener.names': undefined,
    listeners: `INSIDE://127.0.0.1:${site.clientPort(id)}`,
    ...etcdSettings(),
  })
  const oldFile = (more = {}) => {
    const path = join(site.root, 'old.properties')
    copyFileSync(site.file(1, { ...old(1), ...more }), path)
    return path
  }
  const launchMove = (etcd: string, ...more: string[]) =>
    new MilenaProcess(['cluster', 'move-from-etcd', site.file(1), '--etcd', etcd, ...more], { cwd: site.root })
  const move = async (exitCode: number, etcd: string, ...more: string[]) => {
    const command = launchMove(etcd, ...more)
    assert.equal(await command.exited(), exitCode, command.output)
    return command.output
  }
  const startOnEtcd = async (...ids: number[]) => {
    const release = await released()
    await Promise.all(ids.map((id) => site.launch(id, old(id), {}, release).ready(WAIT.limitMs)))
  }
  const startWaiting = (...ids: number[]) => Promise.all(ids.map((id) => site.launch(id).printed(WAITS, WAIT.limitMs)))
  return { old, oldFile, launchMove, move, startOnEtcd, startWaiting }
}

/** Passes calls on to etcd, until one of them names `key`. */
async function relayUntil(url: string, key: string) {
  const reached = Promise.withResolvers<void>()
  const server = createServer(async (request, response) => {
    const body = await text(request)
    if (body.includes(`"${base64(key)}"`)) return reached.resolve()
    const forwarded = await fetch(url + request.url, { method: 'POST', body })
    response.writeHead(forwarded.status).end(await forwarded.text())
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  return { url: `http://127.0.0.1:${server.address().port}`, reached: reached.promise }
}

/** Node 4 becomes only a broker. Node 5 is forgotten. */
export const fromEtcd = (site: Site) => {
  let etcd: RealEtcd
  let instance: string[] = []
  const { old, oldFile, launchMove, move, startOnEtcd, startWaiting } = stepsOf(site, () => ({
    'milena.etcd.endpoints': etcd.endpoints,
    'milena.cluster.name': 'shop',
  }))
  const service = (id: number) => ({
    'milena.service.listeners': `http://127.0.0.1:${sparePort(id)}`,
    'milena.service.admin.password': PASSWORD,
  })
  site.brokerIds = [1, 2, 3, 4, 5]
  site.settings = (id) => (id <= 3 ? service(id) : {})
  const stored = () => etcd.ctl('get', '/milena/shop/head', '/milena/shop/log0')
  return {
    'a cluster with a name and an instance runs on a separate etcd': async () => {
      etcd = await RealEtcd.start()
      site.cleanUps.push(() => etcd.stop())
      await startOnEtcd(1, 2, 3)
      await site.write('before')
      const profile = ['--service', `127.0.0.1:${sparePort(1)}`, '--user', 'admin', '--password', '--use']
      await site.command(['profiles', 'set', 'local', ...profile], { input: PASSWORD })
      await eventually('the service', () => site.command(['instances', 'list', '--json']), WAIT)
      await site.command(['instances', 'create', 'mall', '--open', '--bandwidth', '20', '--storage', '10'])
      const mall = JSON.parse(await site.command(['instances', 'describe', 'mall', '--json']))
      instance = ['--bootstrap', mall.kafka_private_connect_address]
      await eventually('its topic', () => site.command([...instance, 'topics', 'create', 'orders']), WAIT)
      await site.command([...instance, 'produce', 'orders'], { input: 'teapot\n' })
      await startOnEtcd(4, 5)
      await etcd.ctl('put', '/other/application', 'secret')
    },
    'a dry run works while it serves, and names what is wrong': async () => {
      await retried(async () =>
        expect(await move(0, oldFile(), '--dry-run'), /1 dedicated instance can move/, /Restart/),
      )
      expect(await move(1, etcd.endpoints, '--dry-run'), /\/milena\/default\/ in etcd holds no metadata: check --etcd/)
      expect(await move(1, oldFile()), /start all voters, and repeat this/)
    },
    'nothing moves while a node still uses etcd': async () => {
      await site.stop('SIGTERM', 1, 2, 3, 4)
      await startWaiting(1, 2, 3, 4)
      await retried(async () => expect(await move(1, oldFile()), /the cluster still has a controller in etcd/))
      refuse(await stored(), /:moved/)
    },
    'the nodes can go back until the keys are marked': async () => {
      await site.stop('SIGTERM', 1, 2, 3, 4)
      await startOnEtcd(1, 2, 3, 4)
      await site.write('back')
      await site.stop('SIGTERM', 1, 2, 3, 4)
      await startWaiting(1, 2, 3, 4)
    },
    'all processes crash during the copy': async () => {
      site.nodes.get(5)!.kill('SIGSTOP')
      await eventually('no controller', async () => (await etcd.ctl('get', '/milena/shop/leader')) === '', WAIT)
      const relay = await relayUntil(etcd.endpoints, '/milena/shop/move')
      const command = launchMove(oldFile({ 'milena.etcd.endpoints': relay.url }))
      await Promise.race([relay.reached, command.exited().then(() => assert.fail(command.output))])
      await Promise.all([command.stop('SIGKILL'), site.stop('SIGKILL', 1, 2, 3, 4), etcd.killAll()])
      await etcd.restartAll()
      await startWaiting(1, 2, 3, 4)
      expect(await move(0, oldFile(), '--dry-run'), /is marked for the move, but has not been copied yet/)
    },
    'the same command finishes the move, and the waiting nodes go on': async () => {
      expect(await move(0, oldFile()), /and of 1 dedicated instance has moved to the voters/)
      await site.ready(1, 2, 3, 4)
      site.brokerIds = [1, 2, 3, 4]
      expect(await move(0, oldFile()), /has moved to the voters/)
      assert.equal((await site.etcd(1, 'kv/range', { key: base64('/other/application') })).kvs, undefined)
    },
    'the instance has its records, and a controller': async () => {
      await eventually('a new topic', () => site.command([...instance, 'topics', 'create', 'later']), WAIT)
      expect(await site.command([...instance, 'consume', 'orders', '--until', 'end']), /teapot/)
    },
    'a forgotten node neither leads, nor starts, nor recovers the old keys, with either release': async () => {
      const marked = await stored()
      const isMarked = /has a move marker, because the cluster has moved to voters/
      site.nodes.get(5)!.kill('SIGCONT')
      await site.nodes.get(5)!.printed(isMarked, WAIT.limitMs)
      await site.stop('SIGKILL', 5)
      const file = site.file(5, old(5))
      for (const [build, refusal] of [
        [await released(), isMarked],
        [{}, /milena cluster move-from-etcd/],
      ]) {
        for (const words of [
          ['serve', file],
          ['metadata', 'recover', file, '--from', '5', '--yes'],
        ]) {
          const command = new MilenaProcess(words, { cwd: site.root, ...build })
          assert.notEqual(await command.exited(), 0, command.output)
          expect(command.output, refusal)
        }
      }
      assert.equal(await stored(), marked)
    },
    'it joins with the new settings, and nothing waits for a confirmation': async () => {
      site.brokerIds = [1, 2, 3, 4, 5]
      await etcd.killAll()
      await site.start(5)
      await site.write('after')
      await site.checkWhole()
      const problems = ['problems', '--bootstrap', `127.0.0.1:${site.clientPort(1)}`, '--json']
      await retried(async () => refuse(await site.command(problems), /metadata|confirm|voter/), WAIT)
    },
  }
}

/** The nodes have two cores, and become a dynamic quorum. */
export const fromSecuredEtcd = (site: Site) => {
  let etcd: RealEtcd
  const authority = new Authority()
  const file = (name: string, content: string) => {
    writeFileSync(join(site.root, name), content)
    return join(site.root, name)
  }
  const client = authority.issue('O=milena')
  const { oldFile, move, startOnEtcd, startWaiting } = stepsOf(site, () => ({
    'milena.etcd.endpoints': etcd.endpoints,
    'milena.etcd.user': 'milena',
    'milena.etcd.password': 'etcd-secret',
    ...pemProperties(client, 'milena.etcd.'),
  }))
  site.settings = (id) => ({
    ...serversOf(site, [1, 2, 3]),
    ...pemProperties(authority.issue(`CN=node-${id}`)),
    'listener.security.protocol.map': 'INSIDE:PLAINTEXT,CONTROLLER:SSL',
    'listener.name.controller.ssl.client.auth': 'required',
    'milena.cores': '2',
    'milena.cores.port.step': '4',
  })
  const trusted = file('trusted', authority.certificate)
  const tls = [`--cacert=${trusted}`, `--cert=${file('cert', client.chain)}`, `--key=${file('key', client.key)}`]
  return {
    'a cluster runs on an etcd with TLS, and a login that has only its own keys': async () => {
      const { chain, key } = authority.issue('CN=etcd')
      const own = [`--cert-file=${file('etcd-cert', chain)}`, `--key-file=${file('etcd-key', key)}`]
      etcd = await RealEtcd.start({ scheme: 'https', flags: [...own, `--trusted-ca-file=${trusted}`] })
      site.cleanUps.push(() => etcd.stop())
      for (const words of [
        'user add root:root',
        'user grant-role root root',
        'role add milena',
        'role grant-permission milena --prefix readwrite /milena/default/',
        'user add milena:etcd-secret',
        'user grant-role milena milena',
        'auth enable',
      ]) {
        await etcd.ctl(...tls, ...words.split(' '))
      }
      await startOnEtcd(1, 2, 3)
      await site.write('before')
      await site.stop('SIGTERM', 1, 2, 3)
      await startWaiting(1, 2, 3)
    },
    'a wrong login and a damaged log stop the command before it marks the keys': async () => {
      expect(await move(1, oldFile({ 'milena.etcd.password': 'wrong' })), /authentication failed/)
      const ctl = (...words: string[]) => etcd.ctl(...tls, '--user=root:root', ...words)
      const head = (await ctl('get', '/milena/default/head', '--print-value-only')).trim()
      await ctl('put', '/milena/default/head', head.replace(/:\d+:/, ':999999:'))
      expect(await move(1, oldFile()), /in etcd is damaged/)
      await ctl('put', '/milena/default/head', head)
    },
    'it moves, and serves after a restart without etcd': async () => {
      await retried(async () => expect(await move(0, oldFile()), /has moved to the voters/), WAIT)
      await site.ready(1, 2, 3)
      await site.write('after')
      await site.stop('SIGTERM', 1, 2, 3)
      await etcd.killAll()
      await site.start(1, 2, 3)
      await site.admin(async (admin) => assert.equal((await admin.describeCluster()).brokers.length, 6))
      await site.checkWhole()
    },
    'new voters do not get the marked keys, which are out of date': async () => {
      await site.stop('SIGTERM', 1, 2, 3)
      await etcd.restartAll()
      for (const id of [1, 2, 3]) site.wipe(id, 'milena-quorum')
      await Promise.all([1, 2, 3].map((id) => site.launch(id).printed(/the voters lack metadata/, WAIT.limitMs)))
      expect(await move(1, oldFile()), /marked for a move to other voters/)
    },
  }
}

/** The cluster has a name, which its nodes' copies record and which voters cannot have. */
function namedCluster(site: Site) {
  let etcd: RealEtcd
  const steps = stepsOf(site, () => ({ 'milena.etcd.endpoints': etcd.endpoints, 'milena.cluster.name': 'shop' }))
  const start = async () => {
    etcd = await RealEtcd.start()
    site.cleanUps.push(() => etcd.stop())
    await steps.startOnEtcd(1, 2, 3)
    await site.write('before')
    return etcd
  }
  return { ...steps, start }
}

export const fromLostEtcd = (site: Site) => {
  const { start, startWaiting } = namedCluster(site)
  return {
    "without their etcd, the nodes' copies bring the metadata to the voters": async () => {
      const etcd = await start()
      await site.stop('SIGTERM', 1, 2, 3)
      await etcd.killAll()
      await startWaiting(1, 2, 3)
      expect(await site.command(['metadata', 'recover', site.file(2), '--yes']), /Recovered the metadata/)
      await site.ready(1, 2, 3)
      await site.checkWhole()
    },
  }
}

/** Nodes 4 to 6 are the voters of another cluster, which waits for its own move. */
export const fromEtcdChecks = (site: Site) => {
  let etcd: RealEtcd
  const { start, oldFile, move, startOnEtcd, startWaiting } = namedCluster(site)
  const head = async () => (await etcd.ctl('get', '/milena/shop/head', '--print-value-only')).trim()
  return {
    'the voters of another cluster do not get the metadata': async () => {
      etcd = await start()
      await site.stop('SIGTERM', 1, 2, 3)
      site.brokerIds = [1, 2, 3, 4, 5, 6]
      site.voterIds = [4, 5, 6]
      const other = stepsOf(site, () => ({ 'milena.etcd.endpoints': etcd.endpoints }))
      await other.startOnEtcd(4)
      await site.stop('SIGTERM', 4)
      for (const id of [5, 6]) site.launch(id)
      await other.startWaiting(4)
      expect(await move(1, oldFile()), /the voters are those of cluster \S+, but this node belongs to/)
      refuse(await head(), /:moved/)
      await site.stop('SIGKILL', 4, 5, 6)
      site.brokerIds = site.voterIds = [1, 2, 3]
    },
    'an etcd that lacks what only other nodes have seen is not marked': async () => {
      const earlier = await head()
      await startOnEtcd(2, 3)
      await site.stop('SIGTERM', 2, 3)
      const latest = await head()
      await etcd.ctl('put', '/milena/shop/head', earlier)
      await startWaiting(1, 2, 3)
      expect(await move(1, oldFile()), /lacks metadata that the nodes have seen/)
      assert.equal(await head(), earlier)
      await etcd.ctl('put', '/milena/shop/head', latest)
    },
    'two nodes serve after all have crashed at the end of the move, and the third fills a new disk': async () => {
      expect(await move(0, oldFile()), /has moved to the voters/)
      await Promise.all([site.stop('SIGKILL', 1, 2, 3), etcd.killAll()])
      site.wipe(1)
      await site.start(2, 3)
      await site.start(1)
      await site.write('after')
      await site.checkWhole()
    },
  }
}
