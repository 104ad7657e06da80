// The files of a directory that only its owner can read. Changes stay in memory until `save` makes all of them at once.
//
// Contents are strings of bytes (ISO-8859-1), so that an operator's file is kept exactly, whatever its encoding.

import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { Disk } from '../../host/disk.ts'
import { tryJson } from '../../protocol/json.ts'
import { UsageError } from '../arguments.ts'
import { CommandFailure } from '../failure.ts'

/** Holds the changes while they are made, so that the next command can finish them. */
export const JOURNAL = 'unfinished.json'

/** By relative path. null removes a file or a folder. */
type Changes = Record<string, string | null>

export const utf8Bytes = (text: string): string => Buffer.from(text).toString('latin1')

/** Throws CommandFailure. */
export function accessing<Result>(path: string, act: () => Result): Result {
  try {
    return act()
  } catch (error) {
    throw new CommandFailure(`${path} cannot be used: ${(error as Error).message}`)
  }
}

/** Methods throw CommandFailure. */
export class PrivateFiles {
  readonly root: string
  readonly #disk: Disk
  #changes: Changes = {}

  constructor(disk: Disk, root: string) {
    this.#disk = disk
    this.root = root
    const journal = this.read(JOURNAL)
    if (journal === null) return
    const { format, changes } = tryJson(journal) ?? {}
    if (format !== 1) throw new UsageError(`${join(root, JOURNAL)} is damaged, or was written by a later release`)
    this.#make(changes)
  }

  get unsaved(): string[] {
    return Object.keys(this.#changes).sort()
  }

  /** null if there is no such file. */
  read(path: string): string | null {
    const changed = this.#changes[path]
    return changed === undefined ? this.#stored(path) : changed
  }

  /** The names in a folder, without those of its folders. */
  list(folder: string): string[] {
    const path = join(this.root, folder)
    const stored = existsSync(path) ? accessing(path, () => readdirSync(path, { withFileTypes: true })) : []
    const added = this.unsaved.filter((one) => dirname(one) === folder).map((one) => one.slice(folder.length + 1))
    return [...new Set([...stored.flatMap((one) => (one.isDirectory() ? [] : one.name)), ...added])].sort()
  }

  write(path: string, text: string): void {
    if (text !== this.read(path)) this.#changes[path] = text
  }

  remove(path: string): void {
    this.#changes[path] = null
  }

  save(): void {
    if (this.unsaved.length === 0) return
    this.replace(JOURNAL, JSON.stringify({ format: 1, changes: this.#changes }))
    this.#make(this.#changes)
    this.#changes = {}
  }

  /** At once, and without keeping the old file. It is atomic, because a running node may read the file. */
  replace(name: string, text: string | Uint8Array): void {
    const path = join(this.root, name)
    const temporary = `${path}~new`
    accessing(path, () => {
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
      writeFileSync(temporary, text, { encoding: 'latin1', mode: 0o600, flush: true })
      renameSync(temporary, path)
      this.#disk.syncDirectory(dirname(path))
    })
  }

  /** Keeps what it replaces: `node-1/node.pem` as `node-1.pem`, and `node-1/OTHER` as `node-1-OTHER`. */
  #make(changes: Changes): void {
    const folder = `replaced/${new Date().toISOString().replaceAll(':', '')}`
    for (const [name, text] of Object.entries(changes)) {
      const kept = `${folder}/${name.replace(/\/node\.pem$/, '.pem').replaceAll('/', '-')}`
      if (text === null) this.#move(name, kept)
      else {
        const old = this.#stored(name)
        if (old !== null && old !== text) this.replace(kept, old)
        this.replace(name, text)
      }
    }
    accessing(this.root, () => rmSync(join(this.root, JOURNAL)))
  }

  #move(name: string, newName: string): void {
    const [from, to] = [join(this.root, name), join(this.root, newName)]
    if (!existsSync(from)) return
    accessing(from, () => {
      mkdirSync(dirname(to), { recursive: true, mode: 0o700 })
      renameSync(from, to)
    })
  }

  #stored(name: string): string | null {
    const path = join(this.root, name)
    return existsSync(path) ? accessing(path, () => readFileSync(path, 'latin1')) : null
  }
}
