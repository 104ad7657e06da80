// Real nodes with the REST API, for checks of instances. With PORT set, nodes and instances take their ports from the
// hundred that begin there.

import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { eventually } from '../../harness/until.ts'
import { reservePorts } from '../brokers.ts'
import { sourceCommand } from '../built.ts'
import { loopbackVoters, quorumProperties } from '../cluster/servers.ts'
import { logIn, serviceProperties } from '../dms/session.ts'

export const ROOT = join(import.meta.dirname, '..', '..', '..')
const REQUEST_LIMIT_MS = 120_000
/** For a state that may soon pass, or a wait whose time is reported. */
export const OFTEN = { pollMs: 25 }
/** From the block of 20 ports that `reservePorts` gives to a block that it never gives. */
const PORT_DISTANCE = 10_000
export const FIRST_PORT = Number(process.env['PORT'] ?? 0)

// biome-ignore lint/suspicious/noExplicitAny: the checks assert the shapes of responses.
export type Json = any

export interface ServiceOptions {
  readonly properties?: readonly string[]
  /** One node for each entry, with these further properties. Of several nodes, the first three are voters. */
  readonly nodes?: readonly (readonly string[])[]
  /** Node's arguments that run the command; from the source by default. */
  readonly command?: readonly string[]
  readonly env?: NodeJS.ProcessEnv
}

export class ServiceNode {
  readonly dataPath: string
  readonly instancesPath: string
  readonly address: string
  readonly #command: readonly string[]
  readonly #words: readonly string[]
  readonly #env: NodeJS.ProcessEnv
  readonly #runs: MilenaProcess[] = []

  constructor(dataPath: string, port: number, properties: readonly string[], options: ServiceOptions) {
    this.dataPath = dataPath
    this.instancesPath = `${dataPath}-instances`
    this.address = `127.0.0.1:${port + 1}`
    const listen = properties.some((one) => one.startsWith('listeners=')) ? [] : ['--listen', `127.0.0.1:${port}`]
    const own = [...listen, '--data', dataPath, ...serviceProperties(this.address)]
    this.#command = options.command ?? sourceCommand(ROOT)
    this.#words = [...own, 'milena.service.password.cost=4', ...properties]
    this.#env = { ...process.env, ...options.env }
  }

  /** What the node has printed in all its runs. */
  get output(): string {
    return this.#runs.map((run) => run.output).join('')
  }

  /** `properties` hold for this run only. */
  async start(properties: readonly string[] = []): Promise<void> {
    const run = new MilenaProcess(['serve', ...this.#words, ...properties], { command: this.#command, env: this.#env })
    this.#runs.push(run)
    await run.ready()
  }

  /** Runs `milena metadata recover` with this node's settings, and resolves to what it prints. */
  async recoverMetadata(...options: string[]): Promise<string> {
    const command = [...this.#command, 'metadata', 'recover', ...options]
    const settings = [`log.dirs=${this.dataPath}`, ...this.#words.filter((word) => /^[a-z.]+=/.test(word))]
    return (await promisify(execFile)(process.execPath, [...command, ...settings], { env: this.#env })).stdout
  }

  async kill(signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    await this.#runs.at(-1)?.stop(signal)
  }

  /** The ids of the instances that have a directory here. */
  directories(): string[] {
    const names = existsSync(this.instancesPath) ? readdirSync(this.instancesPath) : []
    return names.filter((name) => name !== 'sockets')
  }

  /** The processes that this node has started for one instance, or for all. Linux only. */
  brokerPids(id = ''): number[] {
    const argument = `--data=${this.instancesPath}/${id}`
    return readdirSync('/proc').flatMap((name) =>
      /^\d+$/.test(name) && processFile(Number(name), 'cmdline').includes(argument) ? Number(name) : [],
    )
  }
}

/** Empty if the process has ended, or is another user's. */
export function processFile(pid: number, name: 'cmdline' | 'environ'): string {
  try {
    return readFileSync(`/proc/${pid}/${name}`, 'utf8')
  } catch (error) {
    if (!['ENOENT', 'ESRCH', 'EACCES'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
    return ''
  }
}

/** A token's calls at one node. */
export class Api {
  readonly url: string
  readonly token: string
  readonly projectId: string

  constructor(url: string, token: string, projectId: string) {
    this.url = url
    this.token = token
    this.projectId = projectId
  }

  /** A path that does not begin with a version is below /v2/{project_id}. `{p}` stands for the project's id. */
  async call(method: string, path: string, body?: unknown): Promise<{ status: number; body: Json }> {
    const whole = /^\/([vV]\d|milena|compute)/.test(path) ? path : `/v2/{p}${path}`
    const response = await fetch(this.url + whole.replace('{p}', this.projectId), {
      method,
      headers: { 'Content-Type': 'application/json', 'X-Auth-Token': this.token },
      body: body === undefined ? null : JSON.stringify(body),
      signal: AbortSignal.timeout(REQUEST_LIMIT_MS),
    })
    const text = await response.text()
    const isJson = response.headers.get('content-type') === 'application/json'
    return { status: response.status, body: isJson ? JSON.parse(text) : text }
  }

  /** Resolves to the body. Rejects unless the status is 2xx. */
  async ok(method: string, path: string, body?: unknown): Promise<Json> {
    const response = await this.call(method, path, body)
    assert.ok(response.status < 300, `${method} ${path}: ${response.status} ${JSON.stringify(response.body)}`)
    return response.body
  }

  /** Resolves to the message. Rejects unless the call fails with this DMS code. */
  async fails(code: number, method: string, path: string, body?: unknown): Promise<string> {
    const response = await this.call(method, path, body)
    const call = `${method} ${path} ${JSON.stringify(body)?.slice(0, 200)}`
    assert.equal(response.body.code, code, `${call}: ${response.status} ${JSON.stringify(response.body)}`)
    return response.body.error_msg
  }

  /** Resolves to the instance as the API shows it, once it runs. */
  async create(order: object, path = '/instances'): Promise<Json> {
    const open = 'access_user' in order ? {} : { ssl_enable: false }
    return await this.status((await this.ok('POST', path, { ...open, ...order })).instance_id, 'RUNNING')
  }

  async status(id: string, wanted: string, pollMs = OFTEN.pollMs): Promise<Json> {
    const probe = async () => {
      const instance = await this.ok('GET', `/instances/${id}`)
      if (instance.status === wanted || instance.status === 'CREATEFAILED') return instance
      throw new Error(`it is ${instance.status} (${instance.status_reason})`)
    }
    const instance = await eventually(`the status ${wanted}`, probe, { pollMs })
    assert.equal(instance.status, wanted, instance.status_reason)
    return instance
  }

  async gone(id: string): Promise<void> {
    await eventually('the deletion', async () => (await this.call('GET', `/instances/${id}`)).status === 404, OFTEN)
  }

  async remove(id: string): Promise<void> {
    await this.ok('DELETE', `/instances/${id}`)
    await this.gone(id)
  }
}

export class Service implements AsyncDisposable {
  readonly directory: string
  readonly nodes: readonly ServiceNode[]
  /** The administrator at the first node. */
  api!: Api

  static async start(options: ServiceOptions = {}): Promise<Service> {
    const { nodes = [[]], properties = [] } = options
    const directory = mkdtempSync(join(tmpdir(), 'milena-instances-'))
    const port = FIRST_PORT || (await reservePorts(2 * nodes.length))
    // A range of their own, so that another test cannot take the port of a broker that is restarting.
    const [first, last] = FIRST_PORT === 0 ? [port - PORT_DISTANCE, port - PORT_DISTANCE + 19] : [port + 20, port + 99]
    const shared = [`milena.instances.ports=${first}-${last}`, ...properties]
    const voters = nodes.length > 1 ? await loopbackVoters(Math.min(nodes.length, 3)) : null
    const nodeAt = (own: readonly string[], index: number) => {
      const [id, ownPort] = [index + 1, port + 2 * index]
      const role = voters === null ? [] : quorumProperties(voters, id, `127.0.0.1:${ownPort}`)
      return new ServiceNode(join(directory, `node${id}`), ownPort, [...role, ...shared, ...own], options)
    }
    const service = new Service(directory, nodes.map(nodeAt))
    await Promise.all(service.nodes.map((node) => node.start()))
    service.api = await service.apiAt(0)
    return service
  }

  private constructor(directory: string, nodes: readonly ServiceNode[]) {
    this.directory = directory
    this.nodes = nodes
  }

  async apiAt(index: number): Promise<Api> {
    const { url, token, projectId } = await logIn(this.nodes[index]!.address)
    return new Api(url, token, projectId)
  }

  /** Rejects if a node has logged a bug. */
  async stop(): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill('SIGKILL')))
    for (const pid of this.nodes.flatMap((node) => node.brokerPids())) killIfAlive(pid)
    await eventually('the end of all brokers', () => this.nodes.every((node) => node.brokerPids().length === 0), OFTEN)
    rmSync(this.directory, { recursive: true, maxRetries: 5 })
    const lines = this.nodes.flatMap(({ output }) => output.split('\n'))
    assert.deepEqual(
      lines.filter((line) => /a REST request failed|TypeError|assertion/.test(line)),
      [],
    )
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }
}

function killIfAlive(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
  }
}
