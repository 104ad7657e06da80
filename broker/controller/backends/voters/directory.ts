// A voter's folder beside the metadata.
//
//   milena-quorum/voter.json       VoterRecord
//   milena-quorum/etcd/            the data directory of its etcd member
//   milena-quorum/etcd.replaced/   that of the last member which was damaged, or which the quorum had removed
//   milena-quorum/sockets/         the member's working directory while the node runs

import type { Disk, DiskLock } from '../../../../host/disk.ts'
import type { Host } from '../../../../host/host.ts'
import { randomUuid } from '../../../../host/random/random-uuid.ts'
import { isObject, tryJson } from '../../../../protocol/json.ts'
import { readTextFile, replaceFile } from '../../../../storage/checkpoint.ts'
import { makeDurably } from '../../../../storage/durability/sync-files.ts'
import { LOCK, QUORUM_DIRECTORY } from '../../../../storage/file-names.ts'
import { StorageFault } from '../../../../storage/storage-fault.ts'
import type { BrokerConfig } from '../../../config/broker-config.ts'
import { findQuorumDirectory } from '../marker.ts'
import type { Founding } from './rule.ts'

const FILE = 'voter.json'
const VERSION = 1

interface VoterRecord {
  readonly version: number
  readonly nodeId: number
  readonly voterIds: readonly number[]
  /** null from before the member first talks to another one. Its log then holds promises. */
  readonly nonce: string | null
  readonly founding: Founding | null
}

/** Every method throws DiskError. */
export class VoterDirectory {
  readonly path: string
  readonly memberPath: string
  readonly #host: Host
  readonly #lock: DiskLock
  #record: VoterRecord

  /** Creates the folder if there is none. @throws {StorageFault} */
  constructor(host: Host, config: BrokerConfig, voterIds: readonly number[]) {
    const { disk } = host
    this.#host = host
    this.path = findQuorumDirectory(disk, config) ?? `${config.metadataDirPath}/${QUORUM_DIRECTORY}`
    this.memberPath = `${this.path}/etcd`
    if (!disk.exists(this.path)) makeDurably(host, this.path)
    this.#lock = disk.lock(`${this.path}/${LOCK}`)
    try {
      const { nonce = null, founding = null } = readRecord(disk, config, voterIds) ?? {}
      this.#record = { version: VERSION, nodeId: config.nodeId, voterIds, nonce, founding }
      this.renewIfLost()
    } catch (error) {
      this.#lock.release()
      throw error
    }
  }

  get nonce(): string | null {
    return this.#record.nonce
  }

  get founding(): Founding | null {
    return this.#record.founding
  }

  /** The test by which etcd itself chooses between a restart and a first start. */
  get hasLog(): boolean {
    const { disk } = this.#host
    const path = `${this.memberPath}/member/wal`
    return disk.exists(path) && disk.list(path).some(({ name }) => name.endsWith('.wal'))
  }

  /** A directory without its log, or without the record of its quorum, begins again as an empty one. */
  renewIfLost(): void {
    if (this.nonce !== null || (this.founding !== null && this.hasLog)) return
    this.setMemberAside()
    this.#write({ nonce: randomUuid(this.#host.random), founding: null })
  }

  /** Precedes each start of a founding member. What an earlier attempt has written was never shown to another. */
  prepareFounding(founding: Founding): void {
    if (this.nonce === null) throw new Error('assertion: a voter founds a quorum with a spent nonce')
    this.#write({ nonce: this.nonce, founding })
    this.#host.disk.removeDirectory(this.memberPath)
  }

  spendNonce(founding: Founding): void {
    this.#write({ nonce: null, founding })
  }

  /** etcd fsyncs its files, but not all the folders that it has created above them. */
  syncMemberFolders(): void {
    for (const path of [`${this.memberPath}/member`, this.memberPath, this.path]) this.#host.disk.syncDirectory(path)
  }

  /** Data without a log, which a failed first start leaves, does not displace what was set aside before. */
  setMemberAside(): void {
    const { disk } = this.#host
    const aside = `${this.memberPath}.replaced`
    if (!disk.exists(this.memberPath)) return
    if (this.hasLog) disk.removeDirectory(aside)
    if (disk.exists(aside)) disk.removeDirectory(this.memberPath)
    else disk.rename(this.memberPath, aside)
    disk.syncDirectory(this.path)
  }

  close(): void {
    this.#lock.release()
  }

  #write(change: Pick<VoterRecord, 'nonce' | 'founding'>): void {
    const record = { ...this.#record, ...change }
    replaceFile(this.#host.disk, this.path, FILE, `${JSON.stringify(record)}\n`)
    this.#record = record
  }
}

/** Only reads. null if there is no record. @throws {StorageFault} if it does not fit the node and these voters. */
export function readRecord(disk: Disk, config: BrokerConfig, voterIds: readonly number[]): VoterRecord | null {
  const path = findQuorumDirectory(disk, config)
  const text = path && readTextFile(disk, `${path}/${FILE}`)
  if (path === null || text === null) return null
  const record: unknown = tryJson(text)
  if (!isRecord(record)) {
    const advice = 'if the other voters run, delete it, and this voter copies their state'
    throw new StorageFault(`${path}/${FILE}`, `is damaged, or of a later release: ${advice}`)
  }
  if (record.nodeId !== config.nodeId) {
    if (record.founding === null) return null
    throw new StorageFault(path, `belongs to voter ${record.nodeId}, but node.id is ${config.nodeId}`)
  }
  if (record.founding === null || record.voterIds.join() === voterIds.join()) return record
  throw new StorageFault(path, otherVotersText(record.voterIds, voterIds))
}

export function otherVotersText(founded: readonly number[], given: readonly number[]): string {
  const now = given.length > 0 ? `the settings name ${given.join(', ')}` : 'the settings do not make this node a voter'
  const reason = 'The voters cannot change, because two lists could each elect a controller, but their addresses can'
  const advice = 'Restore controller.quorum.voters and process.roles; give any further node process.roles=broker'
  return `belongs to a cluster with the voters ${founded.join(', ')}, but ${now}. ${reason}. ${advice}`
}

function isRecord(value: unknown): value is VoterRecord {
  if (!isObject(value) || value.version !== VERSION || !Array.isArray(value.voterIds)) return false
  const { nonce, founding } = value
  const isText = (one: unknown) => one === null || typeof one === 'string'
  if (!isObject(founding)) return isText(nonce) && founding === null
  const { id, clusterId, nonces, holderIds } = founding
  return [nonce, clusterId].every(isText) && typeof id === 'string' && [nonces, holderIds].every(Array.isArray)
}
