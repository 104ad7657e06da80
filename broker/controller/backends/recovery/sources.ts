// The states of the metadata among which a recovery chooses, and where a node keeps its own.

import type { Host } from '../../../../host/host.ts'
import { nodeOf } from '../../../../protocol/broker-ids.ts'
import { readMetaProperties } from '../../../../storage/directory/meta-properties.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import { CORES_DIRECTORY } from '../../../config/cores.ts'
import { logDirPaths } from '../../../config/log-dir-path.ts'
import { RegistrationError } from '../../../metadata/broker-lifecycle.ts'
import { positionOf, type Seen } from '../../../metadata/history.ts'
import type { MetadataImage } from '../../../metadata/image.ts'
import { exists } from '../marker.ts'
import { type CopyMark, imageOf, readBrokerFiles, readCopyFile, type StoredCopy } from '../metadata-copy.ts'

/** The name of the log in etcd, or in the controller's directory. */
export const LOG = 'log'

/** The operator has to correct or decide something. Nothing has been replaced. */
export class RecoveryError extends RegistrationError {}

/** What one broker has recorded. */
export interface BrokerState {
  /** The broker's id, or the path that the operator has given. */
  readonly name: string
  readonly copy: StoredCopy | null
  readonly applied: CopyMark
}

export interface Source extends Seen {
  readonly name: string
  readonly brokerId: number | null
  /** null if only the broker's position is left. */
  readonly image: MetadataImage | null
}

export interface Candidate extends Source {
  readonly image: MetadataImage
}

export function logSource(image: MetadataImage): Candidate {
  return { name: LOG, brokerId: null, nodeId: null, image, copied: positionOf(image), applied: positionOf(image) }
}

/** Copies of the same position share one image, because a large cluster has dozens of them. */
export function sourcesOf(states: readonly BrokerState[]): Source[] {
  const images = new Map<string, MetadataImage>()
  const sharedImage = (copy: StoredCopy): MetadataImage => {
    const key = keyOf(copy.mark)
    if (!images.has(key)) images.set(key, imageOf(copy))
    return images.get(key)!
  }
  return states.map(({ name, copy, applied }) => {
    const brokerId = applied.brokerId ?? null
    const nodeId = brokerId === null ? null : nodeOf(brokerId)
    return { name, brokerId, nodeId, image: copy && sharedImage(copy), copied: copy?.mark ?? null, applied }
  })
}

/** Equal for two copies of the same metadata. */
export const keyOf = ({ termId, endOffset, epoch, batch }: CopyMark): string =>
  [termId, endOffset, epoch, batch?.crc].join('.')

/** The states of the broker with these log directories, and of its node's further cores. */
export function statesIn(host: Host, logDirs: readonly string[]): BrokerState[] {
  const { disk } = host
  const coresIn = (folder: string) =>
    exists(disk, folder) ? disk.list(folder).flatMap((one) => (one.isDirectory ? `${folder}/${one.name}` : [])) : []
  const formatted = [...logDirs, ...logDirs.flatMap((path) => coresIn(`${path}/${CORES_DIRECTORY}`))]
    .filter((path) => exists(disk, path))
    .flatMap((path) => {
      const identity = readMetaProperties(disk, path)
      return identity === null ? [] : { path, ...identity }
    })
  return [...Map.groupBy(formatted, ({ nodeId }) => nodeId)].flatMap(([brokerId, directories]) => {
    const { clusterId } = directories[0]!
    const paths = directories.map(({ path }) => path)
    const { copy, applied } = readBrokerFiles(host, paths, clusterId)
    return applied === null ? [] : { name: String(brokerId), copy, applied: { brokerId, clusterId, ...applied } }
  })
}

export const statesOfNode = (host: Host, config: BrokerConfig): BrokerState[] =>
  statesIn(host, logDirPaths(config.get('log.dirs')))

/** `path` is a copy's file, or a node's log directory. @throws {RecoveryError} if it has no copy. */
export function statesAt(host: Host, path: string): BrokerState[] {
  if (exists(host.disk, `${path}/meta.properties`)) {
    const states = statesIn(host, [path])
    if (states.length > 0) return states
  } else {
    const file = readCopyFile(host, path)
    if (file !== null) return [{ name: path, copy: file.snapshot.length > 0 ? file : null, applied: file.mark }]
  }
  throw new RecoveryError(`${path} is neither an intact copy of the metadata nor a log directory that has one`)
}

/** What is read from a broker's own files replaces what it has offered earlier. */
export function withOwn(offered: readonly BrokerState[], own: readonly BrokerState[]): BrokerState[] {
  return [...own, ...offered.filter(({ applied }) => !own.some((one) => one.applied.brokerId === applied.brokerId))]
}
