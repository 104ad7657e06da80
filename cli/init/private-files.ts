// Writes files that only their owner can read. The functions throw CommandFailure.

import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { CommandFailure } from '../failure.ts'

/** Contents by relative path. */
export type Files = Record<string, string>

export function writing<Result>(path: string, act: () => Result): Result {
  try {
    return act()
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException
    throw new CommandFailure(`${path} ${code === 'EEXIST' ? 'exists already' : `cannot be written: ${message}`}`)
  }
}

/** Returns the topmost directory that it has created, or else the file. */
function createFile(path: string, text: string): string {
  const directory = mkdirSync(dirname(path), { recursive: true, mode: 0o700 })
  writeFileSync(path, text, { mode: 0o600, flag: 'wx', flush: true })
  return directory ?? path
}

/** Fails if one of the files exists, and then removes those that it has written. */
export function createFiles(root: string, files: Files): void {
  const created: string[] = []
  try {
    for (const [name, text] of Object.entries(files)) {
      const path = join(root, name)
      created.push(writing(path, () => createFile(path, text)))
    }
  } catch (error) {
    for (const path of created.reverse()) rmSync(path, { recursive: true, force: true })
    throw error
  }
}

/** Atomically, because a running node may read the file. */
export function replaceFile(path: string, text: string): void {
  const temporary = `${path}.${process.pid}.tmp`
  writing(path, () => {
    createFile(temporary, text)
    renameSync(temporary, path)
  })
}
