// Remembers, outside the data disks, which directories a node has used. The mount point of a disk that is not mounted
// looks like a new directory, and would be formatted.
//
// milena.known.dirs.file has a line `ID PATH` for each directory. An operator deletes a line to accept a new disk once.

import { basename, dirname } from 'node:path'
import { type Disk, DiskError } from '../../../host/disk.ts'
import { readTextFile, replaceFile } from '../../../storage/checkpoint.ts'
import { readMetaProperties } from '../../../storage/directory/meta-properties.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { logDirPath, logDirPaths } from '../../config/log-dir-path.ts'

const FILE = 'milena.known.dirs.file'
const AUTO_FORMAT = 'milena.auto.format.enable'
const HEADER = 'version 1'

/** Directory ids by path. */
function readKnown(disk: Disk, file: string): Map<string, string> {
  const [header, ...lines] = (readTextFile(disk, file) ?? HEADER).split(/\r?\n/).filter((line) => line !== '')
  const entries = lines.map((line) => /^(\S+) (.+)$/.exec(line))
  if (header !== HEADER || entries.includes(null)) {
    throw new StorageFault(
      file,
      'is damaged, or is of a later release: check that all disks are mounted, and delete it',
    )
  }
  return new Map(entries.map((entry) => [entry![2]!, entry![1]!]))
}

/** To be called before anything is written to the directories. Throws DiskError, StorageFault. */
export function refuseUnmounted(disk: Disk, config: BrokerConfig): void {
  const file = config.get(FILE)
  if (file === null || (config.staticValues.has(AUTO_FORMAT) && config.get(AUTO_FORMAT))) return
  const known = readKnown(disk, logDirPath(file))
  for (const path of logDirPaths([...(config.get('log.dirs') ?? []), config.get('metadata.log.dir') ?? ''])) {
    const problem = known.has(path) ? problemOf(disk, path, [...known.values()]) : null
    if (problem === null) continue
    const replaced = `delete its line in ${file}, or start once with ${AUTO_FORMAT}=true`
    throw new StorageFault(path, `${problem}: mount its disk. If the disk was replaced, ${replaced}`)
  }
}

/** Any known id will do, because a node's disks may swap their mount points. */
function problemOf(disk: Disk, path: string, knownIds: readonly string[]): string | null {
  try {
    const found = disk.exists(path) ? readMetaProperties(disk, path) : null
    if (found === null) return 'is not formatted, though this node has used it before'
    return knownIds.includes(found.directoryId ?? '') ? null : 'is not the directory that this node has used before'
  } catch (error) {
    // A disk that cannot be read is taken offline when it is opened.
    if (error instanceof DiskError) return null
    throw error
  }
}

/** To be called before the directories get any data. Throws DiskError, StorageFault. */
export function rememberDirs(
  disk: Disk,
  config: BrokerConfig,
  directories: readonly { readonly path: string; readonly directoryId: string }[],
): void {
  const name = config.get(FILE)
  if (name === null) return
  const file = logDirPath(name)
  const known = readKnown(disk, file)
  if (directories.every(({ path, directoryId }) => known.get(path) === directoryId)) return
  for (const { path, directoryId } of directories) known.set(path, directoryId)
  const lines = Array.from(known, ([path, id]) => `${id} ${path}\n`)
  try {
    disk.makeDirectory(dirname(file))
    replaceFile(disk, dirname(file), basename(file), `${HEADER}\n${lines.join('')}`)
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    const advice = `let the node write to its folder (ReadWritePaths under systemd), or change ${FILE}`
    throw new StorageFault(file, `cannot be written (${error.message}): ${advice}`)
  }
}
