// Formats new directories for a dynamic quorum as Kafka's storage tool does: each gets its meta.properties, and the one
// for the metadata also a snapshot with the feature levels and the first voters.

import { resolve } from 'node:path'
import { featureRecords } from '../../broker/controller/log/bootstrap.ts'
import { snapshotBatches, snapshotFileName } from '../../broker/controller/log/snapshot-file.ts'
import { parseListeners } from '../../broker/network/listeners.ts'
import { UsageError } from '../../cli/arguments.ts'
import type { Host } from '../../host/host.ts'
import { randomUuid } from '../../host/random/random-uuid.ts'
import { replaceFile } from '../../storage/checkpoint.ts'
import { writeMetaProperties } from '../../storage/directory/meta-properties.ts'
import { makeDurably } from '../../storage/durability/sync-files.ts'
import { METADATA_LOG } from '../../storage/file-names.ts'
import type { ContainerFiles } from './container-files.ts'
import { controllerListenerOf } from './listeners.ts'
import type { FirstVoter, FirstVoters, Settings } from './settings.ts'
import { directoriesOf } from './volumes.ts'

const SNAPSHOT = snapshotFileName({ endOffset: 0, epoch: 0 })

/** Does nothing unless all directories are new. Throws UsageError and DiskError. */
export async function formatDirectories(host: Host, settings: Settings, files: ContainerFiles): Promise<void> {
  const { disk, random, clock } = host
  const { nodeId, firstVoters } = settings
  const all = directoriesOf(settings)
  const paths = [...new Set([resolve(settings.list('metadata.log.dir')[0] ?? all[0]!), ...all])]
  const [metadataPath, ...otherPaths] = paths.map((path) => files.resolve(path))
  if (firstVoters === null || !paths.every((path) => isNew(host, files.resolve(path)))) return
  const { name } = controllerListenerOf(settings)
  const voters = firstVoters.voters === 'standalone' ? [await ownVoter(host, settings, name)] : firstVoters.voters
  const clusterId = clusterIdOf(settings, firstVoters, voters) ?? randomUuid(random)
  const recorded = voters.map(({ nodeId: voterId, host, port, directoryId }) => ({
    voterId,
    voterDirectoryId: directoryId,
    endpoints: [{ name, host, port }],
    kraftVersionFeature: { minSupportedVersion: 0, maxSupportedVersion: 1 },
  }))
  const batches = snapshotBatches(featureRecords(), 0, 0, clock.now(), { kraftVersion: 1, voters: recorded })
  // meta.properties comes last, so that a start never finds a directory that lacks its voters.
  makeDurably(host, `${metadataPath}/${METADATA_LOG}`)
  replaceFile(disk, `${metadataPath}/${METADATA_LOG}`, SNAPSHOT, Buffer.concat([...batches]))
  const ownId = voters.find((voter) => voter.nodeId === nodeId)?.directoryId
  writeMetaProperties(disk, metadataPath!, { clusterId, nodeId, directoryId: ownId ?? randomUuid(random) }, clock.now())
  for (const path of otherPaths) {
    makeDurably(host, path)
    writeMetaProperties(disk, path, { clusterId, nodeId, directoryId: randomUuid(random) }, clock.now())
  }
}

/** It may hold what an interrupted format has left. Anything else is for the broker to judge. */
function isNew({ disk }: Host, path: string): boolean {
  const namesIn = (directory: string) => (disk.exists(directory) ? disk.list(directory).map(({ name }) => name) : [])
  const isHarmless = (name: string) => /^(\..*|lost\+found|meta\.properties\..*)$/.test(name) || name === METADATA_LOG
  return namesIn(path).every(isHarmless) && namesIn(`${path}/${METADATA_LOG}`).every((one) => one.startsWith(SNAPSHOT))
}

/** null if the node may draw one, because it begins the cluster alone. */
function clusterIdOf(settings: Settings, first: FirstVoters, voters: readonly FirstVoter[]): string | null {
  const clusterId = settings.get('milena.cluster.id') || first.clusterId
  if (clusterId !== null || voters.map(({ nodeId }) => nodeId).join() === String(settings.nodeId)) return clusterId
  throw new UsageError(`${first.source} needs the cluster's id: set CLUSTER_ID, to the same value on all nodes`)
}

async function ownVoter({ network, random }: Host, settings: Settings, name: string): Promise<FirstVoter> {
  const listeners = (['advertised.listeners', 'listeners'] as const).flatMap((property) =>
    parseListeners(property, settings.list(property)),
  )
  const own = listeners.find((listener) => listener.name === name)
  if (own === undefined) throw new UsageError(`kafka-storage format --standalone needs the listener ${name}`)
  const host = ['', '0.0.0.0', '::'].includes(own.host) ? await network.ownName() : own.host
  return { nodeId: settings.nodeId, host, port: own.port, directoryId: randomUuid(random) }
}
