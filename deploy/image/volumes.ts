// Puts the data on the user's volume, wherever a Compose file for one of Kafka's images mounts it.

import { resolve } from 'node:path'
import { UsageError } from '../../cli/arguments.ts'
import type { ContainerFiles, Mount } from './container-files.ts'
import type { Settings } from './settings.ts'

const SERVICE = 'milena.service.listeners'
const HOME = '/var/lib/milena'
/** The data directories of this image, of Confluent's and Bitnami's, and the two of Apache's. */
const DATA_DIRECTORIES = [
  `${HOME}/data`,
  '/var/lib/kafka/data',
  '/bitnami/kafka/data',
  '/tmp/kraft-combined-logs',
  '/tmp/kafka-logs',
]
/** Container engines name the volume that they create for a Dockerfile's VOLUME by 64 random digits. */
const UNNAMED_VOLUME = /\/[0-9a-f]{64}(\/_data)?$/

export function placeData(settings: Settings, files: ContainerFiles): void {
  const mounts = files.mounts()
  const isOnVolume = (directory: string) => volumeOf(directory, mounts) !== undefined
  const offered = DATA_DIRECTORIES.filter((one) => isOnVolume(one) && volumeOf(one, mounts)?.path !== '/tmp')
  if (!settings.has('log.dirs')) settings.fill('log.dirs', choose(offered, files))

  const directories = directoriesOf(settings)
  for (const directory of directories) {
    if (!isOnVolume(directory) && offered.length > 0) {
      throw new UsageError(
        `${directory} is on no volume, so its data would be lost with the container, although ${offered[0]} is on ` +
          `one; set log.dirs (KAFKA_LOG_DIRS) to ${offered[0]}, or mount a volume at ${directory}`,
      )
    }
    checkWritable(directory, files)
    if (isOnVolume(directory)) continue
    const place = directory.startsWith(`${HOME}/`) ? HOME : directory
    settings.warn(`the data in ${directory} is lost with this container; to keep it, mount a volume at ${place}`)
  }

  const [first] = directories
  if (first === undefined || !isOnVolume(first) || settings.list(SERVICE).length === 0) return
  const instances = resolve(settings.get('milena.instances.dir') ?? `${first}-instances`)
  if (!isOnVolume(instances)) guardInstances(settings, instances, files)
}

/** Those that the node uses, with the log directories first. */
export function directoriesOf(settings: Settings): string[] {
  const logDirs = settings.list(settings.get('log.dirs') === undefined ? 'log.dir' : 'log.dirs')
  const metadataDirs = settings.list('metadata.log.dir')
  const usesLogDirs = metadataDirs.length === 0 || !settings.role.isControllerOnly
  return [...(usesLogDirs ? logDirs : []), ...metadataDirs].map((path) => resolve(path))
}

/** Instances whose directory is on no volume are turned off, unless the user has asked for the REST API or has some. */
function guardInstances(settings: Settings, instances: string, files: ContainerFiles): void {
  const isAskedFor = !Object.hasOwn(settings.added, SERVICE) || settings.has('milena.instances.max.per.node')
  const isWanted = isAskedFor || files.hasEntries(instances)
  if (!isWanted) settings.fill('milena.instances.max.per.node', 0)
  const consequence = isWanted ? 'are lost with this container' : 'are turned off'
  settings.warn(`dedicated instances ${consequence}, because ${instances} is on no volume; mount one there`)
}

/** The user's mount that holds `directory`. The root, a /tmp in memory and the image's VOLUME do not count. */
function volumeOf(directory: string, mounts: readonly Mount[]): Mount | undefined {
  const holding = mounts.filter(({ path }) => `${directory}/`.startsWith(`${path}/`))
  const mount = holding.toSorted((a, b) => a.path.length - b.path.length).at(-1)
  const isScratch = mount?.path === '/tmp' && mount.type === 'tmpfs'
  return isScratch || (mount?.path === HOME && UNNAMED_VOLUME.test(mount.source)) ? undefined : mount
}

function choose(offered: readonly string[], files: ContainerFiles): string {
  const inUse = offered.filter((directory) => files.exists(`${directory}/meta.properties`))
  const choices = inUse.length > 0 ? inUse : offered
  if (choices.length <= 1) return choices[0] ?? DATA_DIRECTORIES[0]!
  throw new UsageError(`${choices.join(' and ')} are on volumes; choose one with log.dirs (KAFKA_LOG_DIRS)`)
}

function checkWritable(directory: string, files: ContainerFiles): void {
  const fault = files.writeFault(directory)
  if (fault === null) return
  const { path, isReadOnly, owner } = fault
  if (isReadOnly) throw new UsageError(`${path} is read-only; mount a writable volume at ${directory}`)
  const user = process.getuid?.()
  const asOwner = owner === 0 ? '' : `, or run the container with \`user: "${owner}"\``
  throw new UsageError(
    `user ${user} cannot write to ${path}, which belongs to user ${owner}; ` +
      `mount a volume of user ${user} at ${directory} (chown -R ${user})${asOwner}`,
  )
}
