// Runs Compose files with the real docker-compose on Podman. A second file gives each service the test's image, and
// drops its memory limit, which would need cgroups.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir } from '../clients/cache.ts'
import { run } from '../clients/harness.ts'
import { retried } from '../harness/until.ts'
import { type ExecResult, execute } from './container.ts'
import type { Podman } from './podman.ts'

/** As in a Compose file. */
export type Service = Readonly<Record<string, unknown>>
export type Services = Readonly<Record<string, Service>>

export interface ProjectOptions {
  /** A Compose file. Without one, the root of each service is read-only unless it says otherwise. */
  readonly file?: string
  /** They are merged into those of the file. */
  readonly services?: Services
  /** For the file, as NAME=VALUE. */
  readonly variables?: readonly string[]
}

export const IMAGES = { milena: 'localhost/milena', earlier: 'localhost/earlier', etcd: 'localhost/etcd' }
const LOCKED_DOWN = { read_only: true, cap_drop: ['ALL'], security_opt: ['no-new-privileges:true'] }
const LIMIT_MS = 600_000
const prefix = join(cacheDir(), 'docker-compose')
const program = join(prefix, 'bin/docker-compose')

export async function installCompose(): Promise<void> {
  const install = ['create', '-y', '-q', '-p', prefix, '-c', 'conda-forge', 'docker-compose']
  if (!existsSync(program)) await run('micromamba', install, { timeoutMs: LIMIT_MS })
}

/** A warning of Compose makes the output invalid JSON, and so fails too. `variables` are NAME=VALUE. */
export async function readCompose(file: string, ...variables: string[]): Promise<Services> {
  return JSON.parse(await run('env', [...variables, program, '--file', file, 'config', '--format=json'])).services
}

/** Runs a shell command in the container, and returns its output. Fails unless it exits with 0. */
export async function shell(container: Pick<ServiceContainer, 'exec'>, command: string): Promise<string> {
  const { code, stdout, stderr } = await container.exec(['sh', '-ec', command])
  assert.equal(code, 0, `${command}\n${stdout}${stderr}`)
  return stdout.trim()
}

export class ServiceContainer {
  readonly #podman: Podman
  readonly #id: string

  constructor(podman: Podman, id: string) {
    this.#podman = podman
    this.#id = id
  }

  /** Standard output and error so far. */
  get output(): string {
    return this.#ask('logs')
  }

  get isRunning(): boolean {
    return this.#ask('inspect', '--format={{.State.Running}}').trim() === 'true'
  }

  /** Resolves to the exit code of process 1. */
  get ended(): Promise<number> {
    return this.#podman.run('wait', this.#id).then(Number)
  }

  /** Runs a command in the container, as its user and with its variables. */
  exec(words: readonly string[], { input = '' } = {}): Promise<ExecResult> {
    const options = input === '' ? [] : ['--interactive']
    return execute('env', [...this.#podman.command, 'exec', ...options, this.#id, ...words], { input })
  }

  /** Without systemd, Podman runs no health check by itself. */
  async checkHealth(): Promise<void> {
    const { code } = await execute('env', [...this.#podman.command, 'healthcheck', 'run', this.#id])
    if (code !== 0) assert.fail(`${this.#ask('inspect', '--format={{json .State.Health}}')}\n${this.output}`)
  }

  async stop(): Promise<number> {
    await this.#podman.run('stop', '--time=100', this.#id)
    return await this.ended
  }

  async kill(): Promise<void> {
    await this.#podman.run('stop', '--time=0', this.#id)
  }

  #ask(...words: string[]): string {
    const command = ['-c', 'exec env "$@" 2>&1', 'sh', ...this.#podman.command, ...words, this.#id]
    const { status, stdout } = spawnSync('sh', command, { encoding: 'utf8', maxBuffer: 2 ** 26 })
    assert.equal(status, 0, stdout)
    return stdout
  }
}

export class Project {
  readonly #podman: Podman
  /** The arguments of `env` that run docker-compose on the project's files. */
  readonly #command: readonly string[]
  readonly #containers = new Map<string, ServiceContainer>()

  /** The project's own files go into a new folder of `directory`, which also names a project without a name. */
  static async create(podman: Podman, directory: string, options: ProjectOptions): Promise<Project> {
    const { file, services = {}, variables = [] } = options
    const folder = mkdtempSync(join(directory, 'project-'))
    const [added, replaced] = [join(folder, 'added.json'), join(folder, 'replaced.yaml')]
    const own = Object.entries(services).map(([name, service]) => [name, { ...(!file && LOCKED_DOWN), ...service }])
    const mounts = Object.values(services).flatMap(({ volumes = [] }) => volumes)
    const volumes = mounts.filter(({ type }) => type === 'volume').map(({ source }) => [source, {}])
    writeFileSync(added, JSON.stringify({ services: Object.fromEntries(own), volumes: Object.fromEntries(volumes) }))
    const all = { ...services, ...(file && (await readCompose(file, ...variables))) }
    const lines = Object.keys(all).map((name) => {
      const ours = Object.values(IMAGES).find((image) => image === services[name]?.['image']) ?? IMAGES.milena
      return `  ${name}: { image: ${ours}, pull_policy: never, build: !reset null, mem_limit: !reset null }\n`
    })
    writeFileSync(replaced, `services:\n${lines.join('')}`)
    const files = [file ?? [], added, replaced].flat().map((path) => `--file=${path}`)
    return new Project(podman, [
      ...variables,
      `DOCKER_HOST=${podman.url}`,
      `DOCKER_CONFIG=${folder}`,
      program,
      ...files,
    ])
  }

  constructor(podman: Podman, command: readonly string[]) {
    this.#podman = podman
    this.#command = command
  }

  compose(...words: string[]): Promise<string> {
    return run('env', [...this.#command, ...words], { timeoutMs: LIMIT_MS })
  }

  /** The service's latest container. */
  container(name: string): ServiceContainer {
    return this.#containers.get(name)!
  }

  /** Starts new containers for the services, with the volumes of any earlier ones. Returns that of the first. */
  async start(...names: string[]): Promise<ServiceContainer> {
    await this.compose('up', '--detach', '--no-deps', '--force-recreate', ...names)
    for (const name of names) {
      this.#containers.set(name, new ServiceContainer(this.#podman, await this.compose('ps', '--all', '--quiet', name)))
    }
    return this.container(names[0]!)
  }

  /** Starts the services together, and waits until their health checks pass. */
  async up(...names: string[]): Promise<void> {
    await this.start(...names)
    for (const name of names) await this.healthy(name)
  }

  async healthy(name: string): Promise<void> {
    const container = this.container(name)
    const isHealthy = async () => container.isRunning && container.checkHealth().then(() => true)
    if (!(await retried(isHealthy, { pollMs: 1000 }))) assert.fail(`${name} has ended:\n${container.output}`)
  }

  async down(): Promise<void> {
    await this.compose('down', '--volumes', '--remove-orphans', '--timeout=0')
  }
}
