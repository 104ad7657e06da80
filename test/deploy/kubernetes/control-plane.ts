// A real Kubernetes control plane without nodes, and Helm, both from conda-forge. Needs micromamba and etcd.

import { generateKeyPairSync, randomBytes } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { Agent } from 'node:https'
import { join, resolve } from 'node:path'
import { send } from '../../../cli/kubernetes/https.ts'
import { freePorts } from '../../broker/controller/backends/etcd/real-etcd.ts'
import { cacheDir } from '../../clients/cache.ts'
import { type RunOptions, run, sleep } from '../../clients/harness.ts'
import { Authority } from '../../harness/certificates.ts'
import { Child } from '../../harness/child.ts'

export const repository = resolve(import.meta.dirname, '../../..')
export const CHART = join(repository, 'deploy/helm/milena')
const PACKAGES = ['kubernetes-helm=4.2', 'kubernetes-server=1.34', 'kubernetes-client=1.34']
const START_LIMIT_MS = 300_000
const prefix = join(cacheDir(), 'kubernetes-1.34')
const tool = (name: string) => join(prefix, 'bin', name)

export async function installTools(): Promise<void> {
  const marker = join(prefix, 'installed')
  if (existsSync(marker)) return
  await run('micromamba', ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', ...PACKAGES], {
    timeoutMs: 600_000,
  })
  writeFileSync(marker, '')
}

/** Resolves to the folder of a commit's chart. */
export async function chartOf(commit: string, root: string): Promise<string> {
  const archive = join(root, `${commit}.tar`)
  const words = ['archive', `--prefix=${commit}/`, `--output=${archive}`, `${commit}:deploy/helm/milena`]
  await run('git', words, { cwd: repository })
  await run('tar', ['-xf', archive, '-C', root])
  return join(root, commit)
}

const GROUPS = {
  statefulsets: 'apis/apps/v1',
  endpointslices: 'apis/discovery.k8s.io/v1',
  customresourcedefinitions: 'apis/apiextensions.k8s.io/v1',
}

/** The path of a kind of object, or of one object. `namespace` is null for the kinds that have none. */
export function pathOf(namespace: string | null, kind: string, name = ''): string {
  const scope = namespace === null ? '' : `/namespaces/${namespace}`
  return `/${GROUPS[kind] ?? 'api/v1'}${scope}/${kind}${name && `/${name}`}`
}

export class ControlPlane {
  readonly host: string
  readonly port: number
  readonly #authority = new Authority()
  readonly #agent = new Agent({ keepAlive: true, ca: this.#authority.certificate })
  readonly #token = randomBytes(16).toString('hex')
  readonly #root: string
  readonly #children: Child[] = []

  /** Starts the API server on this address. */
  static async start(root: string, host: string, ...flags: string[]): Promise<ControlPlane> {
    const [port, clientPort, peerPort] = await freePorts(3)
    const plane = new ControlPlane(root, host, port!)
    await plane.#startApiServer(`http://127.0.0.1:${clientPort}`, `http://127.0.0.1:${peerPort}`, flags)
    return plane
  }

  private constructor(root: string, host: string, port: number) {
    this.#root = root
    this.host = host
    this.port = port
  }

  get #kubeconfig(): string {
    return `--kubeconfig=${join(this.#root, 'kubeconfig')}`
  }

  get #url(): string {
    return `https://${this.host}:${this.port}`
  }

  #write(name: string, text: string): string {
    writeFileSync(join(this.#root, name), text)
    return join(this.#root, name)
  }

  async #startApiServer(etcdUrl: string, peerUrl: string, flags: readonly string[]): Promise<void> {
    const { key, chain, authority } = this.#authority.issue('CN=kubernetes', { hosts: [this.host] })
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })
    const accountKey = this.#write('accounts.pem', String(privateKey.export({ format: 'pem', type: 'sec1' })))
    const cluster = { server: this.#url, 'certificate-authority': this.#write('ca.pem', authority) }
    const kubeconfig = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token: this.#token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test' } }],
      'current-context': 'test',
    }
    this.#write('kubeconfig', JSON.stringify(kubeconfig))
    const etcd = new Child('etcd', [
      ...[`--data-dir=${join(this.#root, 'etcd')}`, `--listen-peer-urls=${peerUrl}`],
      ...[`--listen-client-urls=${etcdUrl}`, `--advertise-client-urls=${etcdUrl}`],
    ])
    const server = new Child(tool('kube-apiserver'), [
      ...[`--etcd-servers=${etcdUrl}`, `--bind-address=${this.host}`, `--secure-port=${this.port}`],
      ...[`--advertise-address=${this.host}`, '--endpoint-reconciler-type=none'],
      `--tls-cert-file=${this.#write('server.pem', chain)}`,
      `--tls-private-key-file=${this.#write('server-key.pem', key)}`,
      `--token-auth-file=${this.#write('tokens.csv', `${this.#token},test,test,system:masters\n`)}`,
      ...[`--service-account-key-file=${accountKey}`, `--service-account-signing-key-file=${accountKey}`],
      ...['--service-account-issuer=https://kubernetes.default.svc', '--service-cluster-ip-range=10.96.0.0/16'],
      ...['--authorization-mode=RBAC', '--enable-priority-and-fairness=false', ...flags],
    ])
    this.#children.push(server, etcd)
    const deadline = performance.now() + START_LIMIT_MS
    while ((await this.#send('GET', '/readyz').catch(() => null))?.status !== 200) {
      const ended = this.#children.find(({ running }) => !running)
      if (ended !== undefined || performance.now() > deadline) {
        throw new Error(`the API server has not started:\n${(ended ?? server).lines.slice(-10).join('\n')}`)
      }
      await sleep(200)
    }
  }

  /** Starts the scheduler, and the controllers that a release needs. */
  startControllers(): void {
    const common = [this.#kubeconfig, '--leader-elect=false', '--secure-port=0']
    const controllers = [
      ...['statefulset', 'job', 'endpointslice', 'serviceaccount', 'root-ca-cert-publisher', 'garbagecollector'],
      ...['persistentvolume-binder', 'pvc-protection', 'disruption'],
    ]
    const own = [`--controllers=${controllers}`, `--root-ca-file=${join(this.#root, 'ca.pem')}`]
    this.#children.unshift(
      new Child(tool('kube-controller-manager'), [...common, ...own, '--pvclaimbinder-sync-period=1s']),
      new Child(tool('kube-scheduler'), common),
    )
  }

  #send(method: string, path: string, body?: unknown) {
    const type = method === 'PATCH' ? 'application/merge-patch+json' : 'application/json'
    const length = body === undefined ? 0 : Buffer.byteLength(JSON.stringify(body))
    const headers = { Authorization: `Bearer ${this.#token}`, 'Content-Type': type, 'Content-Length': length }
    return send(this.#url + path, { method, agent: this.#agent, headers }, body)
  }

  /** Resolves to null for a 404. */
  async call(method: string, path: string, body?: unknown) {
    const { status, text } = await this.#send(method, path, body)
    if (status >= 300 && status !== 404) throw new Error(`${method} ${path}: ${JSON.parse(text).message}`)
    return status === 404 ? null : JSON.parse(text)
  }

  get(namespace: string | null, kind: string, name?: string) {
    return this.call('GET', pathOf(namespace, kind, name))
  }

  /** The decoded values of a Secret. */
  async secret(namespace: string, name: string): Promise<Record<string, string> | null> {
    const found = await this.get(namespace, 'secrets', name)
    const decoded = ([key, value]) => [key, Buffer.from(value, 'base64').toString()]
    return found && Object.fromEntries(Object.entries(found.data ?? {}).map(decoded))
  }

  /** The namespace admits only pods that meet the Pod Security level `restricted`. */
  async createNamespace(name: string): Promise<void> {
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' }
    await this.call('POST', pathOf(null, 'namespaces'), { metadata: { name, labels } })
  }

  helm(namespace: string, words: readonly string[], options?: RunOptions): Promise<string> {
    const home = ['CACHE', 'CONFIG', 'DATA'].map((kind) => `HELM_${kind}_HOME=${join(this.#root, 'helm')}`)
    return run('env', [...home, tool('helm'), this.#kubeconfig, `--namespace=${namespace}`, ...words], options)
  }

  kubectl(namespace: string, words: readonly string[], options?: RunOptions): Promise<string> {
    const own = [this.#kubeconfig, `--cache-dir=${join(this.#root, 'kubectl')}`, `--namespace=${namespace}`]
    return run(tool('kubectl'), [...own, ...words], options)
  }

  /** Runs the shell block of docs/guides/kubernetes.md that contains `phrase`. */
  runFromGuide(phrase: string): Promise<string> {
    const guide = readFileSync(join(repository, 'docs/guides/kubernetes.md'), 'utf8')
    const script = [...guide.matchAll(/^```sh\n(.*?)^```/gms)].find(([block]) => block.includes(phrase))![1]!
    const variables = [`PATH=${tool('')}:${process.env['PATH']}`, `KUBECONFIG=${join(this.#root, 'kubeconfig')}`]
    return run('env', [...variables, `HOME=${this.#root}`, 'sh', '-ec', script], { cwd: this.#root })
  }

  async stop(): Promise<void> {
    for (const child of this.#children) child.kill('SIGKILL')
    await Promise.all(this.#children.map((child) => child.exited()))
  }
}
