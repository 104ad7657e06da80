// Runs one pod as a kubelet does: its volumes, init containers, container, probes and preStop hook, and its status.
// It knows the fields that the chart uses.

import { appendFileSync, chmodSync, chownSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Machine } from '../../clients/cluster/network.ts'
import { run, sleep } from '../../clients/harness.ts'
import { Container } from '../container.ts'
import type { Image } from '../image.ts'
import { type ControlPlane, pathOf } from './control-plane.ts'

export interface PodSurroundings {
  readonly plane: ControlPlane
  readonly root: string
  readonly hostsFile: string
  imageOf(name: string): Image
  /** While this is true, the pod stays as if its image were being pulled. */
  isHeld(name: string): boolean
}

const RESTART_DELAY_MS = 2000
const UNITS = { Mi: 2 ** 20, Gi: 2 ** 30 }

export class Pod {
  readonly object
  readonly machine: Machine
  /** The running container, or the last one. */
  container: Container | null = null
  /** The output of the containers that have ended. */
  #output = ''
  /** How often a container has ended without being told to. */
  failureCount = 0
  isReady = false
  isStopping = false
  /** Resolves when no container runs any more. */
  readonly done: Promise<void>
  readonly #surroundings: PodSurroundings
  readonly #volumes = new Map<string, string>()
  #isPastInit = false

  constructor(surroundings: PodSurroundings, object, machine: Machine) {
    this.#surroundings = surroundings
    this.object = object
    this.machine = machine
    this.done = this.#run()
  }

  get name(): string {
    return this.object.metadata.name
  }

  get log(): string {
    return this.#output + (this.container?.isRunning ? this.container.output : '')
  }

  get #path(): string {
    return pathOf(this.object.metadata.namespace, 'pods', this.name)
  }

  async #run(): Promise<void> {
    const { initContainers = [], containers, restartPolicy } = this.object.spec
    await this.#report('Pending')
    while (!this.isStopping && (this.#surroundings.isHeld(this.name) || !(await this.syncVolumes()))) await sleep(200)
    for (const spec of initContainers) {
      while (!this.isStopping && (await this.#runContainer(spec)) !== 0) await sleep(RESTART_DELAY_MS)
    }
    this.#isPastInit = true
    while (!this.isStopping) {
      const code = await this.#runContainer(containers[0])
      if (restartPolicy === 'Never') return this.#report(code === 0 ? 'Succeeded' : 'Failed')
      await this.#report('Running')
      if (!this.isStopping) await sleep(RESTART_DELAY_MS)
    }
  }

  async #runContainer(spec): Promise<number> {
    const { plane, hostsFile, root, imageOf } = this.#surroundings
    const env = { KUBERNETES_SERVICE_HOST: plane.host, KUBERNETES_SERVICE_PORT: String(plane.port) }
    const expand = (text: string) => text.replace(/\$\((\w+)\)/g, (whole, name) => env[name] ?? whole)
    for (const { name, value, valueFrom } of spec.env ?? []) {
      env[name] = valueFrom ? this.#field(valueFrom.fieldRef) : expand(value)
    }
    const { runAsUser, runAsGroup } = this.object.spec.securityContext
    const [, limit, unit] = /(\d+)(\w+)/.exec(spec.resources.limits.memory)!
    const container = await Container.start(imageOf(spec.image), {
      ...{ machine: this.machine, hostname: this.name, hostsFile, env, user: `${runAsUser}:${runAsGroup}` },
      entrypoint: spec.command?.map(expand),
      args: spec.args?.map(expand),
      memoryLimit: Number(limit) * UNITS[unit!],
      mounts: spec.volumeMounts.map(({ name, mountPath, readOnly }) => {
        return { source: this.#volumes.get(name)!, target: mountPath, isReadOnly: readOnly === true }
      }),
    })
    this.container = container
    if (this.isStopping) container.signal('SIGKILL')
    const probing = this.#isPastInit ? this.#probe(spec, container) : null
    const code = await container.ended
    const output = `${container.output}[${spec.name} has ended with ${code}]\n`
    this.#output += output
    appendFileSync(join(root, `${this.name}.log`), output)
    if (code !== 0 && !this.isStopping) this.failureCount++
    await probing
    this.isReady = false
    return code
  }

  #field({ fieldPath }): string {
    const [, label] = /^metadata\.labels\['(.*)'\]$/.exec(fieldPath) ?? []
    if (label !== undefined) return this.object.metadata.labels[label] ?? ''
    return fieldPath.split('.').reduce((object, key) => object[key], this.object)
  }

  async #probe({ ports, startupProbe, readinessProbe, livenessProbe }, container: Container): Promise<void> {
    /** Probes until `onResult` returns true, or the container ends. It is told whether the failures reach the limit. */
    const repeat = async (probe, onResult: (isOk: boolean, hasFailed: boolean) => Promise<boolean> | boolean) => {
      const { containerPort } = ports.find(({ name }) => name === probe.httpGet.port)
      const url = `http://${this.machine.address}:${containerPort}${probe.httpGet.path}`
      for (let failures = 0; container.isRunning;) {
        const isOk = await fetch(url, { signal: AbortSignal.timeout(probe.timeoutSeconds * 1000) }).then(
          (response) => response.text().then(() => response.ok),
          () => false,
        )
        failures = isOk ? 0 : failures + 1
        if (await onResult(isOk, failures >= probe.failureThreshold)) return
        await Promise.race([sleep(probe.periodSeconds * 1000), container.ended])
      }
    }
    const killIf = (hasFailed: boolean) => {
      if (hasFailed) container.signal('SIGKILL')
      return hasFailed
    }
    await this.#report('Running')
    if (startupProbe) await repeat(startupProbe, (isOk, hasFailed) => isOk || killIf(hasFailed))
    await Promise.all([
      livenessProbe && repeat(livenessProbe, (_isOk, hasFailed) => killIf(hasFailed)),
      readinessProbe &&
        repeat(readinessProbe, async (isOk, hasFailed) => {
          if (isOk === this.isReady || !(isOk || hasFailed)) return false
          this.isReady = isOk
          await this.#report('Running')
          return false
        }),
    ])
  }

  async #report(phase: string): Promise<void> {
    const { address } = this.machine
    const ready = { type: 'Ready', status: this.isReady ? 'True' : 'False', lastTransitionTime: new Date() }
    const status = { phase, podIP: address, podIPs: [{ ip: address }], conditions: [ready] }
    await this.#surroundings.plane.call('PATCH', `${this.#path}/status`, { status })
  }

  /** Writes the current contents of the volumes. Resolves to false if a Secret, a key or a ConfigMap is missing. */
  async syncVolumes(): Promise<boolean> {
    const { plane, root } = this.#surroundings
    const { metadata, spec } = this.object
    const { fsGroup } = spec.securityContext
    for (const volume of spec.volumes) {
      const claimName = volume.persistentVolumeClaim?.claimName
      const claim = claimName && (await plane.get(metadata.namespace, 'persistentvolumeclaims', claimName))
      const folder = join(root, 'volumes', claim ? claim.spec.volumeName : `${metadata.uid}-${volume.name}`)
      mkdirSync(folder, { recursive: true })
      chownSync(folder, 0, fsGroup)
      chmodSync(folder, 0o2775)
      this.#volumes.set(volume.name, folder)
      for (const source of volume.projected?.sources ?? [volume]) {
        const files = await this.#filesOf(source)
        if (files === null) return false
        for (const [name, text] of Object.entries(files)) {
          const { defaultMode } = volume.secret ?? volume.configMap ?? volume.projected
          writeFileSync(join(folder, '..new'), text, { mode: defaultMode })
          renameSync(join(folder, '..new'), join(folder, name))
        }
      }
    }
    return true
  }

  async #filesOf({ secret, configMap, downwardAPI, serviceAccountToken }): Promise<Record<string, string> | null> {
    const { plane } = this.#surroundings
    const { namespace } = this.object.metadata
    if (secret) {
      const files = await plane.secret(namespace, secret.secretName)
      if (files === null) return secret.optional ? {} : null
      return (secret.items ?? []).every(({ key }) => key in files) ? files : null
    }
    if (configMap) return (await plane.get(namespace, 'configmaps', configMap.name))?.data ?? null
    if (downwardAPI) return Object.fromEntries(downwardAPI.items.map((one) => [one.path, this.#field(one.fieldRef)]))
    if (!serviceAccountToken) return {}
    const account = pathOf(namespace, 'serviceaccounts', this.object.spec.serviceAccountName)
    const issued = await plane.call('POST', `${account}/token`, { spec: {} })
    return issued && { [serviceAccountToken.path]: issued.status.token }
  }

  /** Runs the preStop hook, sends SIGTERM, and removes the pod from the API. */
  async stop(graceSeconds: number): Promise<void> {
    this.isStopping = true
    const limit = setTimeout(() => {
      this.failureCount++
      this.container?.signal('SIGKILL')
    }, graceSeconds * 1000)
    const hook = this.object.spec.containers[0].lifecycle?.preStop.exec.command
    if (hook && this.#isPastInit && this.container?.isRunning) {
      const { code, stdout, stderr } = await this.container.exec(hook)
      this.container.output += `[preStop has ended with ${code}: ${stdout}${stderr}]\n`
    }
    this.container?.signal('SIGTERM')
    await this.done
    clearTimeout(limit)
    // The address of a deleted pod does not refuse connections; it is silent.
    const [command = '', ...words] = [...this.machine.prefix, 'ip', 'link', 'set', 'eth0', 'down']
    await run(command, words)
    const options = { gracePeriodSeconds: 0, preconditions: { uid: this.object.metadata.uid } }
    await this.#surroundings.plane.call('DELETE', this.#path, options)
  }
}
