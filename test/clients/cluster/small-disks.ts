// Nodes' directories on file systems of their own, which a test can fill. Needs the mount namespace of network.ts.

import { rmSync, statfsSync } from 'node:fs'
import { run } from '../harness.ts'
import type { Server } from './servers.ts'

const SIZE = '1g'

export class SmallDisks {
  readonly #mounted = new Set<string>()

  /** The first time, this restarts the node to move its files. */
  async provide(node: Server): Promise<void> {
    const { directory } = node
    if (this.#mounted.has(directory)) return
    const copy = `${directory}.copy`
    await node.kill('SIGTERM')
    await run('mv', [directory, copy])
    await run('mount', ['--mkdir', '-t', 'tmpfs', '-o', `size=${SIZE}`, 'none', directory])
    this.#mounted.add(directory)
    await run('cp', ['-a', `${copy}/.`, directory])
    rmSync(copy, { recursive: true })
    await node.start()
  }

  /** Shrinks the file system to what it holds. The node is suspended meanwhile, so that no file grows. */
  async fill(node: Server): Promise<void> {
    node.suspend()
    node.signalMember('SIGSTOP')
    const { blocks, bfree, bsize } = statfsSync(node.directory)
    await run('mount', ['-o', `remount,size=${(blocks - bfree) * bsize}`, node.directory])
    node.signalMember('SIGCONT')
    await node.start()
  }

  async heal(): Promise<void> {
    for (const directory of this.#mounted) await run('mount', ['-o', `remount,size=${SIZE}`, directory])
  }

  async unmount(): Promise<void> {
    for (const directory of this.#mounted) await run('umount', [directory])
    this.#mounted.clear()
  }
}
