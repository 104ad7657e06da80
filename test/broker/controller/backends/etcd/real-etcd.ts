// A real etcd cluster of one or more members on 127.0.0.1, in a temporary directory. Needs `etcd` on the PATH (Debian:
// etcd-server), and `etcdctl` (etcd-client) for `ctl` and `restore`.

import { type ChildProcess, execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { retried } from '../../../../harness/until.ts'

const START_LIMIT_MS = 60_000

export interface RealEtcdOptions {
  /** 1 by default. */
  readonly members?: number
  /** Two for each member: the client ports, then the peer ports. Free ones by default. */
  readonly ports?: readonly number[]
  /** Further flags for every member. */
  readonly flags?: readonly string[]
  /** With `https`, the flags name the certificate. */
  readonly scheme?: 'http' | 'https'
}

export async function freePorts(count: number): Promise<number[]> {
  const servers = Array.from({ length: count }, () => createServer())
  for (const server of servers) await once(server.listen(0, '127.0.0.1'), 'listening')
  const ports = servers.map((server) => (server.address() as AddressInfo).port)
  for (const server of servers) await once(server.close(), 'close')
  return ports
}

export class RealEtcd {
  /** The client URL of each member. */
  readonly urls: readonly string[]
  readonly directory = mkdtempSync(join(tmpdir(), 'milena-etcd-'))
  readonly #peerUrls: readonly string[]
  readonly #flags: readonly string[]
  readonly #processes = new Map<number, ChildProcess>()
  readonly #killAll = () => {
    for (const child of this.#processes.values()) child.kill('SIGKILL')
  }

  /** Resolves when every member serves. */
  static async start({ members = 1, ports, flags = [], scheme = 'http' }: RealEtcdOptions = {}): Promise<RealEtcd> {
    const etcd = new RealEtcd(ports ?? (await freePorts(2 * members)), flags, scheme)
    try {
      await etcd.restartAll()
    } catch (error) {
      await etcd.stop()
      throw error
    }
    return etcd
  }

  private constructor(ports: readonly number[], flags: readonly string[], scheme: string) {
    this.urls = ports.slice(0, ports.length / 2).map((port) => `${scheme}://127.0.0.1:${port}`)
    this.#peerUrls = ports.slice(ports.length / 2).map((port) => `http://127.0.0.1:${port}`)
    this.#flags = flags
    process.on('exit', this.#killAll)
  }

  /** The value for milena.etcd.endpoints. */
  get endpoints(): string {
    return this.urls.join(',')
  }

  /** Starts a member on its directory, and resolves when it serves, for which it needs a quorum. */
  async restart(member: number, moreFlags: readonly string[] = []): Promise<void> {
    await this.kill(member)
    const logPath = join(this.directory, `member${member}.log`)
    const log = openSync(logPath, 'w')
    const url = this.urls[member]!
    const flags = [
      ...this.#memberFlags(member),
      `--listen-peer-urls=${this.#peerUrls[member]}`,
      `--listen-client-urls=${url}`,
      `--advertise-client-urls=${url}`,
      ...this.#flags,
      ...moreFlags,
    ]
    const child = spawn('etcd', flags, { stdio: ['ignore', log, log] })
    closeSync(log)
    await once(child, 'spawn')
    this.#processes.set(member, child)
    for (const deadline = performance.now() + START_LIMIT_MS; ; await sleep(50)) {
      const output = readFileSync(logPath, 'utf8')
      if (/serving (insecure )?client (requests|traffic)/.test(output)) return
      if (child.exitCode !== null || performance.now() > deadline) throw new Error(`etcd did not start:\n${output}`)
    }
  }

  async restartAll(): Promise<void> {
    await Promise.all(this.urls.map((_url, member) => this.restart(member)))
  }

  /** For SIGSTOP and SIGCONT. */
  signal(member: number, signal: NodeJS.Signals): void {
    this.#processes.get(member)?.kill(signal)
  }

  /** kill -9; the member's directory stays. */
  async kill(member: number): Promise<void> {
    const child = this.#processes.get(member)
    this.#processes.delete(member)
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    child.kill('SIGKILL')
    await once(child, 'exit')
  }

  async killAll(): Promise<void> {
    await Promise.all(this.urls.map((_url, member) => this.kill(member)))
  }

  /** Runs etcdctl against the first member, and returns its output. */
  ctl(...args: string[]): Promise<string> {
    return this.ctlAt(0, ...args)
  }

  async ctlAt(member: number, ...args: string[]): Promise<string> {
    const options = { env: { ...process.env, ETCDCTL_API: '3' }, timeout: START_LIMIT_MS }
    const flags = [`--endpoints=${this.urls[member]}`, '--command-timeout=30s', '--dial-timeout=30s']
    return (await promisify(execFile)('etcdctl', [...flags, ...args], options)).stdout
  }

  /**
   * Removes a member, and starts an empty learner at its addresses. Returns the function that promotes the learner.
   * Needs --strict-reconfig-check=false, or five seconds since the last change.
   */
  async replaceWithLearner(member: number): Promise<() => Promise<unknown>> {
    const via = (member + 1) % this.urls.length
    // etcd drops a change that arrives during an election, and does not respond to it.
    const change = (...args: string[]) => this.ctlAt(via, '--command-timeout=2s', 'member', ...args)
    const peerUrl = this.#peerUrls[member]!
    const listedId = async () => new RegExp(`^(\\w+),.* ${peerUrl},`, 'm').exec(await change('list'))?.[1]
    // The removal of etcd's leader may take effect without a response.
    await retried(async () => {
      const id = await listedId()
      if (id !== undefined) await change('remove', id)
    })
    await this.kill(member)
    rmSync(join(this.directory, `member${member}`), { recursive: true })
    await retried(
      async () => (await listedId()) ?? change('add', `member${member}`, '--learner', `--peer-urls=${peerUrl}`),
    )
    await this.restart(member, ['--initial-cluster-state=existing'])
    return () => retried(async () => change('promote', (await listedId())!))
  }

  /** Replaces the data of all members with a file from `ctl('snapshot', 'save', path)`, and starts them again. */
  async restore(path: string): Promise<void> {
    await this.killAll()
    for (const member of this.urls.keys()) {
      rmSync(join(this.directory, `member${member}`), { recursive: true })
      await this.ctl('snapshot', 'restore', path, ...this.#memberFlags(member))
    }
    await this.restartAll()
  }

  /** Ends all members and removes their data. */
  async stop(): Promise<void> {
    await this.killAll()
    process.off('exit', this.#killAll)
    rmSync(this.directory, { recursive: true, force: true })
  }

  #memberFlags(member: number): string[] {
    return [
      `--name=member${member}`,
      `--data-dir=${join(this.directory, `member${member}`)}`,
      `--initial-advertise-peer-urls=${this.#peerUrls[member]}`,
      `--initial-cluster=${this.#peerUrls.map((url, index) => `member${index}=${url}`).join(',')}`,
    ]
  }
}
