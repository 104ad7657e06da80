// An ext4 file system that can lose power. Needs root, Python, and the mount namespace of network.ts.

import { retried } from '../../harness/until.ts'
import { run } from '../harness.ts'

const SIZE = '4G'
/** EXT4_IOC_SHUTDOWN with EXT4_GOING_FLAGS_NOLOGFLUSH: neither data nor the journal is written any more. */
const SHUT_DOWN = "import fcntl, os, struct, sys; fcntl.ioctl(os.open(sys.argv[1], 0), 0x8004587D, struct.pack('I', 2))"

export class PowerDisk {
  readonly path: string
  #isMounted = false

  constructor(path: string) {
    this.path = path
  }

  /** Mounts an empty file system, in place of any earlier one. */
  async create(): Promise<void> {
    await this.unmount()
    await run('truncate', ['-s', SIZE, `${this.path}.img`])
    await run('mkfs.ext4', ['-q', '-F', `${this.path}.img`])
    await this.#mount()
    await run('chmod', ['700', this.path])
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
    // The children of a killed process keep their files open for a moment longer.
    if (this.#isMounted) await retried(() => run('umount', [this.path]))
    this.#isMounted = false
  }

  async #mount(): Promise<void> {
    await run('mount', ['--mkdir', '-o', 'loop', `${this.path}.img`, this.path])
    this.#isMounted = true
  }
}
