// Remembers, outside the data disks, which directories a node has used and where they were mounted. The mount point of
// a disk that is not mounted looks like a new directory, and would be formatted.
//
// By default each directory has a small file in the user's state directory. It names the directory's file system, so a
// directory that has been deleted there is simply new. The file of milena.known.dirs.file lists all directories of a
// server, without their file systems, so none of them may be empty. An operator deletes a line to accept a new disk.

import { basename, dirname, join } from 'node:path'
import { asDiskError, type Disk, DiskError, type Mount } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { checksumOf, readTextFile, replaceFile } from '../../../storage/checkpoint.ts'
import { readMetaProperties } from '../../../storage/directory/meta-properties.ts'
import { StorageFault } from '../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { logDirPath, logDirPaths } from '../../config/log-dir-path.ts'

const FILE = 'milena.known.dirs.file'
const AUTO_FORMAT = 'milena.auto.format.enable'
const HEADER = 'version 1'
/** `ID PATH`, or `ID@CREATED@MOUNT-POINT PATH` with the mount point encoded as in a URL. */
const LINE = /^([^\s@]+)(?:@(\d+)@((?:[^\s%]|%[0-9A-F]{2})+))? (.+)$/
const FOLDER = 'known-dirs'
/** The id of milena.instances.dir, which has no meta.properties. */
const NO_ID = '-'

interface Known {
  readonly directoryId: string
  readonly mount: Mount | null
}

const isSame = (left: Mount | undefined, right: Mount | null): boolean =>
  right !== null && left?.point === right.point && left.createdMs === right.createdMs

type Machine = Pick<Host, 'disk' | 'stateDirectory' | 'logger'>

/** null if the directory is not remembered. A node answers for the brokers that it starts. */
function fileOf({ disk, stateDirectory }: Machine, config: BrokerConfig, path: string): string | null {
  const named = config.get(FILE)
  if (named !== null) return logDirPath(named)
  const { isFurtherCore, isInstanceBroker } = config.role
  if (stateDirectory === undefined || disk.mountOf === undefined || isFurtherCore || isInstanceBroker) return null
  // A file inside a log directory would vanish with it, and Kafka would take its folder for a partition.
  if (pathsOf(config).some((one) => stateDirectory.startsWith(`${one}/`))) return null
  // The machines of a cluster may share their home directory, and have different disks at the same path.
  return join(stateDirectory, FOLDER, checksumOf(`${config.nodeId} ${path}`))
}

const pathsOf = (config: BrokerConfig): string[] =>
  logDirPaths([...(config.get('log.dirs') ?? []), config.get('metadata.log.dir') ?? ''])

const instancePathsOf = (config: BrokerConfig): string[] => logDirPaths([config.get('milena.instances.dir') ?? ''])

/** By path. A state directory that this user may not read has no file of this user either. */
function readKnown(disk: Disk, file: string, config: BrokerConfig): Map<string, Known> {
  let text: string | null = null
  try {
    text = readTextFile(disk, file)
  } catch (error) {
    if (asDiskError(error).reason !== 'denied' || config.get(FILE) !== null) throw error
  }
  const [header, ...lines] = (text ?? HEADER).split(/\r?\n/).filter((line) => line !== '')
  const entries = lines.map((line) => LINE.exec(line)).filter((entry) => entry !== null)
  if (header !== HEADER || entries.length < lines.length) {
    const advice = 'check that all disks are mounted, and delete it'
    throw new StorageFault(file, `is damaged, or is of a later release: ${advice}`)
  }
  return new Map(
    entries.map(([, directoryId, createdMs, point, path]) => {
      const mount = point === undefined ? null : { point: decodeURIComponent(point), createdMs: Number(createdMs) }
      return [path!, { directoryId: directoryId!, mount }]
    }),
  )
}

function lineOf(path: string, { directoryId, mount }: Known): string {
  return `${directoryId}${mount === null ? '' : `@${mount.createdMs}@${encodeURIComponent(mount.point)}`} ${path}\n`
}

/** To be called before anything is written to the directories. Throws DiskError, StorageFault. */
export function refuseUnmounted(machine: Machine, config: BrokerConfig): void {
  if (config.staticValues.has(AUTO_FORMAT) && config.get(AUTO_FORMAT)) return
  const { disk } = machine
  const remembered = [...pathsOf(config), ...instancePathsOf(config)].flatMap((path) => {
    const file = fileOf(machine, config, path)
    return file === null ? [] : { path, file, known: readKnown(disk, file, config) }
  })
  const knownIds = remembered.flatMap(({ known }) => Array.from(known.values(), ({ directoryId }) => directoryId))
  for (const { path, file, known } of remembered) {
    const problem = known.has(path) ? problemOf(disk, path, known.get(path)!, knownIds) : null
    if (problem === null) continue
    const replaced = `delete its line in ${file}, or start once with ${AUTO_FORMAT}=true`
    throw new StorageFault(path, `${problem}: mount its disk. If the disk was replaced, ${replaced}`)
  }
}

/** Any known id will do, because a node's disks may swap their mount points. */
function problemOf(disk: Disk, path: string, { directoryId, mount }: Known, knownIds: readonly string[]) {
  try {
    const current = disk.mountOf?.(path)
    if (mount !== null && current !== undefined) {
      if (isSame(current, mount)) return null
      // An old copy of the directory may lie under the mount point, and has the right id.
      const isUnmounted = current.point !== mount.point && disk.mountOf?.(mount.point).point === current.point
      if (isUnmounted) return `was on the file system at ${mount.point}, where nothing is mounted now`
    }
    if (directoryId === NO_ID) return null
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
  machine: Machine,
  config: BrokerConfig,
  directories: readonly { readonly path: string; readonly directoryId: string }[],
): void {
  const { disk, logger } = machine
  const isNamed = config.get(FILE) !== null
  const ofInstances = instancePathsOf(config).map((path) => ({ path, directoryId: NO_ID }))
  for (const { path, directoryId } of [...directories, ...ofInstances]) {
    const file = fileOf(machine, config, path)
    if (file === null) continue
    const known = readKnown(disk, file, config)
    try {
      const entry = { directoryId, mount: isNamed && directoryId !== NO_ID ? null : (disk.mountOf?.(path) ?? null) }
      if (known.has(path) && lineOf(path, known.get(path)!) === lineOf(path, entry)) continue
      const lines = Array.from(known.set(path, entry), ([one, value]) => lineOf(one, value))
      disk.makeDirectory(dirname(file))
      replaceFile(disk, dirname(file), basename(file), `${HEADER}\n${lines.join('')}`)
      if (!isNamed) forgetDeleted(disk, dirname(file), config)
    } catch (error) {
      const { message } = asDiskError(error)
      const advice = `let the node write to its folder (ReadWritePaths under systemd), or set ${FILE}`
      if (isNamed) throw new StorageFault(file, `cannot be written (${message}): ${advice}`)
      // A read-only container has no other place, and its engine does not start it without its volumes.
      logger.warn(`this node cannot notice a disk that is not mounted: ${advice}`, { file, error: message })
      return
    }
  }
}

/** Removes the files of temporary directories, which would stop no start. */
function forgetDeleted(disk: Disk, folder: string, config: BrokerConfig): void {
  const isDeleted = ([path, { directoryId, mount }]: [string, Known]) =>
    directoryId !== NO_ID && !disk.exists(path) && isSame(disk.mountOf?.(path), mount)
  for (const { name } of disk.list(folder).filter(({ name }) => /^[0-9a-f]{8}$/.test(name))) {
    const file = join(folder, name)
    try {
      const known = [...readKnown(disk, file, config)]
      if (known.length > 0 && known.every(isDeleted)) disk.remove(file)
    } catch (error) {
      // The node that owns the file reports what is wrong with it or its disk.
      if (!(error instanceof StorageFault || error instanceof DiskError)) throw error
    }
  }
}
