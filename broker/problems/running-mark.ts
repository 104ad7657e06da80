// The empty file `milena-running` exists from a node's start until its shutdown, so a start that finds it follows a
// crash. Kafka's clean-shutdown marker cannot tell that: a new directory lacks it, and so does one whose orderly
// shutdown has left a log unrecovered. The file takes no space, and the next fsync of its directory makes it durable.

import { DiskError } from '../../host/disk.ts'
import type { Host } from '../../host/host.ts'
import { writeFile } from '../../storage/checkpoint.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'

const FILE_NAME = 'milena-running'

/** Returns whether the previous process has crashed. */
export function markRunning(host: Host, { path, wasCleanShutdown }: LogDirectory): boolean {
  const file = `${path}/${FILE_NAME}`
  // Kafka may have run here since, and leaves the file as it is.
  if (host.disk.exists(file)) return !wasCleanShutdown
  attempt(host, 'the start cannot be marked, so a crash would not be listed', () => writeFile(host.disk, file, ''))
  return false
}

export function markStopped(host: Host, { path }: LogDirectory): void {
  attempt(host, 'the shutdown cannot be marked, so it may be listed as a crash', () => {
    host.disk.remove(`${path}/${FILE_NAME}`)
  })
}

function attempt({ logger }: Host, warning: string, change: () => void): void {
  try {
    change()
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    logger.warn(warning, { error: error.message })
  }
}
