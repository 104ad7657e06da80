// What a cluster has besides its control plane, for one namespace: three nodes in three zones that run the pods, a
// provisioner of volumes, DNS as a hosts file, and load balancers. Runs inside a private network.

import { writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import type { PrivateNetwork } from '../../clients/cluster/network.ts'
import { run, sleep } from '../../clients/harness.ts'
import type { Image } from '../image.ts'
import { type ControlPlane, pathOf } from './control-plane.ts'
import { Pod, type PodSurroundings } from './pod.ts'

export const ZONES = ['zone-a', 'zone-b', 'zone-c']
const SYNC_MS = 500
/** The file keeps this size, so that a reader never finds it truncated. */
const HOSTS_FILE_SIZE = 8192
/** The addresses of load balancers follow this one. Those of pods stay below it. */
const FIRST_BALANCER = 200

export class Nodes {
  /** Every pod that has run, oldest first. */
  readonly pods: Pod[] = []
  /** The names of the pods that may not start yet. */
  readonly held = new Set<string>()
  readonly #surroundings: PodSurroundings
  readonly #network: PrivateNetwork
  readonly #namespace: string
  /** By the name of the Service. */
  readonly #balancers = new Map<string, string>()
  readonly #provisioned = new Set<string>()
  /** The ready endpoints of each Service. */
  #endpoints = new Map<string, { address: string; hostname?: string; port: number }[]>()

  constructor(plane: ControlPlane, network: PrivateNetwork, root: string, namespace: string, imageOf: (name) => Image) {
    const isHeld = (name: string) => this.held.has(name)
    this.#surroundings = { plane, root, hostsFile: join(root, 'hosts'), imageOf, isHeld }
    this.#network = network
    this.#namespace = namespace
  }

  /** Runs until the process ends. The test's own clients resolve names as the pods do. */
  async run(): Promise<never> {
    const { plane, hostsFile } = this.#surroundings
    writeFileSync(hostsFile, '127.0.0.1 localhost\n')
    await run('mount', ['--bind', hostsFile, '/etc/hosts'])
    for (const zone of ZONES) {
      const name = `node-${zone}`
      const labels = { 'topology.kubernetes.io/zone': zone, 'kubernetes.io/hostname': name }
      const status = { capacity: { cpu: '8', memory: '32Gi', pods: '100' } }
      await plane.call('POST', pathOf(null, 'nodes'), { metadata: { name, labels }, status })
    }
    for (; ; await sleep(SYNC_MS)) {
      await this.#provisionVolumes()
      await this.#syncPods()
      await this.#syncServices()
    }
  }

  /** The newest pod of this name. */
  pod(name: string): Pod {
    return this.pods.findLast((pod) => pod.name === name)!
  }

  async #list(kind: string) {
    return (await this.#surroundings.plane.get(this.#namespace, kind)).items
  }

  async #provisionVolumes(): Promise<void> {
    for (const { metadata, spec } of await this.#list('persistentvolumeclaims')) {
      const { name, namespace, uid } = metadata
      if (this.#provisioned.has(uid)) continue
      this.#provisioned.add(uid)
      const own = { capacity: spec.resources.requests, accessModes: spec.accessModes, hostPath: { path: '/unused' } }
      const volume = { metadata: { name: `${name}-${uid}` }, spec: { ...own, claimRef: { name, namespace, uid } } }
      await this.#surroundings.plane.call('POST', pathOf(null, 'persistentvolumes'), volume)
    }
  }

  async #syncPods(): Promise<void> {
    for (const object of await this.#list('pods')) {
      const { uid, deletionGracePeriodSeconds } = object.metadata
      if (object.spec.nodeName === undefined) continue
      const pod = this.pods.find((one) => one.object.metadata.uid === uid)
      if (pod === undefined) this.pods.push(new Pod(this.#surroundings, object, await this.#network.addMachine()))
      else if (deletionGracePeriodSeconds > 0 && !pod.isStopping) void pod.stop(deletionGracePeriodSeconds)
    }
  }

  async #syncServices(): Promise<void> {
    const slices = Map.groupBy(await this.#list('endpointslices'), (one) => one.metadata.labels[SERVICE_LABEL])
    this.#endpoints = new Map([...slices].map(([name, own]) => [name, own.flatMap(readyEndpoints)]))
    const lines = ['127.0.0.1 localhost']
    for (const service of await this.#list('services')) {
      const { name, annotations } = service.metadata
      const domain = `${name}.${this.#namespace}.svc.cluster.local`
      // Without kube-proxy, the name of a Service leads to its pods directly.
      for (const { address, hostname } of this.#endpoints.get(name) ?? []) {
        lines.push(`${address} ${domain}`, ...(hostname ? [`${address} ${hostname}.${domain}`] : []))
      }
      if (service.spec.type !== 'LoadBalancer') continue
      const outsideName = annotations['external-dns.alpha.kubernetes.io/hostname'] ?? name
      lines.push(`${await this.#balancerOf(service)} ${outsideName}`)
    }
    writeFileSync(this.#surroundings.hostsFile, lines.join('\n').padEnd(HOSTS_FILE_SIZE, '\n'), { flag: 'r+' })
  }

  async #balancerOf({ metadata: { name }, spec, status }): Promise<string> {
    const ip = this.#balancers.get(name) ?? `10.77.0.${FIRST_BALANCER + this.#balancers.size}`
    if (!this.#balancers.has(name)) {
      this.#balancers.set(name, ip)
      await run('ip', ['address', 'add', `${ip}/32`, 'dev', 'lo'])
      let turn = 0
      const server = createServer({ noDelay: true }, (client) => {
        const endpoints = this.#endpoints.get(name) ?? []
        const target = endpoints[turn++ % endpoints.length]
        if (target === undefined) return void client.destroy()
        const pod = connect({ host: target.address, port: target.port, noDelay: true })
        // An error on either side ends both, which is all that a load balancer does about it.
        pipeline(client, pod, client, () => pod.destroy())
      })
      server.listen(spec.ports[0].port, ip)
    }
    if (status.loadBalancer.ingress === undefined) {
      const path = `${pathOf(this.#namespace, 'services', name)}/status`
      await this.#surroundings.plane.call('PATCH', path, { status: { loadBalancer: { ingress: [{ ip }] } } })
    }
    return ip
  }
}

const SERVICE_LABEL = 'kubernetes.io/service-name'

function readyEndpoints({ endpoints, ports }) {
  return (endpoints ?? [])
    .filter(({ conditions }) => conditions.ready)
    .map(({ addresses: [address], hostname }) => ({ address, hostname, port: ports[0].port }))
}
