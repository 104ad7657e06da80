// What the rule for a start knows, as plain values: the settings, the directories, and the state of the store.

import type { NodeRole } from '../../../config/node-role.ts'
import type { MarkerKind } from '../marker.ts'

/** An entry of controller.quorum.voters or controller.quorum.bootstrap.servers. */
export interface NamedController {
  readonly property: string
  readonly entry: string
  /** Only a node that would be the only controller compares the address with its own. */
  readonly is: 'this node' | 'another node' | 'unknown host' | 'unreadable' | 'not compared'
}

/** What a storage tool has written for the first start. */
export interface Format {
  /** The ids from --initial-controllers, or the node's own from --standalone. */
  readonly voterIds: readonly number[]
  /** It states kraft.version 1. Older releases of the tool do that only if there are voters. */
  readonly isDynamic: boolean
}

export interface Settings {
  readonly role: NodeRole
  readonly nodeId: number
  /** process.roles has it. Without that property, a node is a controller only as a single node is. */
  readonly hasControllerRole: boolean
  /** milena.cluster.id */
  readonly clusterId: string | null
  /** The ids in controller.quorum.voters. */
  readonly voterIds: readonly number[]
  readonly controllers: readonly NamedController[]
  /** The node rehearses a restore, on its own, and may have the settings of a cluster's node. */
  readonly isRehearsal: boolean
  /** The error for settings that describe several brokers with ZooKeeper; null for any others. */
  readonly zooKeeperError: string | null
  /** The service has deleted an instance's keys in etcd, and starts this broker to restore the instance. */
  readonly restoresInstance: boolean
}

export interface Directories {
  /** Where this node's metadata log is, or would be. */
  readonly logPath: string
  /** One of them has a meta.properties. */
  readonly isFormatted: boolean
  /** They have been those of a cluster. Those that Kafka's tool has only formatted have not. */
  readonly wasUsed: boolean
  /** The operator has given them a broker's copy of the metadata, or a recovery was interrupted. */
  readonly isRecovering: boolean
  /** null if they were used, or no storage tool has formatted them. */
  readonly format: Format | null
  /** The first directory with each marker. */
  readonly markers: Readonly<Partial<Record<MarkerKind, string>>>
  /** Present if their metadata is still in ZooKeeper. */
  readonly unmigrated: { readonly path: string; readonly reason: string } | null
  /** They have a metadata log that Kafka keeps on other nodes too. A single controller counts only other voters. */
  readonly hasSharedLog: boolean
}

/** What a node knows before it asks anybody. */
export interface NodeFacts {
  readonly settings: Settings
  readonly directories: Directories
}

/** Directories are opened, and new ones formatted, as soon as the node knows the id of its cluster. */
export interface Opened {
  /** The first directory. */
  readonly path: string
  readonly clusterId: string
}

export interface OwnLog {
  readonly kind: 'own log'
  readonly exists: boolean
  /** A broker has shown that the log lacks metadata. */
  readonly isSuperseded: boolean
}

export interface Controllers {
  readonly kind: 'controllers'
  readonly clusterId: string
  /** null while the node asks for the id. */
  readonly opened: Opened | null
}

/** The voters' etcd, as a node or the broker of a dedicated instance finds it. */
export interface Etcd {
  readonly kind: 'etcd'
  /** For messages: what to call the store, and the prefix of the cluster's keys. */
  readonly name: string
  readonly prefix: string
  /** The voters that had metadata when they formed their quorum; null for an instance's broker. */
  readonly idsWithMetadata: readonly number[] | null
  /** `importedFrom` is the id of the directory or the move whose log the cluster began with. */
  readonly cluster: { readonly clusterId: string; readonly importedFrom?: string | undefined } | null
  readonly hasLog: boolean
  /** A move from Kafka's controllers. `awaited` names the nodes that it waits for, and is null if it has a log. */
  readonly move: { readonly id: string; readonly isUnderWay: boolean; readonly awaited: string | null } | null
  /** If etcd has lost a cluster: its nodes that still run, and the brokers that offer copies of its metadata. */
  readonly survivorIds: readonly string[]
  readonly offeringIds: readonly string[]
  /** etcd has just come back, so running nodes have not had the time to announce themselves. */
  readonly isJustBack: boolean
  /** null while new directories ask for the id. */
  readonly opened: OpenedOnEtcd | null
  /** null until the rule asks for it, because that can take a read of the whole log. */
  readonly history: History | null
}

export interface OpenedOnEtcd extends Opened {
  /** They were opened as a single node's. */
  readonly isSingle: boolean
  /** The id of the directory with that node's metadata log; null if there is no log to import. */
  readonly importId: string | null
  /** This start has read that log, marked the directories, and tried to write etcd. */
  readonly hasBegunImport: boolean
  /** The id of the move for which they are marked, until their first start on etcd. */
  readonly markedFor: string | null
  /** From whom the node last had metadata; null if it has no record of any. */
  readonly lastSource: 'one controller' | 'other' | null
  /** The end of its copy of the metadata. */
  readonly copyEndOffset: number | null
}

/** How the log in etcd compares with what the nodes have seen. */
export type History =
  | { readonly is: 'current' }
  /** The node's copy has all that etcd has, or the operator has chosen it with milena.etcd.restore.offset. */
  | { readonly is: 'restorable' }
  | { readonly is: 'behind this node'; readonly loss: string }
  | { readonly is: 'behind another node'; readonly brokerId: number | undefined }

export type Store = OwnLog | Controllers | Etcd
