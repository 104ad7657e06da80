// The container's file system as the start sees it. A test gives it a directory of its own as the root.

import { accessSync, constants, existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import { readSmallFile } from '../../cli/text-file.ts'

export interface Mount {
  readonly path: string
  /** The directory of the mounted file system that appears at `path`. */
  readonly source: string
  readonly type: string
}

export interface WriteFault {
  /** The directory that is in the way: the one that was asked for, or its nearest ancestor that exists. */
  readonly path: string
  readonly isReadOnly: boolean
  readonly owner: number
}

export class ContainerFiles {
  readonly #root: string

  constructor(root = '') {
    this.#root = root
  }

  /** The path under which this process opens the container's `path`. */
  resolve(path: string): string {
    return path.startsWith('/') ? this.#root + path : path
  }

  exists(path: string): boolean {
    return existsSync(this.resolve(path))
  }

  hasEntries(directory: string): boolean {
    return this.exists(directory) && readdirSync(this.resolve(directory)).length > 0
  }

  /** A file of the user's, without its last line break. Throws UsageError. */
  readText(path: string): string {
    return String(readSmallFile(this.resolve(path))).replace(/[\r\n]+$/, '')
  }

  /** The lines of a file in /proc or /sys; none if this kernel lacks the file. */
  kernelLines(path: string): string[] {
    return this.exists(path) ? readFileSync(this.resolve(path), 'utf8').split('\n').filter(Boolean) : []
  }

  /** In the order of mounting. The format is that of proc_pid_mountinfo(5). */
  mounts(): Mount[] {
    const decode = (text = '') => text.replace(/\\(\d{3})/g, (_, code) => String.fromCharCode(Number.parseInt(code, 8)))
    return this.kernelLines('/proc/self/mountinfo').map((line) => {
      const fields = line.split(' ')
      return { source: decode(fields[3]), path: decode(fields[4]), type: fields[fields.indexOf('-') + 1] ?? '' }
    })
  }

  /** null if this process can create files in `directory`, or can create the directory. */
  writeFault(directory: string): WriteFault | null {
    let path = directory
    while (!this.exists(path)) path = dirname(path)
    try {
      accessSync(this.resolve(path), constants.W_OK | constants.X_OK)
      return null
    } catch (error) {
      const isReadOnly = error instanceof Error && 'code' in error && error.code === 'EROFS'
      return { path, isReadOnly, owner: statSync(this.resolve(path)).uid }
    }
  }
}
