// A file system that can hang and lose power. Needs root, Python, gcc, and the mount namespace of network.ts. A limit
// of its throughput needs the kernel's blkio controller, and XFS needs xfsprogs.

import { rmSync, statSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { retried } from '../../harness/until.ts'
import { run } from '../harness.ts'

const SIZE = '4G'
/** A little more than the least rate that the broker takes for a limit, so that a light load reaches it. */
const LIMITED_BYTES_PER_SECOND = 24_000_000
const THROTTLE = '/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device'
/** EXT4_IOC_SHUTDOWN with NOLOGFLUSH, which XFS shares: neither data nor the journal is written any more. */
const SHUT_DOWN = "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587D, struct.pack('I', 2))"

/** The environment in which a process notices that a disk in the directory `root` hangs. etcd never does. */
export async function hangingEnvironment(root: string): Promise<string[]> {
  const [source, library] = [join(import.meta.dirname, 'power-disk.c'), join(root, 'power-disk.so')]
  await run('gcc', ['-std=gnu23', '-O2', '-shared', '-fPIC', `-DFLAGS="${root}"`, '-o', library, source, '-ldl'])
  return [`LD_PRELOAD=${library}`]
}

export class PowerDisk {
  readonly path: string
  /** xfs or ext4, for a disk of limited throughput. */
  readonly #limited: string | undefined
  #isMounted = false
  #device = 0

  constructor(path: string, limited?: string) {
    this.path = path
    this.#limited = limited
  }

  /** Mounts an empty file system, in place of any earlier one. */
  async create(): Promise<void> {
    await this.unmount()
    await run('truncate', ['-s', SIZE, `${this.path}.img`])
    await run(`mkfs.${this.#limited ?? 'ext4'}`, ['-q', this.#limited === 'xfs' ? '-f' : '-F', `${this.path}.img`])
    await this.#mount()
    await run('chmod', ['700', this.path])
  }

  /** No fsync begins from now on, until the disk is unmounted. */
  hang(): void {
    writeFileSync(this.#hangFlag, '')
  }

  /** Drops all that is not fsynced. The processes that use the disk have to be suspended, and killed afterwards. */
  async cutPower(): Promise<void> {
    if (!this.#isMounted) throw new Error(`${this.path} is not a disk of the test`)
    await run('python3', ['-c', SHUT_DOWN, this.path])
  }

  async restorePower(): Promise<void> {
    await this.unmount()
    await this.#mount()
  }

  async unmount(): Promise<void> {
    if (!this.#isMounted) return
    rmSync(this.#hangFlag, { force: true })
    this.#throttle(0)
    // The children of a killed process keep their files open for a moment longer.
    await retried(() => run('umount', [this.path]))
    this.#isMounted = false
  }

  get #hangFlag(): string {
    return join(dirname(this.path), `hung-${this.#device}`)
  }

  async #mount(): Promise<void> {
    await run('mount', ['--mkdir', '-o', 'loop', `${this.path}.img`, this.path])
    this.#isMounted = true
    this.#device = statSync(this.path).dev
    this.#throttle(LIMITED_BYTES_PER_SECOND)
  }

  /** It concerns this loop device alone. 0 lifts the limit. */
  #throttle(bytesPerSecond: number): void {
    if (this.#limited === undefined) return
    const [major, minor] = [(this.#device >> 8) & 0xfff, (this.#device & 0xff) | ((this.#device >> 12) & 0xfff00)]
    writeFileSync(THROTTLE, `${major}:${minor} ${bytesPerSecond}`)
  }
}
