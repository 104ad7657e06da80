// The Helm chart against a real API server on loopback. No pod runs here; life-cycle.ts runs them.
//
//   node --conditions=milena-source test/deploy/kubernetes/chart.ts

import assert from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { checkProperties } from '../../../broker/config/properties.ts'
import { fillPlaceholders } from '../../../cli/providers.ts'
import { readResourceFile } from '../../../service/api/declared/file.ts'
import { parseEntries } from '../../../storage/java-properties.ts'
import { expect, Report, refuse, run } from '../../clients/harness.ts'
import { Authority } from '../../harness/certificates.ts'
import { retried } from '../../harness/until.ts'
import { RELEASES } from '../../release/builds.ts'
import { CHART, ControlPlane, chartOf, installTools, pathOf, repository } from './control-plane.ts'
import { checkGeneratedSecrets } from './generated-secrets.ts'

const report = new Report('chart')
const root = mkdtempSync(join(tmpdir(), 'milena-chart-'))
await installTools()
// Without controllers no service account is ready for a pod.
const plane = await ControlPlane.start(root, '127.0.0.1', '--disable-admission-plugins=ServiceAccount')

/** The operators' own schemas are not at hand, so these accept any `spec`. */
for (const [group, kind] of [
  ['cert-manager.io', 'Certificate'],
  ['monitoring.coreos.com', 'ServiceMonitor'],
  ['monitoring.coreos.com', 'PrometheusRule'],
] as const) {
  const plural = `${kind.toLowerCase()}s`
  const schema = { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } }
  const versions = [{ name: 'v1', served: true, storage: true, schema }]
  const spec = { group, scope: 'Namespaced', names: { kind, plural }, versions }
  await plane.call('POST', pathOf(null, 'customresourcedefinitions'), {
    metadata: { name: `${plural}.${group}` },
    spec,
  })
}

/** Installs or upgrades the release `milena` in a namespace. Its hooks would wait for pods. */
function apply(namespace: string, values: object = {}, more: readonly string[] = [], exitCode = 0): Promise<string> {
  const file = join(root, 'values.json')
  writeFileSync(file, JSON.stringify(values))
  const words = ['upgrade', '--install', 'milena', CHART, '--no-hooks', '--reset-values', `--values=${file}`, ...more]
  return plane.helm(namespace, words, { exitCode })
}

const admit = (namespace: string, { metadata, spec }, claims: readonly object[] = []) => {
  const volumes = [...spec.volumes, ...claims.map(({ metadata }) => ({ name: metadata.name, emptyDir: {} }))]
  const pod = { metadata: { ...metadata, name: 'trial' }, spec: { ...spec, volumes } }
  return plane.call('POST', `${pathOf(namespace, 'pods')}?dryRun=All&fieldValidation=Strict`, pod)
}

const brokerSet = (namespace: string) => plane.get(namespace, 'statefulsets', 'milena')
const namesOf = async (namespace: string, kind: string) =>
  (await plane.get(namespace, kind)).items
    .map(({ metadata }) => metadata.name)
    .filter((name) => !/^sh\.helm/.test(name))
const custom = (namespace: string, group: string, plural: string) =>
  plane.call('GET', `/apis/${group}/v1/namespaces/${namespace}/${plural}/milena`)

const { key, chain } = new Authority().issue('CN=stand-in')
const STAND_INS = { POD_INDEX: '0', outside: 'outside.test:9094', 'tls.key': key, 'tls.crt': chain, 'ca.crt': chain }

/** Resolves to the properties as written. The broker has no complaint, and each file that they name is mounted. */
async function checkedProperties(namespace: string): Promise<Record<string, string>> {
  const text = (await plane.get(namespace, 'configmaps', 'milena')).data['server.properties']
  const written = Object.fromEntries(parseEntries(text).map(({ key, value }) => [key, value]))
  const [{ env, volumeMounts }] = (await brokerSet(namespace)).spec.template.spec.containers
  const fill = ({ alias, path, key }) => {
    const isGiven =
      alias === 'env'
        ? env.some(({ name }) => name === key)
        : volumeMounts.some((one) => path.startsWith(one.mountPath))
    assert.ok(isGiven, `the pod has no ${alias} ${path} ${key}`)
    return STAND_INS[key] ?? 'stand-in-value'
  }
  const filled = Object.entries(written).map(([name, value]) => [name, fillPlaceholders(value, fill)])
  assert.deepEqual(checkProperties(Object.fromEntries(filled)), { errors: [], warnings: [] })
  return written
}

/** Installs the values in a new `restricted` namespace, which has to admit their pods. */
function variant(name: string, values: object, check: (namespace: string, properties) => unknown, more: string[] = []) {
  const namespace = `variant-${report.passed + report.failed}`
  return report.check(name, async () => {
    await plane.createNamespace(namespace)
    refuse(await apply(namespace, values, more), /would violate|unknown field/)
    for (const { spec } of (await plane.get(namespace, 'statefulsets')).items) {
      await admit(namespace, spec.template, spec.volumeClaimTemplates)
    }
    await check(namespace, await checkedProperties(namespace))
  })
}

await report.check('helm lint has no complaint', async () => {
  expect(await plane.helm('default', ['lint', '--strict', CHART]), /0 chart\(s\) failed/)
})

const REGISTRY = { registry: { enabled: true } }
await variant(
  'by default, clients need TLS, a login and ACLs at each port',
  REGISTRY,
  async (namespace, properties) => {
    const wanted = {
      'listener.security.protocol.map': 'CLIENT:SASL_SSL,INTERNAL:SSL,CONTROLLER:SSL',
      'authorizer.class.name': STANDARD_AUTHORIZER,
      'super.users': 'User:admin;User:milena-node',
      'milena.service.listeners': 'https://:9292',
      'milena.registry.listeners': 'https://:8081',
      'milena.registry.anonymous.enable': 'false',
      'milena.encryption.key.file': '/etc/milena/credentials/master-key',
    }
    assert.partialDeepStrictEqual(properties, wanted)
    expect(await apply(namespace), /with SASL_SSL/, /create secret generic shop-kafka .* --from-file=ca.crt/)
  },
)

const earlierChart = await chartOf(RELEASES.latest, root)

await report.check("an upgrade of the latest release's chart locks no client out unless it is told to", async () => {
  await plane.createNamespace('open')
  await plane.helm('open', ['install', 'milena', earlierChart, '--set=metadata=voters'])
  const protocol = async () =>
    /CLIENT:(\w+)/.exec((await checkedProperties('open'))['listener.security.protocol.map'])[1]
  const choose = (tls: unknown, sasl: unknown) => ({ tls: { enabled: tls }, sasl: { enabled: sasl } })
  const before = await brokerSet('open')
  expect(await apply('open', {}, [], 1), /without tls.enabled and sasl.enabled, and the default would lock/)
  expect(await apply('open', choose('auto', false), [], 1), /without tls.enabled, and/)
  const reuse = (flag: string) => plane.helm('open', ['upgrade', 'milena', CHART, '--no-hooks', flag], { exitCode: 1 })
  expect(await reuse('--reuse-values'), /'loneStartWait' not allowed/)
  expect(await reuse('--reset-then-reuse-values'), /would lock its clients out/)
  assert.deepEqual(await brokerSet('open'), before)
  expect(await apply('open', choose(false, false)), /WARNING: whoever can reach port 9092/)
  assert.equal(await protocol(), 'PLAINTEXT')
  await apply('open', choose(true, false))
  expect(await apply('open', {}, [], 1), /without sasl.enabled, and/)
  await apply('open', choose('auto', true))
  await apply('open')
  assert.equal(await protocol(), 'SASL_SSL')
})

const DECLARED = { version: 1, topics: [{ name: 'orders', configs: { 'retention.ms': 604_800_000 } }] }
await variant('the brokers get the declared resources as a file', { declare: DECLARED }, async (namespace) => {
  const { data } = await plane.get(namespace, 'configmaps', 'milena')
  const readFile = () => Buffer.from(data['resources.yaml'])
  const { topics } = readResourceFile('resources.yaml', { environment: {}, readFile }).resources
  assert.deepEqual(topics, [{ name: 'orders', configs: { 'retention.ms': '604800000' } }])
  const [{ args }] = (await brokerSet(namespace)).spec.template.spec.containers
  assert.ok(args.includes('milena.resources.file=/etc/milena/config/resources.yaml'))
})

await variant('the defaults give three brokers, and no other pods', {}, async (namespace, properties) => {
  assert.deepEqual(await namesOf(namespace, 'statefulsets'), ['milena'])
  const { replicas, template } = (await brokerSet(namespace)).spec
  assert.equal(replicas, 3)
  assert.equal(properties['min.insync.replicas'], '2')
  assert.equal(properties['milena.auto.balance.enable'], 'true')
  const { spec, metadata } = template
  await assert.rejects(
    admit(namespace, { metadata, spec: { ...spec, hostPID: true } }, [{ metadata: { name: 'data' } }]),
    {
      message: /violates PodSecurity/,
    },
  )
})

await variant('three pods vote, and further brokers restart none', {}, async (namespace, properties) => {
  const servers = [0, 1, 2].map((index) => `milena-${index}.milena-brokers.${namespace}.svc.cluster.local:9093`)
  assert.equal(properties['controller.quorum.bootstrap.servers'], servers.join())
  assert.equal(properties['listener.name.controller.ssl.client.auth'], 'required')
  refuse(JSON.stringify(properties), /etcd/)
  const before = await brokerSet(namespace)
  refuse(await apply(namespace, { replicas: 5, metadata: 'voters' }), /etcd|delete pod/)
  assert.deepEqual((await brokerSet(namespace)).spec.template, before.spec.template)
})

await variant('a recovery sets the quorum aside', { recovery: { id: 20260131 } }, async (namespace) => {
  const [{ args }] = (await brokerSet(namespace)).spec.template.spec.initContainers
  assert.equal(args[1], '/var/lib/milena/quorum-before-20260131')
})

for (const [kind, values] of Object.entries({ own: '', external: 'etcd.external.endpoints={https://etcd:2379}' })) {
  await report.check(`a release on its ${kind} etcd is not upgraded, whether it runs or not`, async () => {
    await plane.createNamespace(kind)
    await plane.helm(kind, ['install', 'milena', earlierChart, `--set=tls.enabled=true,sasl.enabled=true,${values}`])
    const objects = () => plane.kubectl(kind, ['get', 'statefulset,configmap,service,secret', '--output=yaml'])
    const before = await objects()
    const refusal = /keeps its metadata in a separate etcd. First move it to voters/
    for (const values of [{}, { metadata: 'voters' }]) expect(await apply(kind, values, [], 1), refusal)
    expect(await plane.helm(kind, ['upgrade', 'milena', CHART], { exitCode: 1 }), refusal)
    assert.equal(await objects(), before)
    await plane.kubectl(kind, ['delete', 'statefulset', 'milena'])
    expect(await apply(kind, {}, [], 1), refusal)
  })
}

await report.check('the volumes that a release on etcd has left are not installed over', async () => {
  await plane.helm('own', ['uninstall', 'milena'])
  await plane.call('POST', pathOf('own', 'persistentvolumeclaims'), {
    metadata: { name: 'data-milena-etcd-0' },
    spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
  })
  expect(await apply('own', {}, [], 1), /data-milena-etcd-0 is from a release on a separate etcd/)
})

await report.check('the hooks are valid, and their pods meet `restricted`', async () => {
  const input = await plane.helm('variant-1', ['get', 'hooks', 'milena'])
  const create = ['create', '--dry-run=server', '--validate=strict', '--filename=-']
  const templates = await plane.kubectl('variant-1', [...create, '--output=jsonpath={.spec.template}{"\\n"}'], {
    input,
  })
  const pods = templates.split('\n').filter((line) => line !== '')
  assert.equal(pods.length, 2)
  for (const pod of pods) await admit('variant-1', JSON.parse(pod))
})

const TLS = { tls: { enabled: true } }
const SECRETS = ['milena-ca', 'milena-credentials', 'milena-internal-tls', 'milena-tls']
const secretsOf = (namespace: string) => Promise.all(SECRETS.map((name) => plane.secret(namespace, name)))

await variant('secrets survive upgrades, and only a changed config restarts the pods', TLS, async (namespace) => {
  const [secrets, before] = [await secretsOf(namespace), await brokerSet(namespace)]
  assert.equal(Buffer.from(secrets[1]!['master-key']!, 'base64').length, 32)
  await apply(namespace, { ...TLS, replicas: 5 })
  assert.deepEqual((await brokerSet(namespace)).spec.template, before.spec.template)
  await apply(namespace, { ...TLS, config: { 'log.retention.bytes': 107374182400, 'milena.service.region': 'a\\b' } })
  assert.notDeepEqual((await brokerSet(namespace)).spec.template.metadata, before.spec.template.metadata)
  const properties = await checkedProperties(namespace)
  assert.deepEqual([properties['log.retention.bytes'], properties['milena.service.region']], ['107374182400', 'a\\b'])
  assert.deepEqual(await secretsOf(namespace), secrets)
})

await variant('a new name gets a new certificate from the same CA', TLS, async (namespace) => {
  const [ca] = await secretsOf(namespace)
  await apply(namespace, { tls: { enabled: true, extraHosts: ['kafka.example'] } })
  const certificate = new X509Certificate((await plane.secret(namespace, 'milena-tls'))!['tls.crt']!)
  assert.ok(certificate.verify(new X509Certificate(ca!['ca.crt']!).publicKey))
  const headless = `milena-brokers.${namespace}.svc.cluster.local`
  for (const host of ['kafka.example', `milena-7.${headless}`, headless, 'milena-brokers', 'milena']) {
    assert.ok(certificate.checkHost(host), host)
  }
})

await variant('secrets survive a reinstallation', {}, async (namespace) => {
  // The certificate for clients is issued again, by the same CA.
  const kept = async () => (await secretsOf(namespace)).slice(0, 3)
  const secrets = await kept()
  await plane.helm(namespace, ['uninstall', 'milena'])
  await apply(namespace)
  assert.deepEqual(await kept(), secrets)
})

await checkGeneratedSecrets(report, plane, root)

const OWN_SECRETS = {
  credentials: { existingSecret: 'a' },
  internalTls: { existingSecret: 'b' },
  tls: { enabled: true, existingSecret: 'c' },
}
await variant('with existing Secrets, each rendering is the same', OWN_SECRETS, async (namespace) => {
  assert.deepEqual(await namesOf(namespace, 'secrets'), [])
  const render = () => plane.helm(namespace, ['template', 'milena', CHART, `--values=${join(root, 'values.json')}`])
  assert.equal(await render(), await render())
})

await variant('with an existing Secret, the brokers check names', OWN_SECRETS, async (namespace) => {
  const lastArgument = async () => (await brokerSet(namespace)).spec.template.spec.containers[0].args.at(-1)
  const broker = `milena-0.milena-brokers.${namespace}.svc.cluster.local`
  assert.equal(await lastArgument(), `milena.node.certificate.host=${broker}`)
  await apply(namespace, { ...OWN_SECRETS, internalTls: { existingSecret: 'b', dedicatedCa: true } })
  assert.equal(await lastArgument(), '/etc/milena/config/server.properties')
})

await report.check('an internal certificate from the CA or the issuer of the one for clients is refused', async () => {
  await plane.createNamespace('shared')
  const annotations = { 'cert-manager.io/issuer-name': 'company' }
  for (const name of ['b', 'c']) {
    const secret = { metadata: { name, annotations }, stringData: { 'ca.crt': chain } }
    await plane.call('POST', pathOf('shared', 'secrets'), secret)
  }
  const issuedBy = (name: string) => ({ ...OWN_SECRETS, tls: { enabled: true, certManager: { issuerRef: { name } } } })
  for (const values of [OWN_SECRETS, issuedBy('company')]) expect(await apply('shared', values, [], 1), /CA of its own/)
  await apply('shared', issuedBy('another'))
})

const SECURED = {
  tls: { enabled: true, certManager: { issuerRef: { name: 'company', kind: 'ClusterIssuer' } } },
  sasl: { enabled: true, mechanisms: ['SCRAM-SHA-512', 'PLAIN'], superUsers: ['User:operator'] },
  outside: { enabled: true, domain: 'kafka.example', loadBalancerSourceRanges: ['192.0.2.0/24'] },
}
await variant('cert-manager, SASL and a load balancer for each broker', SECURED, async (namespace, properties) => {
  const { spec } = await custom(namespace, 'cert-manager.io', 'certificates')
  assert.ok(spec.secretName === 'milena-tls' && spec.dnsNames.includes('*.kafka.example'))
  assert.equal(await plane.secret(namespace, 'milena-tls'), null)
  assert.match(properties['listener.security.protocol.map'], /CLIENT:SASL_SSL.*OUTSIDE:SASL_SSL/)
  assert.equal(properties['super.users'], 'User:admin;User:milena-node;User:operator')
  const service = await plane.get(namespace, 'services', 'milena-2-outside')
  assert.equal(service.spec.selector['statefulset.kubernetes.io/pod-name'], 'milena-2')
  assert.deepEqual(service.spec.loadBalancerSourceRanges, ['192.0.2.0/24'])
})

const CORES = { cores: 3, outside: { enabled: true, domain: 'kafka.example' } }
await variant("several cores, each with a port on its pod's load balancer", CORES, async (namespace, properties) => {
  assert.equal(properties['milena.cores'], '3')
  const portsOf = async (name: string) =>
    (await plane.get(namespace, 'services', name)).spec.ports.map(({ port, targetPort }) => `${port}>${targetPort}`)
  assert.deepEqual(await portsOf('milena-1-outside'), ['9094>outside', '9104>9104', '9114>9114'])
  assert.deepEqual(await portsOf('milena-outside'), ['9094>outside'])
})

const SMALL = {
  replicas: 1,
  console: { enabled: false },
  rack: { source: 'none' },
  tls: { enabled: false },
  outside: { enabled: true, type: 'NodePort', allowInsecure: true },
}
await variant('one broker, behind a node port', SMALL, async (namespace, properties) => {
  assert.equal(properties['offsets.topic.replication.factor'], '1')
  assert.ok(!('broker.rack' in properties || 'milena.service.listeners' in properties))
  assert.ok((await plane.get(namespace, 'services', 'milena-0-outside')).spec.ports[0].nodePort > 0)
})

const PLACED = {
  rack: { source: 'pod' },
  spread: { required: true },
  podSecurityContext: { runAsUser: null, runAsGroup: null, fsGroup: null },
  imagePullSecrets: [{ name: 'registry' }],
  nodeSelector: { pool: 'kafka' },
  tolerations: [{ key: 'kafka', operator: 'Exists' }],
  podLabels: { team: 'shop' },
  podAnnotations: { note: 'x' },
  affinity: { nodeAffinity: {} },
  extraEnv: [{ name: 'OWN', value: 'x' }],
  extraVolumes: [{ name: 'own', emptyDir: {} }],
  extraVolumeMounts: [{ name: 'own', mountPath: '/own' }],
  storage: { className: 'fast' },
}
await variant('placed by the operator, with no rights in the whole cluster', PLACED, async (namespace) => {
  const { securityContext, initContainers } = (await brokerSet(namespace)).spec.template.spec
  assert.deepEqual([securityContext.runAsUser, initContainers], [undefined, undefined])
  assert.equal(await plane.call('GET', `/apis/rbac.authorization.k8s.io/v1/clusterroles/milena.${namespace}`), null)
})

/** The objects of a rendering without a cluster, with the hooks. */
async function rendered(chart: string, values: object = {}) {
  const file = join(root, 'values.json')
  writeFileSync(file, JSON.stringify(values))
  const input = await plane.helm('default', ['template', 'milena', chart, `--values=${file}`])
  const words = ['create', '--dry-run=client', '--filename=-', '--output=jsonpath={@}{"\\n"}']
  return (await plane.kubectl('default', words, { input })).split('\n').map((line) => JSON.parse(line))
}
const podsOf = (objects) => objects.flatMap(({ spec }) => spec?.template ?? [])

await report.check('common labels reach every object and pod, and each kind of pod has its own too', async () => {
  const own = (kind: string) => ({ podLabels: { kind }, podAnnotations: { kind } })
  const objects = await rendered(CHART, {
    ...{ ...SECURED, ...own('broker'), jobs: own('job'), scaleDown: { guard: true } },
    commonLabels: { team: 'shop', kind: 'common' },
    serviceAccount: { annotations: { role: 'bucket' } },
    monitoring: { serviceMonitor: { enabled: true }, labels: { kind: 'monitor' } },
  })
  for (const { metadata } of [...objects, ...podsOf(objects)]) assert.equal(metadata.labels.team, 'shop', metadata.name)
  const kinds = podsOf(objects).map(({ metadata }) => `${metadata.labels.kind} ${metadata.annotations.kind}`)
  assert.deepEqual(kinds.sort(), ['broker broker', 'job job', 'job job', 'job job'])
  const find = (kind: string) => objects.find((one) => one.kind === kind && one.metadata.name === 'milena')
  assert.deepEqual(find('ServiceAccount').metadata.annotations, { role: 'bucket' })
  assert.equal(find('ServiceMonitor').metadata.labels.kind, 'monitor')
  // An upgrade cannot change these.
  const { selector, volumeClaimTemplates } = find('StatefulSet').spec
  assert.doesNotMatch(JSON.stringify([selector, volumeClaimTemplates]), /shop/)
})

await report.check('no pod has an id with a null podSecurityContext, or if a parent chart says so', async () => {
  const parent = join(root, 'parent')
  cpSync(CHART, join(parent, 'charts/milena'), { recursive: true })
  writeFileSync(join(parent, 'Chart.yaml'), 'apiVersion: v2\nname: parent\nversion: 1.0.0\n')
  writeFileSync(join(parent, 'values.yaml'), 'milena: { platformAssignsIds: true }\n')
  for (const objects of [await rendered(CHART, { podSecurityContext: null }), await rendered(parent)]) {
    const fields = podsOf(objects).map(({ spec }) => Object.keys(spec.securityContext))
    assert.deepEqual(fields, Array(4).fill(['fsGroupChangePolicy', 'runAsNonRoot', 'seccompProfile']))
  }
})

await variant('the guard refuses a kubectl scale that would skip the drain', {}, async (namespace) => {
  const scale = (count: number, exitCode = 0, ...more: string[]) =>
    plane.kubectl(namespace, ['scale', 'statefulset/milena', `--replicas=${count}`, ...more], { exitCode })
  await retried(() => scale(2, 1, '--dry-run=server'))
  await scale(0)
  expect(await scale(2, 1), /lower the chart's value replicas/)
  for (const count of [3, 5]) await scale(count)
  expect(await scale(4, 1), /lower the chart's value replicas/)
  // A release without the guard does not get it from an upgrade, nor from its neighbour.
  await apply('variant-1', { scaleDown: { guard: false } })
  await apply('variant-1')
  refuse(await plane.helm('variant-1', ['get', 'manifest', 'milena']), /ValidatingAdmissionPolicy/)
  await retried(() => plane.kubectl('variant-1', ['scale', 'statefulset/milena', '--replicas=2']))
  await apply(namespace, { replicas: 4 }, ['--force-conflicts'])
  expect(await plane.helm(namespace, ['get', 'manifest', 'milena']), /ValidatingAdmissionPolicy/)
  assert.equal((await brokerSet(namespace)).spec.replicas, 4)
})

const BACKUP = { bucket: { url: 'https://store.test/bucket/a', existingSecret: 'keys' }, backup: { enabled: true } }
const RESTORE = { ...BACKUP, credentials: { existingSecret: 'a' }, restore: { enabled: true, point: 12345678 } }
await variant('the voters restore a named point, and other empty pods wait', RESTORE, async (namespace, properties) => {
  assert.equal(properties['milena.remote.url'], BACKUP.bucket.url)
  const podOf = async () => (await brokerSet(namespace)).spec.template.spec
  const { containers, initContainers } = await podOf()
  const [{ args, startupProbe }] = containers
  assert.deepEqual(args.slice(3), [
    'milena.backup.enable=true',
    'milena.remote.restore=true',
    'milena.remote.restore.nodes=3',
    'milena.remote.restore.point=12345678',
  ])
  assert.equal(startupProbe.periodSeconds * startupProbe.failureThreshold, 7 * 86_400)

  assert.deepEqual(initContainers[0].args.slice(1), [
    `${properties['log.dirs']}/meta.properties`,
    `http://milena-0.milena-brokers.${namespace}.svc.cluster.local:9644/readyz`,
  ])
  let askedCount = 0
  await using first = createServer((_, response) => response.writeHead(++askedCount === 1 ? 503 : 200).end())
  await once(first.listen(0, '127.0.0.1'), 'listening')
  const wait = (pod: string, file: string) =>
    run(process.execPath, [
      ...initContainers[0].command.slice(1),
      pod,
      join(root, file),
      `http://127.0.0.1:${first.address().port}`,
    ])
  await wait('milena-2', 'absent')
  await wait('milena-3', 'values.json')
  assert.equal(askedCount, 0)
  expect(await wait('milena-10', 'absent'), /waiting for pod 0.*503/)
  assert.equal(askedCount, 2)

  await apply(namespace, BACKUP)
  const after = await podOf()
  assert.deepEqual([after.containers[0].args.slice(3), after.initContainers.length], [['milena.backup.enable=true'], 1])
})

const monitoringFile = (name: string) => join(repository, 'deploy/monitoring', name)
await variant(
  'a ServiceMonitor, the alert rules and the dashboard',
  { monitoring: { serviceMonitor: { enabled: true }, labels: { release: 'prometheus' } } },
  async (namespace) => {
    const { spec, metadata } = await custom(namespace, 'monitoring.coreos.com', 'servicemonitors')
    assert.equal(metadata.labels.release, 'prometheus')
    const selector = Object.entries(spec.selector.matchLabels).map((entry) => entry.join('='))
    const { items } = await plane.call('GET', `${pathOf(namespace, 'services')}?labelSelector=${selector}`)
    const hasPort = ({ name }) => name === spec.endpoints[0].port
    assert.ok(items.length === 1 && items[0].spec.ports.some(hasPort))
    const rules = await custom(namespace, 'monitoring.coreos.com', 'prometheusrules')
    assert.match(JSON.stringify(rules.spec.groups), /\{\{ \$labels/)
    const { data } = await plane.get(namespace, 'configmaps', 'milena-dashboard')
    assert.equal(data['milena.json'], readFileSync(monitoringFile('dashboard.json'), 'utf8'))
  },
  [
    `--set-file=monitoring.rules=${monitoringFile('alerts.yaml')}`,
    `--set-file=monitoring.dashboard=${monitoringFile('dashboard.json')}`,
  ],
)

await report.check('a release with the longest name has valid objects', async () => {
  await plane.helm('default', [
    'install',
    'a'.repeat(53),
    CHART,
    '--set=outside.enabled=true,outside.domain=kafka.example',
  ])
})

for (const [values, message] of [
  ['replica=3', /additional properties 'replica' not allowed/],
  ['cores=2,outside.enabled=true,outside.domain=a.test,outside.type=NodePort', /use the type LoadBalancer/],
  ['config.listeners=PLAINTEXT://:1', /the chart sets listeners/],
  ['outside.enabled=true,sasl.enabled=false', /needs tls.enabled and sasl.enabled/],
  ['outside.enabled=true', /set outside.domain/],
  ['outside.type=NodePort,outside.loadBalancerSourceRanges={10.0.0.0/8}', /only the type LoadBalancer/],
  ['tls.enabled=false,tls.existingSecret=a', /TLS is off/],
  ['tls.enabled=true,tls.existingSecret=a,tls.certManager.issuerRef.name=b', /remove one/],
  ['tls.enabled=true,tls.existingSecret=a,internalTls.existingSecret=a', /CA of its own/],
  ['commonLabels.app\\.kubernetes\\.io/name=a', /the chart sets app.kubernetes.io\/name/],
  ['backup.enabled=true', /need bucket.url/],
  ['restore.point=2026-01-31T09:00:00Z', /needs restore.enabled/],
  ['restore.point=yesterday', /restore\/point/],
  ['restore.enabled=true,bucket.url=https://store.test/a', /old cluster's master key/],
  ['etcd.external.endpoints={https://etcd:2379}', /uses no separate etcd/],
  ['metadata=etcd', /uses no separate etcd/],
  ['metadata=kraft', /at '\/metadata'/],
  ['replicas=2', /two voters stop/],
  ['config.milena\\.etcd\\.endpoints=http://etcd:2379', /milena.etcd.endpoints contradicts/],
  ['config.milena\\.cluster\\.name=shop', /milena.cluster.name contradicts/],
  ['config.process\\.roles=broker', /the chart sets process.roles/],
  ['recovery.id=../a', /recovery\/id/],
  ['monitoring.rules=alerts.yaml', /use --set-file/],
] as const) {
  await report.check(`${values} is refused`, async () => {
    expect(await plane.helm('default', ['template', CHART, `--set=${values}`], { exitCode: 1 }), message)
  })
}

await plane.stop()
rmSync(root, { recursive: true })
process.stdout.write(`chart: ${report.passed} passed, ${report.failed} failed\n`)
process.exit(report.failed === 0 ? 0 : 1)
