// The release `milena` in a test's cluster, and what an operator does with it.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { send } from '../../../cli/kubernetes/https.ts'
import type { PrivateNetwork } from '../../clients/cluster/network.ts'
import { sameLines } from '../../clients/harness.ts'
import { eventually, retried, until } from '../../harness/until.ts'
import type { Image } from '../image.ts'
import { CHART, ControlPlane, pathOf } from './control-plane.ts'
import { Nodes } from './nodes.ts'

export const DOMAIN = 'default.svc.cluster.local'
export const BROKERS = ['milena-0', 'milena-1', 'milena-2']
/** The address at which the machines of a private network reach the test. */
export const ROUTER = '10.77.0.254'
const SAMPLE = ['a', 'b', 'c', 'd']
const HELM_OPTIONS = ['--wait', '--timeout=10m']
const HELM_LIMIT_MS = 1_800_000

export class Release {
  readonly plane: ControlPlane
  readonly nodes: Nodes
  /** The internal topics' 150 partitions would take most of a test's CPU time. */
  readonly #settings = ['offsets.topic', 'transaction.state.log', 'share.coordinator.state.topic'].map(
    (topic) => `--set=config.${`${topic}.num.partitions`.replaceAll('.', '\\.')}=3`,
  )

  /** Starts the cluster, without installing anything. */
  static async prepare(network: PrivateNetwork, root: string, images: Record<'milena' | 'earlier' | 'etcd', Image>) {
    // No node reports its health here, so none may be tainted until it does.
    const flag = '--disable-admission-plugins=TaintNodesByCondition'
    const plane = await ControlPlane.start(join(root, 'control-plane'), ROUTER, flag)
    plane.startControllers()
    await plane.kubectl('default', ['label', 'namespace/default', 'pod-security.kubernetes.io/enforce=restricted'])
    const imageOf = (name: string) =>
      images[name.includes('/etcd:') ? 'etcd' : name.endsWith(':earlier') ? 'earlier' : 'milena']
    const nodes = new Nodes(plane, network, root, 'default', imageOf)
    void nodes.run()
    return new Release(plane, nodes)
  }

  private constructor(plane: ControlPlane, nodes: Nodes) {
    this.plane = plane
    this.nodes = nodes
  }

  /** Adds values, written as for `--set`, to all later installations and upgrades. */
  set(values: string): void {
    this.#settings.push(`--set=${values}`)
  }

  helm(verb: 'install' | 'upgrade', more: readonly string[] = [], exitCode = 0, chart = CHART): Promise<string> {
    const words = [verb, 'milena', chart, ...HELM_OPTIONS, ...this.#settings, ...more]
    return this.plane.helm('default', words, { exitCode, timeoutMs: HELM_LIMIT_MS })
  }

  /** Renders the chart without the cluster and applies the result, as Argo CD does between its hooks. */
  async sync(...more: string[]): Promise<void> {
    const input = await this.plane.helm('default', [
      'template',
      'milena',
      CHART,
      '--no-hooks',
      ...this.#settings,
      ...more,
    ])
    await this.plane.kubectl('default', ['apply', '--filename=-'], { input })
  }

  /** Runs the Job `drain` of such a rendering, as Argo CD does before it applies the rest. Resolves to its log. */
  async refusedSync(values: string): Promise<string> {
    const hooks = ['--show-only=templates/brokers/scale-down.yaml', `--set=${values}`]
    const all = await this.plane.helm('default', ['template', 'milena', CHART, ...this.#settings, ...hooks])
    const input = all
      .split(/^---$/m)
      .filter((text) => text.includes('pre-upgrade'))
      .join('---')
    await this.plane.kubectl('default', ['apply', '--filename=-'], { input })
    const wait = ['wait', 'job/milena-drain', '--for=condition=Failed', '--timeout=10m']
    await this.plane.kubectl('default', wait, { timeoutMs: HELM_LIMIT_MS })
    await this.plane.kubectl('default', ['delete', '--filename=-'], { input })
    return this.takeDrainFailure()
  }

  rollBack(revision: number): Promise<string> {
    return this.plane.helm('default', ['rollback', 'milena', String(revision), ...HELM_OPTIONS], {
      timeoutMs: HELM_LIMIT_MS,
    })
  }

  /** The generated Secret with this suffix, or the one of the guide that replaces it. */
  async secret(suffix: string): Promise<Record<string, string>> {
    const { plane } = this
    return (await plane.secret('default', `milena-${suffix}`)) ?? (await plane.secret('default', `my-${suffix}`))!
  }

  exec(pod: string, words: readonly string[], input = '') {
    return this.nodes.pod(pod).container!.exec(words, { input })
  }

  /** As `kubectl exec POD -- milena …`. */
  async milena(words: readonly string[], input = '', pod = 'milena-0'): Promise<string> {
    const { code, stdout, stderr } = await this.exec(pod, ['milena', ...words], input)
    assert.equal(code, 0, `milena ${words.join(' ')}: ${stderr}`)
    return stdout
  }

  describe(pod?: string) {
    return eventually('the cluster is described', async () =>
      JSON.parse(await this.milena(['cluster', 'describe', '--json'], '', pod)),
    )
  }

  /** Writes a topic with one replica of each partition, so that it shows the loss of any broker's data. */
  async writeSample(): Promise<void> {
    await this.milena(['topics', 'create', 'sample', '--partitions', '4', '--replicas', '1'])
    for (const [partition, line] of SAMPLE.entries()) {
      await this.milena(['produce', 'sample', '--partition', String(partition)], `${line}\n`)
    }
  }

  async assertSample(): Promise<void> {
    const read = () => this.milena(['consume', 'sample', '--from', 'beginning', '--until', 'end'])
    sameLines((await retried(read)).trim().split('\n'), SAMPLE)
  }

  /** Resolves, to their directory ids, when exactly these nodes are voters and all of them vote. */
  untilVoters(ids: readonly number[]): Promise<string[]> {
    return eventually('the voters vote', async () => {
      const { controllers } = JSON.parse(await this.milena(['cluster', 'voters', '--json']))
      const voters = controllers.filter(({ state }) => state !== 'observer')
      assert.deepEqual(
        voters.map(({ id, state }) => (state === 'down' ? state : id)),
        ids,
      )
      return voters.map(({ directory_id }) => directory_id)
    })
  }

  async logIn(): Promise<void> {
    const user = { name: 'admin', password: (await this.secret('credentials'))['admin-password'] }
    const body = { auth: { identity: { methods: ['password'], password: { user } } } }
    const ca = (await this.secret('tls'))?.['ca.crt']
    const statusOf = async (path: string, json?: object) => {
      const [url, headers] = [`//milena.${DOMAIN}:9292${path}`, { 'Content-Type': 'application/json' }]
      if (ca !== undefined) return (await send(`https:${url}`, { ca, headers }, json)).status
      return (await fetch(`http:${url}`, json && { method: 'POST', headers, body: JSON.stringify(json) })).status
    }
    await eventually('admin logs in', async () => (await statusOf('/v3/auth/tokens', body)) === 201)
    assert.equal(await statusOf('/'), 200)
  }

  /** Resolves when the successors exist. */
  async deletePods(...names: string[]): Promise<void> {
    const before = names.map((name) => this.nodes.pod(name))
    for (const name of names) await this.plane.call('DELETE', pathOf('default', 'pods', name))
    await until('the pods are replaced', () => before.every((pod) => this.nodes.pod(pod.name) !== pod), {
      limitMs: HELM_LIMIT_MS,
    })
  }

  /** The containers die without warning, and their successors get new volumes. */
  async loseVolumes(...names: string[]): Promise<void> {
    const pods = names.map((name) => this.nodes.pod(name))
    for (const name of names)
      await this.plane.call('DELETE', pathOf('default', 'persistentvolumeclaims', `data-${name}`))
    for (const pod of pods) await pod.container!.kill()
    await this.deletePods(...names)
    for (const pod of pods) pod.failureCount--
  }

  /** Resolves to the log of the Job that has refused the upgrade. */
  async refusedUpgrade(values: string): Promise<string> {
    await this.helm('upgrade', [`--set=${values}`], 1)
    return this.takeDrainFailure()
  }

  /** The log of the last Job `drain`, whose failure was expected. */
  takeDrainFailure(): string {
    const drains = this.nodes.pods.filter(
      ({ name, failureCount }) => name.startsWith('milena-drain') && failureCount > 0,
    )
    for (const pod of drains) pod.failureCount = 0
    return drains.at(-1)!.log
  }

  /** Stops all brokers until the next upgrade. */
  async stopBrokers(): Promise<void> {
    const words = ['delete', 'statefulset', 'milena', '--cascade=foreground']
    await this.plane.kubectl('default', words, { timeoutMs: HELM_LIMIT_MS })
  }

  async uninstall(): Promise<void> {
    await this.plane.helm('default', ['uninstall', 'milena'])
    // The last broker may wait for the others, in vain, for stopWaitSeconds.
    const areGone = async () => (await this.plane.get('default', 'pods')).items.length === 0
    await eventually('the pods are gone', areGone, { limitMs: 600_000 })
  }

  untilLogged(names: readonly string[], text: RegExp): Promise<unknown> {
    return until(`${names} log ${text}`, () => names.every((name) => text.test(this.nodes.pod(name)?.log ?? '')))
  }

  untilReady(): Promise<unknown> {
    const isReady = (name: string) => this.nodes.pod(name).isReady && !this.nodes.pod(name).isStopping
    return until('all pods are ready', () => BROKERS.every(isReady))
  }

  /** Resolves when the cluster has exactly these brokers, and all replicas are in sync. */
  async untilHealthy(ids: readonly number[]): Promise<void> {
    await eventually('the cluster is healthy', async () => {
      const { brokers, offline_partitions, under_replicated_partitions } = await this.describe()
      const states = brokers.map(({ id, state }) => `${id} ${state}`)
      assert.deepEqual([states, offline_partitions, under_replicated_partitions], [ids.map((id) => `${id} up`), 0, 0])
      return true
    })
  }

  assertNoFailures(): void {
    const failed = this.nodes.pods.filter(({ failureCount }) => failureCount > 0)
    assert.ok(failed.length === 0, failed.map(({ name, log }) => `${name}:\n${log.slice(-1500)}`).join('\n'))
  }
}
