// The keys of one cluster in etcd, and their values.
//
//   /milena/<name>/cluster                       JSON: layout version and cluster id
//                 /leader                        JSON: the controller and its address; bound to a lease
//                 /complaints/<node id>          the writer of a controller that the node cannot reach; with a lease
//                 /survivors/<node id>           a running node whose metadata etcd has lost; with a lease
//                 /objection                     a broker that has just refused the log, and its cluster; with a lease
//                 /head                          epoch:endOffset:writer, and in layout 2 also :tiered
//                 /log/<offset>/<epoch>/<part>   the KRaft batches of one append; numbers padded to 20 digits
//                 /snapshot                      JSON: the newest complete snapshot, and where the log starts
//                 /snapshot-parts/<id>/<part>    a KRaft snapshot
//                 /move                          JSON: the nodes that have left a KRaft quorum (move/move-record.ts)
//                 /copies/, /copy-parts/         the copies of nodes that refuse the log (recovery/etcd-copies.ts)
//
// A move to voters leaves the keys in place, and puts a move marker into `cluster` and `head`
// (move/etcd-move-marker.ts).

import type { LogPosition } from '../../../metadata/controller-channel.ts'
import type { KeyValue } from './client.ts'
import { EtcdError } from './etcd-error.ts'
import { parseObject } from './response.ts'

/** To be raised with any change that an older release would misread. */
const LAYOUT_VERSION = 2
/** The layout of a cluster that has moved to voters. Every release refuses it, and no real layout will reach it. */
export const MOVED_LAYOUT = 1000

export interface ClusterRecord {
  readonly layout: number
  readonly clusterId: string
  /** The id of the directory or the move whose metadata log the cluster began with, if any. */
  readonly importedFrom?: string | undefined
}

export interface LeaderRecord {
  readonly nodeId: number
  /** The first log directory of the node, by which a restarted process knows its predecessor. */
  readonly directoryId: string
  readonly host: string
  readonly port: number
  /** Random for each attempt to take over. */
  readonly writer: string
  /** 0 while the node is still reading the log. */
  readonly epoch: number
}

/** A node may learn of a voter's new address only after that voter has become the controller. */
export function isSameLeader(left: LeaderRecord | null, right: LeaderRecord | null): boolean {
  return left?.writer === right?.writer && left?.host === right?.host && left?.port === right?.port
}

/** The end of the committed log. Every write compares it. */
export interface Head extends LogPosition {
  readonly writer: string
  /** Releases up to 0.8 set this mark, and layout 2, while a topic is tiered. It only counts in a comparison. */
  readonly isTiered?: boolean
}

export interface SnapshotRecord extends LogPosition {
  readonly partsId: string
  readonly size: number
  readonly crc: number
  /** The offset of the oldest append that is kept; not above `endOffset`. */
  readonly logStartOffset: number
}

const padded = (value: number): string => String(value).padStart(20, '0')

export class Keys {
  readonly prefix: string
  readonly cluster: string
  readonly leader: string
  readonly unreachabilityReports: string
  readonly survivors: string
  readonly staleReport: string
  readonly head: string
  readonly log: string
  readonly snapshot: string
  readonly snapshotParts: string
  readonly move: string
  readonly copies: string
  readonly copyParts: string

  constructor(clusterName: string) {
    this.prefix = `/milena/${clusterName}/`
    this.cluster = `${this.prefix}cluster`
    this.leader = `${this.prefix}leader`
    this.unreachabilityReports = `${this.prefix}complaints/`
    this.survivors = `${this.prefix}survivors/`
    this.staleReport = `${this.prefix}objection`
    this.head = `${this.prefix}head`
    this.log = `${this.prefix}log/`
    this.snapshot = `${this.prefix}snapshot`
    this.snapshotParts = `${this.prefix}snapshot-parts/`
    this.move = `${this.prefix}move`
    this.copies = `${this.prefix}copies/`
    this.copyParts = `${this.prefix}copy-parts/`
  }

  copyPart(partsId: string, part: number): string {
    return `${this.copyParts}${partsId}/${padded(part)}`
  }

  /** Sorts before all keys of this offset and after those of lower ones. */
  logFrom(offset: number): string {
    return `${this.log}${padded(offset)}/`
  }

  logPart(offset: number, epoch: number, part: number): string {
    return `${this.logFrom(offset)}${padded(epoch)}/${padded(part)}`
  }

  parseLogPart(key: string): { offset: number; epoch: number } {
    const [offset, epoch] = key.slice(this.log.length).split('/').map(Number)
    return { offset: offset!, epoch: epoch! }
  }

  snapshotPartsOf(partsId: string): string {
    return `${this.snapshotParts}${partsId}/`
  }

  snapshotPart(partsId: string, part: number): string {
    return `${this.snapshotPartsOf(partsId)}${padded(part)}`
  }
}

/** The first key after all that begin with `folder`, which ends in a slash. */
export const endOf = (folder: string): string => `${folder.slice(0, -1)}0`

export function headText({ epoch, endOffset, writer, isTiered }: Head): string {
  return `${epoch}:${endOffset}:${writer}${isTiered ? ':tiered' : ''}`
}

export function parseHead({ key, value }: KeyValue): Head {
  const pattern = /^(0|[1-9]\d{0,9}):(0|[1-9]\d{0,14}):([\w-]+)(:tiered)?$/
  const [, epoch, endOffset, writer, mark] = pattern.exec(value.toString()) ?? []
  if (writer === undefined) throw damaged(key)
  return { epoch: Number(epoch), endOffset: Number(endOffset), writer, ...(mark ? { isTiered: true } : {}) }
}

/** A newer layout may have changed everything but the field `layout`. */
export function parseCluster(entry: KeyValue): ClusterRecord {
  const { layout } = parseRecord<Pick<ClusterRecord, 'layout'>>(entry, { layout: 'number' })
  if (layout <= LAYOUT_VERSION) {
    return parseRecord<Omit<ClusterRecord, 'importedFrom'>>(entry, { layout: 'number', clusterId: 'string' })
  }
  if (layout === MOVED_LAYOUT) {
    const advice = 'give this node the settings for them, as docs/guides/upgrade.md says'
    throw new EtcdError(
      'refused',
      `${entry.key} in etcd has a move marker, because the cluster has moved to voters: ${advice}`,
    )
  }
  const found = `${entry.key} in etcd has layout version ${layout}, and this release knows ${LAYOUT_VERSION}`
  throw new EtcdError('refused', `${found}: upgrade this node`)
}

export function parseLeader(entry: KeyValue): LeaderRecord {
  const numbers = { nodeId: 'number', port: 'number', epoch: 'number' } as const
  return parseRecord(entry, { ...numbers, directoryId: 'string', host: 'string', writer: 'string' })
}

export function parseSnapshot(entry: KeyValue): SnapshotRecord {
  const numbers = { endOffset: 'number', epoch: 'number', size: 'number', crc: 'number' } as const
  return parseRecord(entry, { ...numbers, logStartOffset: 'number', partsId: 'string' })
}

function parseRecord<Parsed>(
  { key, value }: KeyValue,
  types: Record<keyof NoInfer<Parsed>, 'number' | 'string'>,
): Parsed {
  const json = parseObject(value.toString())
  if (json === null || Object.entries(types).some(([name, type]) => typeof json[name] !== type)) throw damaged(key)
  // Every field has just been checked.
  return json as Parsed
}

export const damaged = (key: string, how = 'does not hold what Milena wrote'): EtcdError =>
  new EtcdError('damaged', `${key} in etcd ${how}`)
