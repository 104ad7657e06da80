// Runs an image as a container engine would, with util-linux alone. Linux only, as root.
//
// The entry point is process 1 of new PID, mount, UTS and IPC namespaces, on a read-only root, as the image's user and
// without capabilities. Its network is a machine of test/clients/cluster/network.ts. No cgroup is created.

import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import type { Machine } from '../clients/cluster/network.ts'
import type { Image } from './image.ts'

export interface Mount {
  readonly source: string
  readonly target: string
  readonly isReadOnly?: boolean
}

export interface ContainerOptions {
  readonly machine: Machine
  readonly hostname: string
  /** Appears as /etc/hosts. Rewrite it in place to change the names. */
  readonly hostsFile: string
  readonly entrypoint?: readonly string[]
  readonly args?: readonly string[]
  readonly env?: Readonly<Record<string, string>>
  /** UID:GID. */
  readonly user?: string
  readonly mounts?: readonly Mount[]
  /** The root is read-only by default. */
  readonly isWritable?: boolean
  /** In bytes. The container is shown this limit in the files of cgroup v1 and v2; nothing enforces it. */
  readonly memoryLimit?: number
}

export interface ExecResult {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

const EXEC_LIMIT_MS = 120_000
const running = new Set<Container>()
process.on('exit', () => {
  for (const container of running) container.signal('SIGKILL')
})

const quote = (word: string) => `'${word.replaceAll("'", `'\\''`)}'`
const exitCodeOf = async (child: ChildProcess): Promise<number> => (await once(child, 'close'))[0] ?? 137

export async function execute(
  program: string,
  args: readonly string[],
  { input = '', env = process.env } = {},
): Promise<ExecResult> {
  const child = spawn(program, args, { env, timeout: EXEC_LIMIT_MS, killSignal: 'SIGKILL' })
  child.stdin.on('error', () => {}) // a command may end before it has read its input: its exit code tells
  child.stdin.end(input)
  const texts = [child.stdout, child.stderr].map(async (stream) => Buffer.concat(await stream.toArray()).toString())
  return { code: await exitCodeOf(child), stdout: await texts[0]!, stderr: await texts[1]! }
}

export class Container {
  /** Standard output and error so far. */
  output = ''
  /** Resolves to the exit code of process 1. */
  readonly ended: Promise<number>
  /** Process 1, as this machine numbers it. */
  #pid = 0
  readonly #env: Readonly<Record<string, string>>
  readonly #user: readonly string[]

  /** Resolves when the container is set up, and its entry point is about to run. */
  static async start(image: Image, options: ContainerOptions): Promise<Container> {
    const env = { ...image.env, HOSTNAME: options.hostname, ...options.env }
    const [uid = '0', gid = '0'] = (options.user ?? image.user).split(':')
    const user = [`--setuid=${uid}`, `--setgid=${gid}`]
    const scratch = mkdtempSync(join(tmpdir(), 'milena-container-'))
    const enter = ['/usr/bin/unshare', '--root=root', `--wd=${image.workDir}`, ...user]
    const command = [
      ...['env', '-i', ...Object.entries(env).map((entry) => entry.join('='))],
      ...[...enter, ...(options.entrypoint ?? image.entrypoint), ...(options.args ?? [])],
    ]
    const namespaces = ['unshare', '--pid', '--mount', '--uts', '--ipc', '--fork']
    const [program = '', ...args] = [...options.machine.prefix, ...namespaces]
    const child = spawn(program, [...args, 'sh', '-ec', setUpScript(image, options, scratch), 'sh', ...command], {
      stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    })
    const container = new Container(child, env, user, scratch)
    const pid = await Promise.race([once(child.stdio[3]!, 'data'), container.ended])
    if (typeof pid === 'number') throw new Error(`the container cannot be set up:\n${container.output}`)
    container.#pid = Number(String(pid[0]))
    return container
  }

  constructor(child: ChildProcess, env: Record<string, string>, user: readonly string[], scratch: string) {
    this.#env = env
    this.#user = user
    for (const stream of [child.stdout!, child.stderr!]) {
      stream.setEncoding('utf8').on('data', (text) => {
        this.output += text
      })
    }
    running.add(this)
    this.ended = exitCodeOf(child).finally(() => {
      running.delete(this)
      rmSync(scratch, { recursive: true })
    })
  }

  get isRunning(): boolean {
    return running.has(this)
  }

  /** Runs a command in the container, as its user and with its variables. */
  exec(words: readonly string[], { input = '' } = {}): Promise<ExecResult> {
    const enter = [`--target=${this.#pid}`, '--pid', '--mount', '--uts', '--ipc', '--net', '--root', '--wd']
    return execute('/usr/bin/nsenter', [...enter, ...this.#user, '--', ...words], { input, env: this.#env })
  }

  /** Puts a file of root's into a writable container, as `docker cp` does. It appears complete or not at all. */
  copyIn(path: string, content: string | Uint8Array, mode: number): void {
    const target = `/proc/${this.#pid}/root${path}`
    mkdirSync(dirname(target), { recursive: true })
    writeFileSync(`${target}.part`, content, { mode })
    renameSync(`${target}.part`, target)
  }

  signal(signal: NodeJS.Signals): void {
    try {
      if (this.isRunning && this.#pid !== 0) process.kill(this.#pid, signal)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error
    }
  }

  stop(): Promise<number> {
    this.signal('SIGTERM')
    return this.ended
  }

  async kill(): Promise<void> {
    this.signal('SIGKILL')
    await this.ended
  }
}

/** Mounts the root below `scratch`, writes its own process id to descriptor 3, and runs its arguments. */
function setUpScript(
  image: Image,
  { hostname, hostsFile, mounts = [], isWritable, memoryLimit }: ContainerOptions,
  scratch: string,
) {
  const bind = ({ source, target, isReadOnly }: Mount) => {
    const path = quote(`root${target}`)
    const isDirectory = statSync(source).isDirectory()
    const create = isDirectory ? `mkdir -p ${path}` : `mkdir -p ${quote(dirname(`root${target}`))}; touch ${path}`
    return `[ -e ${path} ] || { ${create}; }; mount -o bind,${isReadOnly ? 'ro' : 'rw'} ${quote(source)} ${path}`
  }
  const unnamedVolume = (target: string, index: number) => {
    const volume = `${String(index).repeat(64)}/_data`
    return `mkdir ${dirname(volume)}; cp -a root${target} ${volume}; mount --bind ${volume} root${target}`
  }
  const devices = ['null', 'zero', 'random', 'urandom'].map((name) => ({
    source: `/dev/${name}`,
    target: `/dev/${name}`,
  }))
  return [
    'read pid _ </proc/self/stat',
    `mount -t tmpfs tmpfs ${quote(scratch)}; cd ${quote(scratch)}; mkdir root upper work`,
    // The upper layer takes the mount points.
    `mount -t overlay overlay -o ${quote(`lowerdir=${image.root},upperdir=upper,workdir=work`)} root`,
    'mkdir -p root/proc root/dev/shm root/sys/fs/cgroup/memory',
    'mount -t proc proc root/proc; mount -t tmpfs tmpfs root/dev/shm; ln -sfn /proc/self/fd root/dev/fd',
    `echo ${memoryLimit ?? 'max'} >root/sys/fs/cgroup/memory.max`,
    `echo ${memoryLimit ?? 2 ** 62} >root/sys/fs/cgroup/memory/memory.limit_in_bytes`,
    ...image.volumes.filter((path) => !mounts.some(({ target }) => target === path)).map(unnamedVolume),
    ...[...devices, { source: hostsFile, target: '/etc/hosts', isReadOnly: true }].map(bind),
    ...mounts.toSorted((a, b) => a.target.length - b.target.length).map(bind),
    isWritable ? '' : 'mount -o remount,bind,ro root',
    `hostname ${quote(hostname)}`,
    'echo $pid >&3',
    'exec setpriv --no-new-privs --bounding-set=-all,+setuid,+setgid,+sys_chroot "$@" 3>&-',
  ].join('\n')
}
