// The lock that keeps two brokers off one data directory.
//
// Apache Kafka takes a POSIX record lock on the file `.lock` and leaves the file behind. The kernel drops such a lock
// when its process ends in any way, so no lock is ever stale. Node has no call for record locks, but its built-in
// SQLite takes one on the file that it opens (LockFileEx on Windows), and an empty database that is never written is
// exactly Kafka's lock file. SQLite's byte range lies within Kafka's, so each sees the other's lock.

import {
  accessSync,
  closeSync,
  constants,
  existsSync,
  lstatSync,
  openSync,
  readFileSync,
  realpathSync,
  statSync,
  truncateSync,
} from 'node:fs'
import { types } from 'node:util'
import { DiskError, type DiskLock } from '../disk.ts'

const sqliteBusy = 5
const sqliteCannotOpen = 14
const sqliteCorrupt = 11
const sqliteNotADatabase = 26
/** SQLite's limit of 512 bytes, less the 8 that it keeps for the name of a journal. */
const maxPathSize = 504

export function lockFile(path: string): DiskLock {
  // SQLite opens an unwritable file read-only, and then takes no exclusive lock.
  if (existsSync(path)) accessSync(path, constants.R_OK | constants.W_OK)
  // SQLite would let every user read the file, and a reader can hold a lock that keeps the broker from starting.
  else closeSync(openSync(path, 'a', 0o600))
  const { DatabaseSync } = process.getBuiltinModule('node:sqlite')
  let database: InstanceType<typeof DatabaseSync> | null = null
  try {
    database = new DatabaseSync(path)
    // An in-memory journal avoids a second file beside the lock. journal_mode = OFF is silently ignored, because Node
    // opens databases in defensive mode.
    database.exec('PRAGMA locking_mode = EXCLUSIVE; PRAGMA journal_mode = MEMORY; BEGIN EXCLUSIVE')
  } catch (error) {
    database?.close()
    const code = types.isNativeError(error) && 'errcode' in error ? error.errcode : null
    if (code === sqliteBusy) {
      throw new DiskError('locked', path, `locked by ${lockHolder(path)}; stop it or choose another directory`)
    }
    // SQLite does not report the cause. Opening the file here is safe only because the lock is not held: closing the
    // file would drop it.
    if (code === sqliteCannotOpen) {
      closeSync(openSync(path, 'a'))
      const size = Buffer.byteLength(realpathSync(path))
      const text = `the path has ${size} bytes, and that of a lock file may have ${maxPathSize}: choose a shorter one`
      if (size > maxPathSize) throw new DiskError('failed', path, text)
    }
    // Nobody holds the lock, or the error would be SQLITE_BUSY. The file's content means nothing, to Kafka either.
    const found = code === sqliteNotADatabase || code === sqliteCorrupt ? lstatSync(path) : null
    if (found?.isFile() && found.size > 0) {
      truncateSync(path)
      return lockFile(path)
    }
    throw new DiskError('failed', path, `cannot be locked: ${error instanceof Error ? error.message : String(error)}`)
  }
  let held: typeof database | null = database
  return {
    release() {
      held?.close()
      held = null
    },
  }
}

/**
 * Finds the holder in /proc/locks, where a line reads `3: POSIX  ADVISORY  WRITE 10432 fe:00:9979565 1073741824
 * 1073742335`.
 */
function lockHolder(path: string): string {
  if (process.platform !== 'linux') return 'another process'
  try {
    const inode = statSync(path).ino
    for (const line of readFileSync('/proc/locks', 'utf8').split('\n')) {
      const [, kind, , , pid, device] = line.trim().split(/\s+/)
      if (kind === 'POSIX' && device?.endsWith(`:${inode}`)) {
        return Number(pid) === process.pid ? `this process (pid ${pid})` : `another process (pid ${pid})`
      }
    }
  } catch {
    // Without /proc the message has no pid.
  }
  return 'another process'
}
