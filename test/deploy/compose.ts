// Runs a Compose file without a container engine. Docker Compose itself validates the file and resolves its anchors and
// variables. Each service then gets a machine under its name, and its published ports are forwarded from loopback.
// All services share one network, whatever networks the file gives them.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { connect, createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { cacheDir } from '../clients/cache.ts'
import type { Machine, PrivateNetwork } from '../clients/cluster/network.ts'
import { run } from '../clients/harness.ts'
import { retried } from '../harness/until.ts'
import { Container, type Mount } from './container.ts'
import type { Image } from './image.ts'

export interface Service {
  readonly image?: string
  readonly command?: readonly string[] | null
  readonly environment?: Readonly<Record<string, string | null>>
  readonly user?: string
  /** Unlike with Docker, the root is read-only unless this is false. */
  readonly read_only?: boolean
  readonly ports?: readonly { readonly host_ip?: string; readonly published: string; readonly target: number }[]
  readonly volumes?: readonly { type: string; source: string; target: string; read_only?: boolean }[]
  readonly networks?: Readonly<Record<string, { readonly aliases?: readonly string[] } | null>>
  readonly mem_limit?: string
  readonly healthcheck?: { readonly test: readonly string[] }
}

export type Services = Readonly<Record<string, Service>>

const INSTALL_LIMIT_MS = 600_000
const prefix = join(cacheDir(), 'docker-compose')
const program = join(prefix, 'bin/docker-compose')

export async function installCompose(): Promise<void> {
  const install = ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', 'docker-compose']
  if (!existsSync(program)) await run('micromamba', install, { timeoutMs: INSTALL_LIMIT_MS })
}

/** A warning of Compose makes the output invalid JSON, and so fails too. `variables` are NAME=VALUE. */
export async function readCompose(file: string, ...variables: string[]): Promise<Services> {
  return JSON.parse(await run('env', [...variables, program, '--file', file, 'config', '--format=json'])).services
}

/** Runs a shell command in the container, and returns its output. Fails unless it exits with 0. */
export async function shell(container: Container, command: string): Promise<string> {
  const { code, stdout, stderr } = await container.exec(['sh', '-ec', command])
  assert.equal(code, 0, `${command}\n${stdout}${stderr}`)
  return stdout.trim()
}

export class Project {
  readonly #services: Services
  readonly #directory: string
  readonly #imageOf: (service: Service) => Image
  readonly #machines = new Map<string, Machine>()
  readonly #containers = new Map<string, Container>()
  readonly #forwarders: Server[] = []

  /** `directory` is new, and gets the named volumes. */
  static async create(
    network: PrivateNetwork,
    services: Services,
    directory: string,
    imageOf: (service: Service) => Image,
  ): Promise<Project> {
    const project = new Project(services, directory, imageOf)
    for (const [name, { ports = [] }] of Object.entries(services)) {
      const machine = await network.addMachine()
      project.#machines.set(name, machine)
      for (const port of ports) project.#forwarders.push(await forward(Number(port.published), machine, port.target))
    }
    mkdirSync(directory)
    const aliasesOf = (name: string) =>
      Object.values(services[name]!.networks ?? {}).flatMap((one) => one?.aliases ?? [])
    const names = [...project.#machines].map(
      ([name, { address }]) => `${[address, name, ...aliasesOf(name)].join(' ')}\n`,
    )
    writeFileSync(join(directory, 'hosts'), `127.0.0.1 localhost\n${names.join('')}`)
    return project
  }

  constructor(services: Services, directory: string, imageOf: (service: Service) => Image) {
    this.#services = services
    this.#directory = directory
    this.#imageOf = imageOf
  }

  /** The service's latest container. */
  container(name: string): Container {
    return this.#containers.get(name)!
  }

  /** Starts a new container for the service, with the volumes of any earlier one. `service` is another definition. */
  async start(name: string, service = this.#services[name]!): Promise<Container> {
    const image = this.#imageOf(service)
    const mounts: Mount[] = []
    for (const { type, source, target, read_only } of service.volumes ?? []) {
      const path = type === 'volume' ? await this.#namedVolume(source, join(image.root, target)) : source
      mounts.push({ source: path, target, isReadOnly: read_only })
    }
    const variables = Object.entries(service.environment ?? {}).filter(([, value]) => value !== null)
    const container = await Container.start(image, {
      machine: this.#machines.get(name)!,
      hostname: name,
      hostsFile: join(this.#directory, 'hosts'),
      // Compose prints a dollar sign doubled, as it has to be written.
      args: service.command?.map((word) => word.replaceAll('$$', '$')),
      env: Object.fromEntries(variables.map(([variable, value]) => [variable, value!.replaceAll('$$', '$')])),
      user: service.user,
      isWritable: service.read_only === false,
      mounts,
      memoryLimit: service.mem_limit === undefined ? undefined : Number(service.mem_limit),
    })
    this.#containers.set(name, container)
    return container
  }

  /** Starts the services together, and waits until their health checks pass. */
  async up(...names: string[]): Promise<void> {
    for (const name of names) await this.start(name)
    for (const name of names) await this.healthy(name)
  }

  async healthy(name: string): Promise<void> {
    const service = this.#services[name]!
    const container = this.container(name)
    await retried(async () => {
      if (!container.isRunning) return
      const check = await container.exec(service.healthcheck?.test.slice(1) ?? this.#imageOf(service).healthCheck)
      assert.equal(check.code, 0, `${name} is unhealthy: ${check.stdout}${check.stderr}\n${container.output}`)
    })
    assert.ok(container.isRunning, `${name} has ended:\n${container.output}`)
  }

  async down(): Promise<void> {
    await Promise.all([...this.#containers.values()].map((container) => container.kill()))
    for (const server of this.#forwarders) server.close()
  }

  /** As with Docker, a new volume starts as a copy of the directory that it covers, with its owner. */
  async #namedVolume(name: string, covered: string): Promise<string> {
    const path = join(this.#directory, `volume-${name}`)
    if (!existsSync(path) && existsSync(covered)) await run('cp', ['-a', covered, path])
    mkdirSync(path, { recursive: true })
    return path
  }
}

async function forward(published: number, { address }: Machine, port: number): Promise<Server> {
  const server = createServer((outside) => {
    const inside = connect(port, address)
    outside.on('error', () => inside.destroy()).pipe(inside)
    inside.on('error', () => outside.destroy()).pipe(outside)
  })
  await once(server.listen(published, '127.0.0.1'), 'listening')
  return server
}
