// A cluster starts from the files of release 0.3, which are then upgraded as docs/guides/upgrade-older.md says.
// It must then pass the checks of a new cluster, renew its certificates, and notice disks that are not mounted.

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { connect } from 'node:tls'
import { HOSTS, mq, stepTitle } from '../../clients/cluster/operator.ts'
import { ADMIN_KCAT, checkAudit, checkEtcdAccess, NOT_MOUNTED } from '../../clients/cluster/secured-checks.ts'
import { expect } from '../../clients/harness.ts'
import { KafkaTools } from '../../clients/java/kafka.ts'
import { retried } from '../../harness/until.ts'
import { startSite } from './site.ts'

// This may download Kafka's jars, which the private network could not.
const tools = { 'kafka-acls': (await KafkaTools.resolve()).commandLine('kafka-acls') }
const site = await startSite('files-of-0.3', HOSTS, { earlier: 'third', tools })
const { cwd, fleet, bash, asAdmin, follow, on, step } = site

const metricsOf = async (host: string) => (await fetch(`http://${host}:9644/metrics`)).text()

await step('the servers are installed with the files of 0.3', async () => {
  await follow('deploy.md', stepTitle(2), (script) => `earlier-${script.replace('--metadata voters', '')}`)
  await follow('deploy.md', stepTitle(4))
})

await step('the files are upgraded', async () => {
  for (const host of HOSTS) await fleet.allowRootLogin(fleet.get(host))
  await follow('upgrade-older.md', 'Upgrading the files of milena init')
})

await step("etcd refuses a certificate of the cluster's CA on both ports", () =>
  checkEtcdAccess(site, fleet.get(mq(1)).machine),
)

await step('the doctor finds no problem', () => retried(() => asAdmin('milena doctor --production')))

for (const title of [...[6, 7].map(stepTitle), 'Renewing certificates']) {
  const withLogin = (script: string) => `export MILENA_PROFILES_FILE=prod/admin/profiles.json\n${script}`
  await step(`as printed: ${title}`, () => follow('deploy.md', title, withLogin))
}

await step("Kafka's own tool logs in with the administrator's file", () => {
  const login = `--bootstrap-server ${mq(1)}:9092 --command-config prod/admin/client.properties`
  return retried(() => bash(`kafka-acls ${login} --add --allow-principal User:bob --operation read --topic letters`))
})

await step('a denial is recorded in the audit log, and a changed record is found', () => checkAudit(site))

await step('as printed: Rotating the master key', () => follow('deploy.md', 'Rotating the master key'))

await step('the renewed certificates are in use', async () => {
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
  expect(await bash(`${ADMIN_KCAT} -C -e -q -t orders`), /^hello$/m)
})

await step('neither a node nor a member of etcd starts while its disk is not mounted', async () => {
  const logs = (unit: string, line: RegExp) =>
    retried(async () => expect(await on(mq(3), `journalctl -o cat -n 20 -u ${unit}`), line))
  const startEmpty = (unit: string) =>
    on(mq(3), `systemctl stop ${unit}; mv /var/lib/${unit} /var/lib/${unit}-disk; systemctl start --no-block ${unit}`)
  await startEmpty('milena')
  await logs('milena', NOT_MOUNTED)
  assert.equal(await on(mq(3), 'ls -A /var/lib/milena'), '')
  await on(mq(3), 'sed -i /data$/d /etc/milena/state/known-dirs; systemctl restart milena')
  await retried(() => bash(`curl -fsS http://${mq(3)}:9644/readyz`))
  await startEmpty('etcd')
  await logs('etcd', /has already been bootstrapped/)
})
await site.end()
