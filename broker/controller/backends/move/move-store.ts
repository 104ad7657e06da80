// A move's transactions in etcd. Each compares the revision of the key `move`, and that there is no cluster yet. So
// only one import succeeds, and a delayed write of an interrupted start fails. The caller reads the state again to
// learn the outcome.

import { crc32c } from '../../../../protocol/records/crc32c.ts'
import { ABSENT, type Compare, type EtcdClient } from '../etcd/client.ts'
import { type ClusterRecord, damaged, endOf, type Keys, parseCluster } from '../etcd/layout.ts'
import { parseObject } from '../etcd/response.ts'
import { type LogStore, partsOf, SNAPSHOT_PAGE } from '../etcd/store.ts'
import type { MoveRecord, NodeReport, OfferedLog } from './move-record.ts'

const VERSION = 1

interface MoveState {
  readonly cluster: ClusterRecord | null
  readonly move: MoveRecord | null
  readonly revision: string
}

/** Every method rejects with EtcdError. */
export class MoveStore {
  readonly keys: Keys
  readonly #client: EtcdClient
  readonly #store: LogStore
  readonly #noCluster: Compare

  constructor(client: EtcdClient, store: LogStore) {
    this.keys = store.keys
    this.#client = client
    this.#store = store
    this.#noCluster = { key: store.keys.head, modRevision: ABSENT }
  }

  async read(): Promise<MoveState> {
    const { keys } = this
    const { found } = await this.#client.txn([], [{ get: keys.cluster }, { get: keys.head }, { get: keys.move }])
    const [cluster, move] = [found.get(keys.cluster), found.get(keys.move)]
    if (cluster === undefined && found.has(keys.head)) throw damaged(keys.cluster, 'is missing')
    const text = move?.value.toString() ?? 'null'
    if (move !== undefined && parseObject(text)?.version !== VERSION) {
      throw damaged(keys.move, 'is damaged, or of a later release')
    }
    const revision = move?.modRevision ?? ABSENT
    return { cluster: cluster === undefined ? null : parseCluster(cluster), move: JSON.parse(text), revision }
  }

  begin(id: string, clusterId: string): Promise<void> {
    return this.#write({ version: VERSION, id, clusterId, reports: [] }, ABSENT)
  }

  /** The import deletes the parts of all nodes. */
  async upload(nodeId: number, attemptId: string, bytes: Uint8Array): Promise<Pick<OfferedLog, 'partsId' | 'crc'>> {
    const partsId = `${folderOf(nodeId)}/${attemptId}`
    for (const [part, value] of partsOf(bytes).entries()) {
      await this.#client.txn([this.#noCluster], [{ put: this.keys.snapshotPart(partsId, part), value }])
    }
    return { partsId, crc: crc32c(bytes) }
  }

  report(move: MoveRecord, revision: string, report: NodeReport): Promise<void> {
    return this.#write({ ...move, reports: [...move.reports, report] }, revision)
  }

  async importLog(move: MoveRecord, revision: string, log: OfferedLog, writer: string): Promise<void> {
    const { endOffset, epoch } = log
    const onlyIf = { key: this.keys.move, modRevision: revision }
    const folder = this.keys.snapshotPartsOf(log.partsId)
    const parts = await this.#client.range(folder, endOf(folder), SNAPSHOT_PAGE)
    // Another node's import may have deleted the parts meanwhile.
    if (!(await this.#client.txn([this.#noCluster, onlyIf], [])).succeeded) return
    const bytes = Buffer.concat(parts.map(({ value }) => value))
    if (crc32c(bytes) !== log.crc) throw damaged(folder, 'fails its checksum')
    const options = { importedFrom: move.id, onlyIf }
    await this.#store.create(move.clusterId, writer, { endOffset, epoch, bytes }, null, options)
  }

  async #write(move: MoveRecord, modRevision: string): Promise<void> {
    const { move: key } = this.keys
    const put = { put: key, value: JSON.stringify(move) }
    await this.#client.txn([this.#noCluster, { key, modRevision }], [put])
  }
}

const folderOf = (nodeId: number): string => `node-${nodeId}`
