// meta.properties of a log directory: which cluster, node and directory it is. Source: MetaProperties (version 1),
// KIP-858.
//
//   #
//   #Mon Nov 23 02:14:36 UTC 2026
//   node.id=1
//   directory.id=I2f7pqxpQJG3L1Nw3IboCQ
//   version=1
//   cluster.id=OExQfSewS4ukr3oz6vrcTg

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
  const version = need('version')
  if (version === '0') {
    const advice =
      'migrate the cluster to KRaft with Kafka 3.9 first, or copy its topics to a new directory over the network'
    throw new StorageFault(path, `was written by a Kafka that keeps its metadata in ZooKeeper: ${advice}`)
  }
  if (version !== '1') throw new StorageFault(path, `is of version ${version}; only 1 is known`)
  const nodeId = Number(need('node.id'))
  if (!Number.isInteger(nodeId) || nodeId < 0) throw new StorageFault(path, `has the node.id ${values['node.id']}`)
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
  if (found.nodeId !== nodeId) {
    const reason = `belongs to node ${found.nodeId}, not ${nodeId}: serve it with node.id=${found.nodeId}`
    throw new StorageFault(directory, reason)
  }
  const complete = { ...found, directoryId: found.directoryId ?? randomUuid(random) }
  // Kafka, too, adds the id when it first opens a directory of an older version.
  if (found.directoryId === null) writeMetaProperties(disk, directory, complete, clock.now())
  return complete
}

function writeMetaProperties(disk: Disk, directory: string, properties: MetaProperties, now: number): void {
  const text = [
    '#',
    `#${new Date(now).toUTCString()}`,
    `node.id=${properties.nodeId}`,
    `directory.id=${properties.directoryId}`,
    'version=1',
    `cluster.id=${escapeValue(properties.clusterId)}`,
    '',
  ].join('\n')
  replaceFile(disk, directory, META_PROPERTIES, text)
}

/** 32 hex digits, for the names of -delete, -stray and -future directories. */
export function randomHex(random: Random): string {
  return Buffer.from(random.fill(new Uint8Array(16))).toString('hex')
}
