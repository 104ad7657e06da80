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
import { firstList, idsIn, listFromJson, listToJson } from './list/list.ts'
import type { BootstrapRecord, KnownQuorum } from './rule.ts'

const FILE = 'voter.json'
/** Version 1 has the same fields, but may lack the list. */
const VERSION = 2

interface VoterRecord {
  /** null from before the member first talks to another one. Its log then holds promises. */
  readonly nonce: string | null
  readonly quorum: KnownQuorum | null
}

type StoredBootstrap = Omit<BootstrapRecord, 'idsWithMetadata'> & { readonly holderIds: number[] }

/** The content of voter.json. */
interface Stored extends Pick<VoterRecord, 'nonce'> {
  readonly version: number
  readonly nodeId: number
  readonly voterIds: readonly number[]
  readonly founding: StoredBootstrap | null
  readonly list?: unknown
}

/** Every method throws DiskError. */
export class VoterDirectory {
  readonly path: string
  readonly memberPath: string
  readonly #host: Host
  readonly #lock: DiskLock
  readonly #nodeId: number
  #record: VoterRecord

  /** Creates the folder if there is none. @throws {StorageFault} */
  constructor(host: Host, config: BrokerConfig) {
    const { disk } = host
    this.#host = host
    this.#nodeId = config.nodeId
    this.path = findQuorumDirectory(disk, config) ?? `${config.metadataDirPath}/${QUORUM_DIRECTORY}`
    this.memberPath = `${this.path}/etcd`
    if (!disk.exists(this.path)) makeDurably(host, this.path)
    this.#lock = disk.lock(`${this.path}/${LOCK}`)
    try {
      // A folder that could not be listed must not pass for an empty one, whose member would be given up.
      this.#record = readRecord(disk, config, this.path) ?? { nonce: null, quorum: null }
      this.renewIfLost()
    } catch (error) {
      this.#lock.release()
      throw error
    }
  }

  get nonce(): string | null {
    return this.#record.nonce
  }

  /** The quorum in which this node has had a member, or which it observes. */
  get quorum(): KnownQuorum | null {
    return this.#record.quorum
  }

  /** The quorum was bootstrapped with this directory, whose member has not talked to another yet. */
  get isInitialVoter(): boolean {
    return this.nonce !== null && this.quorum?.bootstrap.nonces.includes(this.nonce) === true
  }

  /** The test by which etcd itself chooses between a restart and a first start. */
  get hasLog(): boolean {
    const { disk } = this.#host
    const path = `${this.memberPath}/member/wal`
    return disk.exists(path) && disk.list(path).some(({ name }) => name.endsWith('.wal'))
  }

  /** A directory without its log, or without the record of its quorum, needs a new member. */
  renewIfLost(): void {
    if (this.nonce === null && !(this.quorum !== null && this.hasLog)) this.giveUpMember()
  }

  giveUpMember(): void {
    this.setMemberAside()
    this.#write({ nonce: randomUuid(this.#host.random), quorum: this.quorum })
  }

  /** Precedes each start as an initial voter. What an earlier attempt has written was never shown to another. */
  prepareBootstrap(quorum: KnownQuorum): void {
    if (this.nonce === null) throw new Error('assertion: a voter bootstraps a quorum with a spent nonce')
    this.save(quorum)
    this.#host.disk.removeDirectory(this.memberPath)
  }

  spendNonce(quorum: KnownQuorum): void {
    this.#write({ nonce: null, quorum })
  }

  save(quorum: KnownQuorum): void {
    if (quorum !== this.quorum) this.#write({ nonce: this.nonce, quorum })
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

  #write(record: VoterRecord): void {
    const { nonce, quorum } = record
    const stored: Stored = {
      version: VERSION,
      nodeId: this.#nodeId,
      voterIds: quorum === null ? [] : idsIn(quorum.list),
      nonce,
      founding: quorum && toStored(quorum.bootstrap),
      list: quorum && listToJson(quorum.list),
    }
    replaceFile(this.#host.disk, this.path, FILE, `${JSON.stringify(stored)}\n`)
    this.#record = record
  }
}

const toStored = ({ idsWithMetadata, ...rest }: BootstrapRecord): StoredBootstrap => ({
  ...rest,
  holderIds: idsWithMetadata,
})
const fromStored = ({ holderIds, ...rest }: StoredBootstrap): BootstrapRecord => ({
  ...rest,
  idsWithMetadata: holderIds,
})

/** Only reads. null if there is no record. @throws {StorageFault} if the record does not fit the node. */
export function readRecord(
  disk: Disk,
  config: BrokerConfig,
  path = findQuorumDirectory(disk, config),
): VoterRecord | null {
  const text = path && readTextFile(disk, `${path}/${FILE}`)
  if (path === null || text === null) return null
  const stored: unknown = tryJson(text)
  const list = isStored(stored) ? (stored.list ? listFromJson(stored.list) : firstList(stored.voterIds)) : null
  if (!isStored(stored) || list === null) {
    const advice = 'if the other voters run, delete it, and this voter copies their state'
    throw new StorageFault(`${path}/${FILE}`, `is damaged, or of a later release: ${advice}`)
  }
  const { nodeId, nonce, founding: bootstrap } = stored
  if (bootstrap === null) return nodeId === config.nodeId ? { nonce, quorum: null } : null
  if (nodeId !== config.nodeId) {
    throw new StorageFault(path, `belongs to voter ${nodeId}, but node.id is ${config.nodeId}`)
  }
  return { nonce, quorum: { bootstrap: fromStored(bootstrap), list } }
}

function isStored(value: unknown): value is Stored {
  if (!isObject(value) || (value.version !== 1 && value.version !== VERSION)) return false
  const { voterIds, nonce, founding: bootstrap } = value
  return Array.isArray(voterIds) && isText(nonce) && (bootstrap === null || isStoredBootstrap(bootstrap))
}

function isStoredBootstrap(value: unknown): value is StoredBootstrap {
  if (!isObject(value)) return false
  const { id, clusterId, nonces, holderIds } = value
  return isText(clusterId) && typeof id === 'string' && [nonces, holderIds].every(Array.isArray)
}

const isText = (value: unknown) => value === null || typeof value === 'string'
