// Reads and replaces the metadata log in etcd. One transaction replaces it, and only if nobody has written since it was
// read. The old log is kept in a file first.

import type { Host } from '../../../../host/host.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { replaceFile } from '../../../../storage/checkpoint.ts'
import { makeDurably } from '../../../../storage/durability/sync-files.ts'
import { nameOfAll } from '../../../config/etcd.ts'
import { MetadataImage } from '../../../metadata/image.ts'
import { MetadataReplay } from '../../../metadata/replay.ts'
import { encodeSnapshot } from '../../log/snapshot-file.ts'
import { ABSENT, type EtcdClient } from '../etcd/client.ts'
import { EtcdError } from '../etcd/etcd-error.ts'
import { endOf } from '../etcd/layout.ts'
import { type ClusterState, LOG_PAGE, type LogStore, SNAPSHOT_PAGE } from '../etcd/store.ts'
import { copyOf, encodeCopy, replacedName } from '../metadata-copy.ts'
import type { FoundLog } from './plan.ts'

export interface EtcdLogOptions {
  readonly host: Host
  readonly client: EtcdClient
  readonly store: LogStore
  readonly clusterId: string
  /** Where the replaced log is kept. */
  readonly directory: string
}

export interface FoundEtcdLog extends FoundLog {
  /** The cluster that etcd has under this name instead, if it is another one. */
  readonly otherClusterId: string | null
}

/** Rejects with EtcdError, as does `replace`. */
export async function findEtcdLog(options: EtcdLogOptions): Promise<FoundEtcdLog> {
  const { host, client, store, clusterId } = options
  const { keys } = store
  const headRevision = (await client.txn([], [{ get: keys.head }])).found.get(keys.head)?.modRevision ?? ABSENT
  const { state, image: stored, fault } = await read(store)
  const storedId = state?.cluster?.clusterId ?? clusterId
  const isOther = storedId !== clusterId
  return {
    place: client.endpoints[0]?.voterId === undefined ? `${keys.prefix} in etcd` : nameOfAll(client.endpoints),
    image: isOther ? null : stored,
    fault: isOther ? `has cluster ${storedId}` : fault,
    otherClusterId: isOther ? storedId : null,
    endOffset: state?.head?.endOffset ?? 0,
    isInUse: (state?.leader?.epoch ?? 0) > 0,
    async replace(image) {
      const writer = randomUuid(host.random)
      const keptIn = await keep({ ...options, clusterId: storedId }, stored, writer)
      const bytes = Buffer.concat(await encodeSnapshot(host, image, null))
      await store.create(clusterId, writer, { endOffset: image.offset + 1, epoch: image.epoch, bytes }, headRevision, {
        importedFrom: isOther ? undefined : state?.cluster?.importedFrom,
      })
      const { found } = await client.txn([], [{ get: keys.snapshot }])
      if (!found.get(keys.snapshot)?.value.includes(writer)) throw changed(store)
      return keptIn
    },
  }
}

const changed = ({ keys }: LogStore) => new EtcdError('unavailable', `a node has written to ${keys.prefix} meanwhile`)

async function read(store: LogStore) {
  let state: ClusterState | null = null
  try {
    state = await store.readState()
    if (state.cluster === null && state.head === null) return { state, image: null, fault: 'holds no metadata' }
    const stored = await store.load()
    if (stored === null) throw changed(store)
    const { snapshot, log } = stored
    const replay = new MetadataReplay(MetadataImage.empty)
    if (snapshot !== null) replay.addSnapshot(snapshot.bytes, snapshot)
    for (const bytes of log.read(replay.offset + 1, log.endOffset)) replay.addBatches(bytes)
    const { image } = replay.publish()
    if (image.metadataVersion === 0) return { state, image: null, fault: 'holds no metadata' }
    return { state, image, fault: state.cluster === null ? 'lacks the key cluster' : null }
  } catch (error) {
    if (!(error instanceof EtcdError) || error.reason !== 'damaged') throw error
    return { state, image: null, fault: `is damaged (${error.message})` }
  }
}

/** A readable log is kept as a copy, and any other as a line of JSON for each key. Resolves to the file's path. */
async function keep(options: EtcdLogOptions, image: MetadataImage | null, writer: string): Promise<string | null> {
  const { host, client, store, clusterId, directory } = options
  const write = (name: string, content: Uint8Array | string): string => {
    if (!host.disk.exists(directory)) makeDurably(host, directory)
    replaceFile(host.disk, directory, name, content)
    return `${directory}/${name}`
  }
  if (image !== null) {
    const copy = await copyOf(host, image, { clusterId })
    return write(replacedName(copy.mark), encodeCopy(copy))
  }
  const { log, snapshot, snapshotParts } = store.keys
  const entries = [
    ...(await client.range(log, endOf(log), LOG_PAGE)),
    ...(await client.range(snapshot, endOf(snapshotParts), SNAPSHOT_PAGE)),
  ]
  const lines = entries.map(({ key, value }) => `${JSON.stringify({ key, value: value.toString('base64') })}\n`)
  return lines.length === 0 ? null : write(`milena-metadata-replaced-${writer}.jsonl`, lines.join(''))
}
