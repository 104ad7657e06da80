// The guide's way from the latest release's chart on a separate etcd to today's chart, on the pods and without load.
//
//   node --conditions=milena-source test/deploy/kubernetes/from-etcd.ts own | external

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, run } from '../../clients/harness.ts'
import { Authority } from '../../harness/certificates.ts'
import { Child } from '../../harness/child.ts'
import { retried } from '../../harness/until.ts'
import { RELEASES } from '../../release/builds.ts'
import { chartOf, pathOf } from './control-plane.ts'
import { BROKERS, ROUTER } from './release.ts'
import { startScenario } from './scenario.ts'

const variant = process.argv[2]
if (variant !== 'own' && variant !== 'external') throw new Error('usage: from-etcd.ts own | external')
const { root, release, step, finish } = await startScenario(`from-${variant}-etcd`, { hasEarlierImage: true })
const { plane, nodes } = release

const ETCD_OBJECTS = 'statefulset,service,configmap,pdb'
const OF_ETCD = '--selector=app.kubernetes.io/instance=milena,app.kubernetes.io/component=etcd'
const OLD_FILE = '/var/lib/milena/etcd.properties'
const FILE = '/etc/milena/config/server.properties'
const REFUSAL = /keeps its metadata in a separate etcd/

const earlierChart = await chartOf(RELEASES.latest, root)
const earlier = (verb: 'install' | 'upgrade', ...more: string[]) =>
  release.helm(verb, ['--set=image.tag=earlier', ...more], 0, earlierChart)

/** `before` and `during` are the values before the move and during it. */
async function ownEtcd() {
  return {
    before: 'etcd.replicas=1',
    during: 'metadata=voters',
    keep: () => plane.kubectl('default', ['annotate', ETCD_OBJECTS, OF_ETCD, 'helm.sh/resource-policy=keep']),
    remove: () => plane.kubectl('default', ['delete', `${ETCD_OBJECTS},pvc`, OF_ETCD]),
  }
}

/** It needs TLS, a client certificate and a login, each of which the chart takes from a Secret. */
async function externalEtcd() {
  const authority = new Authority()
  const server = authority.issue('O=etcd', { hosts: [ROUTER] })
  const client = authority.issue('O=milena')
  const write = (name: string, text: string) => {
    writeFileSync(join(root, name), text)
    return join(root, name)
  }
  const [ca, cert, key] = [write('ca', server.authority), write('cert', server.chain), write('key', server.key)]
  const url = `https://${ROUTER}:2379`
  // With a trusted CA, etcd demands a certificate. --client-cert-auth would also take it in place of the login.
  const etcd = new Child('etcd', [
    ...[`--data-dir=${join(root, 'etcd')}`, `--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
    ...[`--trusted-ca-file=${ca}`, `--cert-file=${cert}`, `--key-file=${key}`],
  ])
  const ctl = (...words: string[]) =>
    run('etcdctl', [`--endpoints=${url}`, `--cacert=${ca}`, `--cert=${cert}`, `--key=${key}`, ...words])
  await retried(() => ctl('user', 'add', 'root:secret'))
  await ctl('auth', 'enable')

  const secrets = {
    ca: { 'ca.crt': server.authority },
    certificate: { 'tls.crt': client.chain, 'tls.key': client.key },
    login: { username: 'root', password: 'secret' },
  }
  for (const [kind, stringData] of Object.entries(secrets)) {
    await plane.call('POST', pathOf('default', 'secrets'), { metadata: { name: `my-${kind}` }, stringData })
  }
  const kinds = Object.keys(secrets)
  const mounts = kinds.flatMap((kind, index) => [
    `extraVolumes[${index}].name=etcd-${kind},extraVolumes[${index}].secret.secretName=my-${kind}`,
    `extraVolumeMounts[${index}].name=etcd-${kind},extraVolumeMounts[${index}].mountPath=/etc/milena/etcd-${kind}`,
  ])
  return {
    before: `etcd.external.endpoints={${url}},${kinds.map((kind) => `etcd.external.${kind}Secret=my-${kind}`)}`,
    during: `metadata=voters,${mounts}`,
    keep: async () => {},
    remove: () => etcd.stop('SIGTERM'),
  }
}

const etcd = await (variant === 'own' ? ownEtcd() : externalEtcd())
let clusterId: string

await step('the latest release runs on etcd', async () => {
  release.set('stopWaitSeconds=1,tls.enabled=false,sasl.enabled=false')
  await earlier('install', `--set=${etcd.before}`)
  await release.writeSample()
  clusterId = (await release.describe()).cluster_id
})

await step('Helm and the hook refuse the upgrade, and stop no pod', async () => {
  expect(await release.helm('upgrade', [], 1), REFUSAL)
  expect(await release.refusedSync('image.tag=next'), REFUSAL)
  expect(await release.refusedSync('image.tag=earlier'), REFUSAL)
  assert.ok(nodes.pods.every(({ name, isStopping }) => name.startsWith('milena-drain') || !isStopping))
})

async function restartAsVoters(): Promise<void> {
  await release.stopBrokers()
  await earlier('upgrade', `--set=${etcd.during}`, '--no-hooks', '--wait=hookOnly')
  await release.untilLogged(BROKERS, /move-from-etcd/)
  assert.ok(BROKERS.every((name) => !nodes.pod(name).isReady))
}

await step('brokers that are started as voters wait for the move, and can go back before it', async () => {
  assert.equal((await release.exec('milena-0', ['cp', FILE, OLD_FILE])).code, 0)
  await etcd.keep()
  await restartAsVoters()
  await release.stopBrokers()
  await plane.kubectl('default', ['delete', 'configmap', 'milena-voters'])
  await earlier('upgrade', `--set=${etcd.before}`)
  await release.untilReady()
  await release.milena(['topics', 'create', 'after-going-back'])
})

await step('the move ends the need for etcd', async () => {
  await restartAsVoters()
  const move = () => release.milena(['cluster', 'move-from-etcd', FILE, '--etcd', OLD_FILE, '--yes'])
  expect(await retried(move), /has moved to the voters/)
  await release.untilReady()
  await etcd.remove()
})

await step("today's chart upgrades the same cluster", async () => {
  await release.helm('upgrade', ['--reset-values'])
  await release.untilReady()
  assert.ok(BROKERS.every((name) => nodes.pod(name).object.spec.containers[0].image === 'milena:latest'))
  await release.untilVoters([0, 1, 2])
  assert.equal((await release.describe()).cluster_id, clusterId)
  expect(await release.milena(['topics', 'list']), /after-going-back/)
  await release.assertSample()
  await release.logIn()
})

await step('a rollback to a revision on etcd is refused', async () => {
  await plane.helm('default', ['rollback', 'milena', '1'], { exitCode: 1, timeoutMs: 600_000 })
  expect(release.takeDrainFailure(), /keeps its metadata with voters/)
})

await finish()
