// meta.properties of a log directory: which cluster, node and directory it is. Source: MetaProperties, KIP-858.
// A broker that began with ZooKeeper keeps version 0, which has broker.id for node.id, also after its move to KRaft.
//
//   #
//   #Mon Nov 23 02:14:36 UTC 2026
//   node.id=1
//   directory.id=I2f7pqxpQJG3L1Nw3IboCQ
//   version=1
//   cluster.id=OExQfSewS4ukr3oz6vrcTg
//
// Once this release has formatted a directory or registered with it, its version has a leading zero. Kafka reads that
// as a number, and still opens the directory. Release 0.8 compares the text, and refuses it before it opens any log.

import type { Disk } from '../../host/disk.ts'
import type { Host, Random } from '../../host/host.ts'
import { randomUuid } from '../../host/random/random-uuid.ts'
import { readTextFile, replaceFile } from '../checkpoint.ts'
import { join, META_PROPERTIES } from '../file-names.ts'
import { escapeValue, PropertiesSyntaxError, parseProperties } from '../java-properties.ts'
import { StorageFault } from '../storage-fault.ts'

export interface MetaProperties {
  readonly clusterId: string
  readonly nodeId: number
  readonly directoryId: string
}

/** Kafka before 3.7 wrote no directory.id. */
export type StoredProperties = Omit<MetaProperties, 'directoryId'> & { readonly directoryId: string | null }

export const NOT_MIGRATED =
  'was written by a Kafka that keeps its metadata in ZooKeeper: ' +
  'migrate the cluster to KRaft with Kafka 3.9 first, or copy its topics to a new directory over the network'

const versionLines = (version: string): string =>
  `#Keep the leading zero. It stops Milena 0.8, which would lose data in this directory.\nversion=0${version}`

/** Whether a broker with ZooKeeper has formatted the directory. It may have been migrated since. */
export function isFromZooKeeper(disk: Disk, directory: string): boolean {
  const path = join(directory, META_PROPERTIES)
  return /^0?0$/.test(parse(path, readTextFile(disk, path) ?? '')['version']?.trim() ?? '')
}

/** A node logs this once it has marked a directory, so that `milena servers` does not put 0.8 back. */
export const UPGRADED_NOTICE = 'this node is upgraded'

/**
 * Keeps release 0.8 from opening a formatted directory. Returns false if it had the mark already. Durable on return.
 * Throws DiskError, StorageFault.
 */
export function markUpgraded(disk: Disk, directory: string): boolean {
  const path = join(directory, META_PROPERTIES)
  const { version, ...others } = parse(path, readTextFile(disk, path) ?? '')
  if (version?.trim().length !== 1) return false
  const lines = Object.entries(others).map(([name, value]) => `${name}=${escapeValue(value)}`)
  replaceFile(disk, directory, META_PROPERTIES, [...lines, versionLines(version.trim()), ''].join('\n'))
  return true
}

/** null: the directory has not been formatted. */
export function readMetaProperties(disk: Disk, directory: string): StoredProperties | null {
  const path = join(directory, META_PROPERTIES)
  const text = readTextFile(disk, path)
  if (text === null) return null
  const values = parse(path, text)
  const need = (name: string): string => {
    const value = values[name]?.trim()
    if (value === undefined || value === '') throw new StorageFault(path, `has no ${name}`)
    return value
  }
  const version = need('version').replace(/^0(?=[01]$)/, '')
  if (version !== '0' && version !== '1')
    throw new StorageFault(path, `is of version ${version}; only 0 and 1 are known`)
  // Every Kafka that can migrate has added the cluster's id.
  if (version === '0' && values['cluster.id'] === undefined) throw new StorageFault(path, NOT_MIGRATED)
  const idName = version === '0' ? 'broker.id' : 'node.id'
  const nodeId = Number(need(idName))
  if (!Number.isInteger(nodeId) || nodeId < 0) throw new StorageFault(path, `has the ${idName} ${values[idName]}`)
  const directoryId = values['directory.id'] === undefined ? null : need('directory.id')
  return { clusterId: need('cluster.id'), nodeId, directoryId }
}

function parse(path: string, text: string): Record<string, string> {
  try {
    return parseProperties(text)
  } catch (error) {
    throw error instanceof PropertiesSyntaxError ? new StorageFault(path, `is damaged: ${error.message}`) : error
  }
}

export interface WantedProperties {
  /** null accepts the directory's cluster id, or generates one. */
  readonly clusterId: string | null
  readonly nodeId: number
}

/** Formats an unused directory. Throws StorageFault if the directory belongs to another cluster or node. */
export function readOrFormat(host: Host, directory: string, { clusterId, nodeId }: WantedProperties): MetaProperties {
  const { disk, random, clock } = host
  const found = readMetaProperties(disk, directory)
  if (found === null) {
    const made = { clusterId: clusterId ?? randomUuid(random), nodeId, directoryId: randomUuid(random) }
    writeMetaProperties(disk, directory, made, clock.now())
    return made
  }
  if (clusterId !== null && found.clusterId !== clusterId) {
    throw new StorageFault(directory, `belongs to cluster ${found.clusterId}, not ${clusterId}`)
  }
  refuseOtherNode(directory, found, nodeId)
  const complete = { ...found, directoryId: found.directoryId ?? randomUuid(random) }
  // Kafka, too, adds the id when it first opens a directory of an older version.
  if (found.directoryId === null) writeMetaProperties(disk, directory, complete, clock.now())
  return complete
}

/** Throws StorageFault. */
export function refuseOtherNode(directory: string, found: StoredProperties, nodeId: number): void {
  if (found.nodeId === nodeId) return
  const reason = `belongs to node ${found.nodeId}, not ${nodeId}: serve it with node.id=${found.nodeId}`
  throw new StorageFault(directory, reason)
}

export function writeMetaProperties(disk: Disk, directory: string, properties: MetaProperties, now: number): void {
  const text = [
    '#',
    `#${new Date(now).toUTCString()}`,
    `node.id=${properties.nodeId}`,
    `directory.id=${properties.directoryId}`,
    versionLines('1'),
    `cluster.id=${escapeValue(properties.clusterId)}`,
    '',
  ].join('\n')
  replaceFile(disk, directory, META_PROPERTIES, text)
}

/** 32 hex digits, for the names of -delete, -stray and -future directories. */
export function randomHex(random: Random): string {
  return Buffer.from(random.fill(new Uint8Array(16))).toString('hex')
}
