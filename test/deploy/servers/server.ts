// One server: a copy-on-write copy of the Debian root, which systemd-nspawn boots in a control group of its own.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Machine } from '../../clients/cluster/network.ts'
import { run } from '../../clients/harness.ts'
import { Child, tail } from '../../harness/child.ts'
import { until } from '../../harness/until.ts'

const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
/** The first argument is a control group, and the others are the command that runs in it. */
const IN_GROUP = 'echo $$ > "$1/cgroup.procs"; shift; exec "$@"'
/** These options let systemd-nspawn work on a machine that does not run systemd itself. */
const NSPAWN = `systemd-nspawn --boot --quiet --register=no --keep-unit --settings=no --console=passive
  --link-journal=no --resolv-conf=off --timezone=off --bind-ro=/etc/hosts`.split(/\s+/)

export class Server {
  /** The server's file system, without what it mounts itself. */
  readonly root: string
  machine: Machine
  readonly #name: string
  readonly #group: string
  #nspawn: Child | null = null

  private constructor(name: string, root: string, group: string, machine: Machine) {
    this.#name = name
    this.root = root
    this.#group = group
    this.machine = machine
  }

  /** The server's changes to `image` are kept in `directory`. It has a new host key, and is still off. */
  static async create(name: string, image: string, directory: string, group: string, machine: Machine) {
    const [root, upper, work] = ['root', 'upper', 'work'].map((folder) => join(directory, folder))
    for (const folder of [root, upper, work]) mkdirSync(folder, { recursive: true })
    await run('mount', ['-t', 'overlay', '-o', `lowerdir=${image},upperdir=${upper},workdir=${work}`, 'overlay', root])
    await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(root, 'etc/ssh/ssh_host_ed25519_key')])
    return new Server(name, root, group, machine)
  }

  get hostKey(): string {
    return readFileSync(join(this.root, 'etc/ssh/ssh_host_ed25519_key.pub'), 'utf8').trim()
  }

  get isOn(): boolean {
    return this.#nspawn?.running === true
  }

  /** Runs a script as root, as if at the console: sshd sees nothing of it. Resolves to what it has printed. */
  run(script: string, exitCode = 0): Promise<string> {
    const shell = ['env', '-i', `PATH=${PATH}`, 'HOME=/root', 'sh', '-ec', script]
    return run('nsenter', ['--target', this.#initPid(), '--all', ...shell], { exitCode })
  }

  /** Resolves when sshd is ready. */
  async powerOn(): Promise<void> {
    mkdirSync(this.#group, { recursive: true })
    const command = [...this.machine.prefix, ...NSPAWN, '--machine', this.#name, '--directory', this.root]
    const nspawn = new Child('sh', ['-ec', IN_GROUP, 'boot', this.#group, ...command])
    this.#nspawn = nspawn
    const isReady = async () => {
      if (!nspawn.running) throw new Error(`${this.#name} did not boot:\n${tail(nspawn.lines)}`)
      return existsSync(join(this.#group, 'payload/system.slice/ssh.service')) && (await this.#isSshActive())
    }
    await until(`${this.#name} has booted`, isReady)
  }

  /** Ends all of the server's processes at once. What they have written stays, even without an fsync. */
  async powerOff(): Promise<void> {
    writeFileSync(join(this.#group, 'cgroup.kill'), '1')
    await this.#awaitEnd()
  }

  /** Shuts the server down in order, and boots it again. */
  async reboot(): Promise<void> {
    // This signal is how systemd-nspawn asks the server's systemd to shut down.
    this.#nspawn!.kill('SIGTERM')
    await this.#awaitEnd()
    await this.powerOn()
  }

  async #awaitEnd(): Promise<void> {
    await this.#nspawn!.exited()
    const events = join(this.#group, 'cgroup.events')
    await until(`${this.#name} is off`, () => readFileSync(events, 'utf8').includes('populated 0'))
    await run('find', [this.#group, '-type', 'd', '-delete'])
  }

  async #isSshActive(): Promise<boolean> {
    return (await this.run('systemctl is-active ssh || true')) === 'active'
  }

  #initPid(): string {
    // systemd's helpers pass through this group, so it may list more than one process.
    const pids = readFileSync(join(this.#group, 'payload/init.scope/cgroup.procs'), 'utf8').trim().split('\n')
    const children = readFileSync(`/proc/${this.#nspawn!.pid}/task/${this.#nspawn!.pid}/children`, 'utf8').split(' ')
    return pids.find((pid) => children.includes(pid))!
  }
}
