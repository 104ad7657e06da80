// The checks of chart.ts on Secrets that outlive a change of the chart or of the tool. The chart's Job runs as a
// process, with its own arguments and service account. Linux only, as root.

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { copyFileSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { sourceCommand } from '../../clients/built.ts'
import { expect, type Report, run } from '../../clients/harness.ts'
import { RELEASES } from '../../release/builds.ts'
import { CHART, type ControlPlane, chartOf, pathOf, repository } from './control-plane.ts'

const SECRETS = ['milena-ca', 'milena-credentials', 'milena-internal-tls', 'milena-tls']
const TLS = '--set=tls.enabled=true'
const NEW_NAME = '--set=tls.extraHosts={kafka.example}'
const ACCOUNT = '/var/run/secrets/kubernetes.io/serviceaccount'

export async function checkGeneratedSecrets(report: Report, plane: ControlPlane, root: string): Promise<void> {
  const earlierChart = await chartOf(RELEASES.latest, root)

  const secretsOf = (namespace: string) => Promise.all(SECRETS.map((name) => plane.secret(namespace, name)))
  const render = (namespace: string, ...values: string[]) =>
    plane.helm(namespace, ['template', 'milena', CHART, '--no-hooks', TLS, ...values])
  const apply = (namespace: string, input: string, flags: readonly string[] = []) =>
    plane.kubectl(namespace, ['apply', '--filename=-', ...flags], { input })

  async function runJob(namespace: string, manifest: string): Promise<string> {
    const [name] = /milena-secrets-\w{8}/.exec(manifest)!
    const { spec } = (await plane.call('GET', `/apis/batch/v1/namespaces/${namespace}/jobs/${name}`)).spec.template
    const account = pathOf(namespace, 'serviceaccounts', spec.serviceAccountName)
    const folder = mkdtempSync(join(root, 'account-'))
    writeFileSync(join(folder, 'token'), (await plane.call('POST', `${account}/token`, { spec: {} })).status.token)
    writeFileSync(join(folder, 'namespace'), namespace)
    copyFileSync(join(root, 'ca.pem'), join(folder, 'ca.crt'))
    const mount = `mount -t tmpfs none /var/run; mkdir -p ${ACCOUNT}; cp "$0"/* ${ACCOUNT}; exec env "$@"`
    return run('unshare', [
      ...['--mount', 'sh', '-ec', mount, folder],
      ...[`KUBERNETES_SERVICE_HOST=${plane.host}`, `KUBERNETES_SERVICE_PORT=${plane.port}`],
      ...[process.execPath, ...sourceCommand(repository)],
      ...spec.containers[0].args.slice(1),
    ])
  }

  /** All but the certificate for clients are as before, and that one is from the same CA and has this name. */
  async function assertKept(namespace: string, before: readonly object[], host: string): Promise<void> {
    const [ca, credentials, internal, tls] = await secretsOf(namespace)
    assert.deepEqual([ca, credentials, internal], before.slice(0, 3))
    assert.equal(tls!['ca.crt'], ca!['ca.crt'])
    const [certificate, authority] = [new X509Certificate(tls!['tls.crt']!), new X509Certificate(ca!['ca.crt']!)]
    assert.ok(certificate.checkIssued(authority) && certificate.verify(authority.publicKey))
    assert.ok(certificate.checkHost(host), host)
  }

  await report.check('without a cluster each rendering is the same, and a Job fills the Secrets once', async () => {
    await plane.createNamespace('rendered')
    const manifest = await render('rendered')
    assert.equal(await render('rendered'), manifest)
    assert.doesNotMatch(await apply('rendered', manifest), /would violate/)
    assert.deepEqual(await secretsOf('rendered'), [{}, {}, {}, {}])
    await runJob('rendered', manifest)
    const secrets = await secretsOf('rendered')
    assert.equal(Buffer.from(secrets[1]!['master-key']!, 'base64').length, 32)
    for (const flags of [[], ['--server-side', '--force-conflicts']]) await apply('rendered', manifest, flags)
    await runJob('rendered', manifest)
    assert.deepEqual(await secretsOf('rendered'), secrets)

    const renamed = await render('rendered', NEW_NAME)
    await apply('rendered', renamed)
    await runJob('rendered', renamed)
    await assertKept('rendered', secrets, 'kafka.example')
  })

  await report.check("the Job may read and patch the chart's Secrets, and no others", async () => {
    const ask = (words: string, exitCode: number) => {
      const as = '--as=system:serviceaccount:rendered:milena-secrets'
      return plane.kubectl('rendered', ['auth', 'can-i', as, ...words.split(' ')], { exitCode })
    }
    await ask('patch secret/milena-tls', 0)
    for (const words of ['get secret/other', 'list secrets', 'create secrets', 'delete secret/milena-ca']) {
      expect(await ask(words, 1), /^no$/m)
    }
  })

  await report.check('Helm takes over the Secrets that the Job has filled', async () => {
    const secrets = await secretsOf('rendered')
    await plane.helm('rendered', ['install', 'milena', CHART, TLS, '--take-ownership', '--force-conflicts'])
    await assertKept('rendered', secrets, 'milena')
  })

  await report.check('an upgrade of the latest release keeps its Secrets', async () => {
    await plane.createNamespace('upgraded')
    await plane.helm('upgraded', ['install', 'milena', earlierChart, TLS, '--set=metadata=voters,sasl.enabled=true'])
    const secrets = await secretsOf('upgraded')
    await plane.helm('upgraded', ['upgrade', 'milena', CHART, '--no-hooks', '--reset-then-reuse-values'])
    await assertKept('upgraded', secrets, 'milena-brokers.upgraded.svc.cluster.local')
  })

  await report.check('a release that moves from Helm to a rendering without a cluster keeps its Secrets', async () => {
    const secrets = await secretsOf('upgraded')
    const manifest = await render('upgraded', NEW_NAME)
    await apply('upgraded', manifest)
    assert.deepEqual(await secretsOf('upgraded'), secrets)
    await runJob('upgraded', manifest)
    await assertKept('upgraded', secrets, 'kafka.example')
  })
}
