// Finds the file system that holds a path. Device numbers can change at a reboot, so they only show where it begins.

import { existsSync, realpathSync, statfsSync, statSync } from 'node:fs'
import { dirname } from 'node:path'
import type { Mount } from '../disk.ts'

const TMPFS_MAGIC = 0x0102_1994

/** A path that does not exist would be created on the file system of its nearest ancestor. */
export function mountOf(path: string): Mount {
  let point = path
  while (!existsSync(point) && dirname(point) !== point) point = dirname(point)
  point = realpathSync(point)
  const { dev } = statSync(point)
  while (dirname(point) !== point && statSync(dirname(point)).dev === dev) point = dirname(point)
  // A tmpfs is new after each boot, and so is the root of each container.
  const isRenewed = dirname(point) === point || statfsSync(point).type === TMPFS_MAGIC
  return { point, createdMs: isRenewed ? 0 : Math.floor(statSync(point).birthtimeMs) }
}
