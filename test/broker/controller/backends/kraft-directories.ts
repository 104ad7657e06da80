// The directories of a stopped KRaft cluster on the simulated host: nodes 1 to 3 are brokers and the voters of a static
// quorum, and node 4 is a Milena broker. A cluster with one controller writes them once, and each test gets copies.
//
//   nodes 1 and 2    epoch 1: topic t │ epoch 2: node 3 leaves the ISR, topic late
//   node 3           epoch 1: topic t │ epoch 1: topic ghost, never committed, in the longest log of all

import { dirname } from 'node:path'
import { featureRecords } from '../../../../broker/controller/log/bootstrap.ts'
import { snapshotBatches, snapshotFileName } from '../../../../broker/controller/log/snapshot-file.ts'
import { readStoredLog } from '../../../../broker/controller/log/stored-log.ts'
import { type MetadataRecord, newRecord } from '../../../../broker/metadata/records.ts'
import type { Disk } from '../../../../host/disk.ts'
import { buildBatch } from '../../../../protocol/records/builder.ts'
import { readFile, replaceFile } from '../../../../storage/checkpoint.ts'
import { EtcdCluster, WITHOUT_ETCD } from './etcd/etcd-cluster.ts'

export type Files = Map<string, Buffer>

export const CLUSTER_ID = 'MkU3OEVBNTcwNTJENDM2Qg'
export const LOG = '/data/__cluster_metadata-0'
export const SEGMENT = `${LOG}/00000000000000000000.log`
export const AS_CONTROLLER = { ...WITHOUT_ETCD, listeners: 'PLAINTEXT://node1:9092,CONTROLLER://node1:9093' }
export const AS_BROKER = { ...WITHOUT_ETCD, 'process.roles': 'broker', 'controller.quorum.voters': '1@node1:9093' }

export function filesOf(disk: Disk, directory = '/data', files: Files = new Map()): Files {
  for (const { name, isDirectory } of disk.list(directory)) {
    const path = `${directory}/${name}`
    if (isDirectory) filesOf(disk, path, files)
    else if (name !== '.lock') files.set(path, Buffer.from(readFile(disk, path, 2 ** 30)!))
  }
  return files
}

export function writeFiles(disk: Disk, files: Iterable<readonly [string, Uint8Array | string]>): void {
  for (const [path, content] of files) {
    const directory = dirname(path)
    disk.makeDirectory(directory)
    disk.syncDirectory(dirname(directory))
    replaceFile(disk, directory, path.slice(directory.length + 1), content)
  }
}

export function metadataBatch(records: readonly MetadataRecord[], baseOffset = 0, leaderEpoch = 1): Uint8Array {
  const inputs = records.map(({ bytes }) => ({ key: null, value: bytes }))
  return buildBatch({ baseOffset, leaderEpoch, timestamp: 1, records: inputs })
}

/** Formats node 1 for a static quorum, whose log begins with the features and `more`. */
export function formatController(cluster: EtcdCluster, more: readonly MetadataRecord[] = []): void {
  const snapshot = Buffer.concat([...snapshotBatches([...featureRecords(), ...more], 0, 1, 1, null)])
  writeFiles(cluster.node(1).host.disk, [
    ['/data/meta.properties', `version=1\nnode.id=1\ncluster.id=${CLUSTER_ID}\n`],
    [`${LOG}/${snapshotFileName({ endOffset: 0, epoch: 0 })}`, snapshot],
  ])
}

/** By node id. The topic `t` has the records `first` and `second`. */
export async function recordDirectories(): Promise<Map<number, Files>> {
  const cluster = new EtcdCluster({ 'milena.journal.size': '0' })
  const diskOf = (id: number) => cluster.node(id).host.disk
  formatController(cluster)
  for (const id of [1, 2, 3, 4]) await cluster.start(id, id === 1 ? AS_CONTROLLER : AS_BROKER)
  await cluster.create('t', 1, 4)
  await cluster.write('first')
  await cluster.stop(1)
  const ghost = newRecord('TopicRecord', 33, { name: 'ghost', topicId: 'Z2hvc3QtZ2hvc3QtZ2hvcw' })
  const tail = [ghost, ...Array.from({ length: 500 }, () => newRecord('NoOpRecord', 33, {}))]
  const endOffset = readStoredLog(diskOf(1), LOG)!.image.offset + 1
  const diverged = Buffer.concat([filesOf(diskOf(1), LOG).get(SEGMENT)!, metadataBatch(tail, endOffset)])
  await cluster.start(1, AS_CONTROLLER)
  await cluster.stop(3)
  await cluster.create('late', 1, 2)
  await cluster.write('second')
  for (const id of [4, 2, 1]) await cluster.stop(id)
  const directories = new Map([1, 2, 3, 4].map((id) => [id, filesOf(diskOf(id))]))
  const state = JSON.stringify({ leaderEpoch: 2, currentVoters: [1, 2, 3].map((voterId) => ({ voterId })) })
  for (const [id, files] of directories) {
    for (const path of files.keys()) if (/milena-(metadata|controller)-|\.milena-reserve/.test(path)) files.delete(path)
    files.set(SEGMENT, id < 3 ? directories.get(1)!.get(SEGMENT)! : diverged)
    files.set(`${LOG}/quorum-state`, Buffer.from(state))
    if (id < 4) files.delete('/data/milena-broker-only')
  }
  return directories
}
