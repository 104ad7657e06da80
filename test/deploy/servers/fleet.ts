// Debian servers with a real sshd and systemd in a private network, and an operator who can log in to them.
// Needs root, iproute2, debootstrap, systemd-container and openssh-client.
//
//   const image = await debianRoot()
//   if (!isInsidePrivateNetwork()) process.exit(await rerunInPrivateNetwork())
//   const fleet = await Fleet.create(image)
//   const server = await fleet.add('mq1.example.com')
//   await run('ssh', ['mq1.example.com', 'sudo systemctl status'])
//   await server.run('journalctl -u ssh')
//   await fleet.end()
//
// For the test's processes, the names resolve, and ssh finds its configuration, key and known hosts in `fleet.home`.
// The servers, their files and their control groups end with the test's process, even if that is killed.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { PrivateNetwork } from '../../clients/cluster/network.ts'
import { run } from '../../clients/harness.ts'
import { USER } from './debian.ts'
import { Server } from './server.ts'

const SSH_CONFIG = `Host *
  User ${USER}
  IdentityFile ~/.ssh/servers
  StrictHostKeyChecking yes
  UpdateHostKeys no
  BatchMode yes
`

/** The arguments are the control group and the scratch directory. cat waits for the end of the test's process. */
const CLEAN_UP = `cat
echo 1 > "$1/cgroup.kill"
for _ in $(seq 300); do grep -q 'populated 0' "$1/cgroup.events" && break; sleep 0.1; done
find "$1" -type d -delete
umount --lazy /etc/hosts /etc/passwd "$2"
rmdir "$2"`

export class Fleet {
  /** A directory in memory, which the test may use too. */
  readonly scratch: string
  /** The operator's home directory, as ssh sees it. */
  readonly home: string
  /** The control group that has those of the servers. */
  readonly group: string
  readonly servers = new Map<string, Server>()
  readonly #image: string
  readonly #network: PrivateNetwork
  readonly #cleaner: ChildProcess
  #createdCount = 0

  private constructor(image: string, network: PrivateNetwork) {
    this.#image = image
    this.#network = network
    this.scratch = mkdtempSync(join(tmpdir(), 'milena-servers-'))
    this.home = join(this.scratch, 'home')
    const ownGroup = /^0::(.*)$/m.exec(readFileSync('/proc/self/cgroup', 'utf8'))![1]!
    this.group = join('/sys/fs/cgroup', ownGroup, basename(this.scratch))
    mkdirSync(this.group)
    // In a session of its own, the cleaner outlives a signal to the test's process group.
    const words = ['-c', CLEAN_UP, 'clean-up', this.group, this.scratch]
    this.#cleaner = spawn('sh', words, { detached: true, stdio: ['pipe', 'ignore', 'inherit'] })
  }

  /** Call it inside `rerunInPrivateNetwork`, whose mount namespace keeps these mounts from the rest of the machine. */
  static async create(image: string): Promise<Fleet> {
    const network = await PrivateNetwork.create()
    process.umask(0o022)
    await run('mount', ['-t', 'cgroup2', 'cgroup2', '/sys/fs/cgroup'])
    await run('mount', ['-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', '/run'])
    const fleet = new Fleet(image, network)
    await run('mount', ['-t', 'tmpfs', '-o', 'mode=755', 'tmpfs', fleet.scratch])
    await fleet.#setUpOperator()
    return fleet
  }

  /** Boots a new server. One that had this name before must be off, and the operator forgets its host key. */
  async add(name: string): Promise<Server> {
    if (this.servers.get(name)?.isOn) throw new Error(`${name} is running`)
    const id = `server-${++this.#createdCount}`
    const machine = await this.#network.addMachine()
    const server = await Server.create(name, this.#image, join(this.scratch, id), join(this.group, id), machine)
    this.servers.set(name, server)
    this.#publishNames()
    this.#authorize(server, `home/${USER}`)
    await server.powerOn()
    return server
  }

  get(name: string): Server {
    const server = this.servers.get(name)
    if (server === undefined) throw new Error(`no server is named ${name}`)
    return server
  }

  /** The server also gets another address, while its programs run. */
  async rename(name: string, newName: string): Promise<void> {
    const server = this.get(name)
    server.machine = await this.#network.readdress(server.machine)
    this.servers.delete(name)
    this.servers.set(newName, server)
    this.#publishNames()
  }

  async allowRootLogin(server: Server): Promise<void> {
    this.#authorize(server, 'root')
    await server.run('sed -i /PermitRootLogin/d /etc/ssh/sshd_config.d/logins.conf; systemctl restart ssh')
  }

  async end(): Promise<void> {
    this.#cleaner.stdin!.end()
    await once(this.#cleaner, 'exit')
  }

  async #setUpOperator(): Promise<void> {
    mkdirSync(join(this.home, '.ssh'), { recursive: true })
    writeFileSync(join(this.home, '.ssh/config'), SSH_CONFIG)
    await run('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', join(this.home, '.ssh/servers')])
    // ssh takes the home directory from this file, and not from HOME.
    const users = readFileSync('/etc/passwd', 'utf8').replace(/^(root(?::[^:]*){4}):[^:]*/m, `$1:${this.home}`)
    writeFileSync(join(this.scratch, 'passwd'), users)
    this.#publishNames()
    for (const name of ['passwd', 'hosts']) await run('mount', ['--bind', join(this.scratch, name), `/etc/${name}`])
    delete process.env['SSH_AUTH_SOCK']
  }

  #authorize(server: Server, home: string): void {
    mkdirSync(join(server.root, home, '.ssh'), { recursive: true })
    writeFileSync(join(server.root, home, '.ssh/authorized_keys'), readFileSync(join(this.home, '.ssh/servers.pub')))
  }

  #publishNames(): void {
    const hosts = Array.from(this.servers, ([name, { machine }]) => `${machine.address} ${name}\n`)
    const keys = Array.from(this.servers, ([name, { hostKey }]) => `${name} ${hostKey}\n`)
    writeFileSync(join(this.scratch, 'hosts'), `127.0.0.1 localhost\n${hosts.join('')}`)
    writeFileSync(join(this.home, '.ssh/known_hosts'), keys.join(''))
  }
}
