// A log directory as tools name it, however the properties spell it: absolute, without a slash at the end. Source:
// LogManager, which compares java.io.File.getAbsolutePath.

import { resolve } from 'node:path'

export const logDirPath = (path: string): string => resolve(path)

/** The entries of log.dirs. */
export function logDirPaths(entries: readonly string[] | null): string[] {
  return (entries ?? []).filter((path) => path !== '').map(logDirPath)
}
