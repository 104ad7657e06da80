// Runs the commands of docs/guides/deploy.md as they are printed, on three servers in a private network. Needs root,
// iproute2, Debian's etcd, promtool, curl and kcat.
// With --long, one of Kafka's own tools logs in too, and the certificates are renewed. With --upgrade, the cluster
// starts from the files of release 0.3, which are then upgraded as docs/guides/upgrade.md says.
// routine-jobs.ts runs the guide's other jobs.
//
//   node --conditions=milena-source test/clients/secured-cluster.ts [--long] [--upgrade]

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { retried } from '../harness/until.ts'
import { buildRelease } from '../release/builds.ts'
import { sectionsOf, startGuideSite } from './cluster/guide-site.ts'
import { isInsidePrivateNetwork, rerunInPrivateNetwork } from './cluster/network.ts'
import { expect } from './harness.ts'
import { KafkaTools } from './java/kafka.ts'

const HOSTS = [1, 2, 3].map((number) => `mq${number}.example.com`)

const isLong = process.argv.includes('--long')
// This may download Kafka's jars, which the private network could not.
const tools = isLong ? await KafkaTools.resolve() : null
const earlier = process.argv.includes('--upgrade') ? await buildRelease('third') : null
if (!isInsidePrivateNetwork()) process.exit(await rerunInPrivateNetwork())

const site = await startGuideSite(
  'secured-cluster',
  HOSTS,
  earlier,
  tools && { 'kafka-acls': tools.commandLine('kafka-acls') },
)
const { cwd, bash, report } = site

const metricsOf = async (host: string) => (await fetch(`http://${host}:9644/metrics`)).text()

const steps = [...sectionsOf('deploy.md').keys()].filter((title) => /^\d\. /.test(title))
assert.equal(steps.length, 5, 'the steps with commands')

async function followAll(titles: readonly string[]): Promise<boolean> {
  const edit = (script: string) => (earlier ? script.replace(/^milena init prod mq1/, 'earlier-$&') : script)
  for (const title of titles) {
    if (!(await report.check(`as printed: ${title}`, () => site.follow('deploy.md', title, edit)))) return false
  }
  return true
}

const kcat = (user: string, password: string) =>
  `kcat -b ${HOSTS[1]}:9092 -X security.protocol=SASL_SSL -X ssl.ca.location=prod/admin/ca.pem ` +
  `-X sasl.mechanism=SCRAM-SHA-512 -X sasl.username=${user} -X sasl.password=${password}`
const asAdmin = kcat('admin', '$(cat prod/admin/password)')

async function checkKafkaTool(): Promise<void> {
  const login = `--bootstrap-server ${HOSTS[0]}:9092 --command-config prod/admin/client.properties`
  await retried(() => bash(`kafka-acls ${login} --add --allow-principal User:bob --operation read --topic letters`))
}

async function checkAudit(): Promise<void> {
  const produce = `echo hello | ${kcat('alice', 'alice-secret')} -P -t payments`
  await retried(async () => expect(await bash(produce, 1), /Topic authorization failed/))
  await retried(() =>
    bash(`${asAdmin} -C -e -q -t __milena_audit > audit.jsonl; grep '"denial".*"payments"' audit.jsonl`),
  )
  assert.doesNotMatch(readFileSync(join(cwd, 'audit.jsonl'), 'utf8'), /alice-secret/)
  expect(
    await bash('milena audit verify audit.jsonl'),
    /^node \d, chain \S+: records 0 to \d+/m,
    /^\d+ records, intact$/m,
  )
  expect(await bash('sed s/payments/other/ audit.jsonl | milena audit verify', 1), /does not match its hash/)
  expect(await bash('milena audit verify absent', 2), /cannot read absent/)
}

async function checkRenewal(): Promise<void> {
  const read = (path: string) => readFileSync(join(cwd, 'prod', path))
  for (const [at, host] of HOSTS.entries()) {
    const own = read(`node-${at + 1}/node.pem`)
    const forEtcd = read(`node-${at + 1}/etcd-client.pem`)
    const renewed = Object.entries({ CLIENTS: own, NODES: own, SERVICE: own, etcd: forEtcd }).map(([name, pem]) => {
      const end = new X509Certificate(pem).validToDate.getTime() / 1000
      return new RegExp(`_expiry_timestamp_seconds{listener="${name}"} ${end}$`, 'm')
    })
    await retried(async () => expect(await metricsOf(host), ...renewed))
    const socket = connect({
      host,
      port: 2379,
      servername: host,
      ca: read('keys/etcd-ca.pem'),
      key: forEtcd,
      cert: forEtcd,
    })
    await once(socket, 'secureConnect')
    const served = socket.getPeerX509Certificate()?.serialNumber
    socket.destroy()
    assert.equal(served, new X509Certificate(read(`etcd-${at + 1}/etcd.pem`)).serialNumber)
  }
  expect(await bash(`${asAdmin} -C -e -q -t orders`), /^hello$/m)
}

/** The upgrade keeps the cluster's timer for elections, so the operator follows the doctor's advice on it. */
async function upgrade(): Promise<void> {
  await site.follow('upgrade.md', 'Upgrading the files of milena init')
  const withProfile = (script: string) => bash(`MILENA_PROFILES_FILE=$PWD/prod/admin/profiles.json ${script}`)
  await retried(async () => {
    const review = await withProfile('milena doctor --production || true')
    await withProfile(/milena configs set .*recovery.wait.ms=-1/.exec(review)?.[0] ?? assert.fail(review))
  })
}

/** Asks from a member's own server, because etcd also compares a peer's address with its certificate. */
async function checkEtcdAccess(): Promise<void> {
  for (const port of [2379, 2380]) {
    const curl = `curl -sS --http1.1 --cacert /etc/etcd/ca.pem https://${HOSTS[1]}:${port}/version`
    const ask = (file: string) => bash(`ssh root@${HOSTS[0]} '${curl} --cert ${file} || echo refused'`)
    expect(await ask('/etc/etcd/etcd.pem'), /etcdserver/)
    expect(await ask('/etc/milena/node.pem'), /^refused$/m)
  }
}

async function checkUnmountedDisk(): Promise<void> {
  const onServer = (script: string) => bash(`ssh root@${HOSTS[2]} '${script}'`)
  const logs = (name: string, line: RegExp) =>
    retried(async () => expect(await onServer(`cat /var/log/${name}.log`), line))
  const startEmpty = (name: string) =>
    onServer(`systemctl stop ${name} && mv /var/lib/${name} /var/lib/${name}-disk && systemctl start ${name}`)
  await startEmpty('milena')
  await logs('milena', /data is not formatted, though this node has used it before: mount its disk/)
  assert.equal(await onServer('ls -A /var/lib/milena'), '')
  if (!isLong) return
  await onServer('sed -i /data$/d /etc/milena/state/known-dirs && systemctl start milena')
  await logs('milena', / serves /)
  await startEmpty('etcd')
  await logs('etcd', /has already been bootstrapped/)
}

if (await followAll(steps.slice(0, 2))) {
  if (earlier) await report.check('as printed: Upgrading the files of milena init', upgrade)
  await report.check("etcd refuses a certificate of the cluster's CA on both ports", checkEtcdAccess)
  // The JVM is slow to start, and the nodes take seconds to see new certificates, so other checks run meanwhile.
  const tool = tools && report.check("Kafka's own tool logs in with the administrator's file", checkKafkaTool)
  if (await followAll([...steps.slice(2), ...(isLong ? ['Renewing certificates'] : [])])) {
    await report.check('a denial is recorded in the audit log, and a changed record is found', checkAudit)
    await followAll(['Rotating the master key'])
    if (isLong) await report.check('the renewed certificates are in use', checkRenewal)
  }
  await tool
  await report.check('a node whose disk is not mounted does not start', checkUnmountedDisk)
}
await site.end()
