// A volume with the limits of a cloud's default disk: XFS on a loop device in memory, throttled by the kernel. Only a
// loop device that this file has attached is ever configured, and it stays attached until its settings are reset.

import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdtempSync, readFileSync, rmdirSync, truncateSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'

export const VOLUME_LIMITS = { bytesPerSecond: 125e6, operationsPerSecond: 3000 } as const

/** The kernel lets a short burst pass its throttle. */
export const THROTTLE_TOLERANCE = 1.25

/** A round retains up to 1.5 GiB, and XFS allocates as much again ahead of the growing files. */
const VOLUME_SIZE = 4 * 2 ** 30
/** Without a limit on its unwritten pages, the page cache would hide the throttle for the first minute of a round. */
const MAX_DIRTY_SIZE = 128 * 2 ** 20
/** The unit of /sys/block/NAME/stat, whatever the device's own sector size. */
const SECTOR_SIZE = 512
const THROTTLE = '/sys/fs/cgroup/blkio/blkio.throttle'

export interface Writes {
  readonly bytes: number
  readonly operations: number
}

/** What this machine lacks for a volume, as phrases that follow "needs". */
export function missingForVolumes(): string[] {
  if (process.platform !== 'linux') return ['Linux']
  const requirements = {
    root: process.getuid?.() === 0,
    'mkfs.xfs, from the package xfsprogs': spawnSync('mkfs.xfs', ['-V']).status === 0,
    'loop devices and losetup': existsSync('/dev/loop-control') && spawnSync('losetup', ['-V']).status === 0,
    // A throttle of cgroup v1 applies neither to child groups nor, outside the root group, to the kernel's writeback.
    "the kernel's blkio controller of cgroup v1, with this process in its root group":
      existsSync(`${THROTTLE}.write_bps_device`) && /^\d+:blkio:\/$/m.test(readFileSync('/proc/self/cgroup', 'utf8')),
  }
  return Object.entries(requirements).flatMap(([requirement, isMet]) => (isMet ? [] : [requirement]))
}

/** Returns false after it has told the user what the command lacks. */
export function canUseVolumes(command: string): boolean {
  const missing = missingForVolumes()
  for (const requirement of missing) process.stderr.write(`bench: ${command} needs ${requirement}\n`)
  if (missing.length > 0) process.exitCode = 1
  // The harness turns SIGINT and SIGTERM into an exit, which removes the volumes. A closed terminal must do so too.
  else process.on('SIGHUP', () => process.exit(1))
  return missing.length === 0
}

/** Parses /sys/block/NAME/stat, whose fifth and seventh fields count the completed writes and their sectors. */
export function writesOf(stat: string): Writes {
  const fields = stat.trim().split(/\s+/).map(Number)
  return { bytes: fields[6]! * SECTOR_SIZE, operations: fields[4]! }
}

export class Volume {
  /** Where the file system is mounted. */
  readonly directory: string
  /** The device's directory in /sys. */
  readonly #device: string
  /** Reverses each step of the set-up. The steps are synchronous, because they also run while the process exits. */
  readonly #undoSteps: (() => void)[] = []
  readonly #onExit = () => this.remove()

  constructor() {
    process.on('exit', this.#onExit)
    try {
      const loop = this.#attachImage()
      this.#device = `/sys/block/${basename(loop)}`
      this.directory = this.#mount(loop, '-t', 'xfs', '-o', 'noatime')
      this.#throttle()
    } catch (error) {
      this.remove()
      throw error
    }
  }

  /** The device's totals so far. */
  get writes(): Writes {
    return writesOf(readFileSync(`${this.#device}/stat`, 'utf8'))
  }

  /** Gives reads the same limits as writes. The kernel counts the two separately. */
  throttleReads(): void {
    const id = readFileSync(`${this.#device}/dev`, 'utf8').trim()
    this.#set(`${THROTTLE}.read_bps_device`, `${id} ${VOLUME_LIMITS.bytesPerSecond}`, `${id} 0`)
    this.#set(`${THROTTLE}.read_iops_device`, `${id} ${VOLUME_LIMITS.operationsPerSecond}`, `${id} 0`)
  }

  /** Drops the files below `directory` from the page cache, as memory pressure would. Node has no call for that. */
  evict(directory: string): void {
    execute('sync', '--file-system', this.directory)
    execute('find', directory, '-type', 'f', '-exec', 'dd', 'if={}', 'iflag=nocache', 'count=0', ';')
  }

  /** Runs the remaining steps if one fails, and then makes the process exit with 1. */
  remove(): void {
    process.off('exit', this.#onExit)
    for (const undo of this.#undoSteps.splice(0).toReversed()) {
      try {
        undo()
      } catch (error) {
        process.stderr.write(`bench: a volume was not removed completely: ${error}\n`)
        process.exitCode = 1
      }
    }
  }

  /** Returns the path of the new loop device. */
  #attachImage(): string {
    const image = join(this.#mount('tmpfs', '-t', 'tmpfs', '-o', `size=${VOLUME_SIZE}`), 'image')
    writeFileSync(image, '')
    truncateSync(image, VOLUME_SIZE)
    execute('mkfs.xfs', '-q', image)
    const loop = execute('losetup', '--find', '--show', image)
    this.#undoSteps.push(() => execute('losetup', '--detach', loop))
    return loop
  }

  /** Returns the new mount point. */
  #mount(source: string, ...options: string[]): string {
    const directory = mkdtempSync(join(tmpdir(), 'milena-bench-volume-'))
    this.#undoSteps.push(() => rmdirSync(directory))
    execute('mount', ...options, source, directory)
    // After Ctrl-C, killed brokers may still have files open. The kernel frees the volume once they have ended.
    this.#undoSteps.push(() => execute('umount', '--lazy', directory))
    return directory
  }

  #throttle(): void {
    const id = readFileSync(`${this.#device}/dev`, 'utf8').trim()
    const writeback = `${this.#device}/bdi`
    if (!existsSync(`${writeback}/max_bytes`)) throw new Error('a limit on dirty pages needs Linux 6.2 or later')
    // A cloud's volume has no volatile cache, so the kernel sends it no flushes.
    this.#set(`${this.#device}/queue/write_cache`, 'write through')
    this.#set(`${THROTTLE}.write_bps_device`, `${id} ${VOLUME_LIMITS.bytesPerSecond}`, `${id} 0`)
    this.#set(`${THROTTLE}.write_iops_device`, `${id} ${VOLUME_LIMITS.operationsPerSecond}`, `${id} 0`)
    this.#set(`${writeback}/strict_limit`, '1')
    // The kernel stores the limit in bytes as a ratio, so restoring the ratio removes it.
    this.#set(`${writeback}/max_ratio`, '100')
    writeFileSync(`${writeback}/max_bytes`, String(MAX_DIRTY_SIZE))
  }

  /** A loop device keeps its settings after it is detached, so its next user would inherit them. */
  #set(file: string, value: string, original = readFileSync(file, 'utf8')): void {
    writeFileSync(file, value)
    this.#undoSteps.push(() => writeFileSync(file, original))
  }
}

function execute(command: string, ...args: string[]): string {
  return execFileSync(command, args, { encoding: 'utf8', stdio: 'pipe' }).trim()
}
