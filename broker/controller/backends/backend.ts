// Where the cluster's metadata lives, as the assembly sees it: in this node's own log (local-backend.ts), with remote
// controllers (remote-backend.ts), or in etcd (etcd-backend.ts), which is separate or run by the voters (voters/). The
// rest of a broker is the same for all backends.

import type { PeerSecurity } from '../../../client/connection/peer-security.ts'
import type { DiskLock } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import type { Starvation } from '../../../host/scheduling/starvation.ts'
import type { LogDirectory } from '../../../storage/directory/log-directory.ts'
import type { StorageEnvironment } from '../../../storage/environment.ts'
import type { BrokerConfig } from '../../config/broker-config.ts'
import type { VoterEntry } from '../../config/controllers.ts'
import type { LOGGERS } from '../../config/loggers.ts'
import type { Properties } from '../../config/properties.ts'
import type { ControllerChannel } from '../../metadata/controller-channel.ts'
import type { MetadataLoader } from '../../metadata/loader.ts'
import type { ListenerSetup } from '../../network/listener-setup.ts'
import type { ListenerAddress } from '../../network/listeners.ts'
import type { PrivateCalls } from '../../network/peers/private-calls.ts'
import type { Controller } from '../controller.ts'
import type { EtcdStatusPoll } from './etcd/status-poll.ts'
import type { CopyMark } from './metadata-copy.ts'
import type { SeenMetadata } from './seen-metadata.ts'
import type { Startup } from './startup.ts'
import type { StartupCheck } from './startup-check.ts'
import type { VoterAccess } from './voters/access.ts'
import type { VoterCheck } from './voters/member/check.ts'

export interface NodeContext {
  readonly host: Host
  readonly properties: Properties
  readonly config: BrokerConfig
  readonly nodeId: number
  readonly hostOf: (part: keyof typeof LOGGERS) => Host
  /** Shutdown hooks; they run in reverse order. */
  readonly shutdownHooks: (() => void | Promise<void>)[]
  readonly startup: Startup
  readonly starvation: Starvation
  readonly listeners: ListenerSetup
  readonly masterKey: { readonly isConfigured: boolean }
  /** For connections to the listener with this name on other nodes. */
  readonly peerSecurity: (listener: string) => PeerSecurity
}

/** Where the metadata log is: one of log.dirs, or a directory of its own, which is then locked here. */
export interface MetadataDirectory {
  readonly path: string
  readonly directoryId: string
  /** False for a separate metadata directory: log.dirs may have changed, so its log is scanned at every start. */
  readonly wasCleanShutdown: boolean
  readonly lock: DiskLock | null
}

export interface NodeStorage {
  readonly environment: StorageEnvironment
  /** The log directories that are online. */
  readonly directories: readonly LogDirectory[]
  /** The directory with the metadata log, or the first one if the metadata log has its own directory. */
  readonly first: LogDirectory
  /** null on a node that keeps no metadata log. */
  readonly metadata: MetadataDirectory | null
  readonly clusterId: string
}

export interface NodeEndpoints {
  /** The listeners for clients, as advertised; at least one on a broker. */
  readonly advertised: readonly ListenerAddress[]
  readonly controllerListener: ListenerAddress | null
}

export interface MetadataBackend {
  /** Whether the metadata log is on this node's disks. */
  readonly isLocal: boolean
  /** Asking may create a cluster in etcd, so a node whose directories have a cluster id must not ask. */
  readonly asksOthersForClusterId?: true
  /** The id that new log directories take; null for a new random one. Called before any directory is opened. */
  clusterIdForNewDirectories(): Promise<string | null>
  /** Called once the log directories are locked and the ports bound. Throws if they belong to another cluster. */
  open(storage: NodeStorage, endpoints: NodeEndpoints): Promise<OpenBackend>
}

export interface OpenBackend {
  readonly seen: SeenMetadata
  /** Why this node may be serving the wrong metadata; null if no other node has said so. */
  readonly staleReason?: () => string | null
  readonly channel: ControllerChannel
  /** The controller in this process, while this node has that role. Looked up for each request of another broker. */
  readonly activeController: () => Controller | null
  /** The error for the operator when the metadata cannot be read, written or served. */
  readonly errorOf: (kind: 'unwritable' | 'unserved', reason: string) => Error
  /** Lets this node's controller call brokers, and lets nodes tell each other of a new controller without etcd. */
  usePeers?(calls: PrivateCalls): void
  /** Present if any node may become the controller. */
  readonly elected?: ElectedBackend
  /** Present if the controller is another node, for good. */
  readonly copy?: MetadataCopy
  /** Present if this node is the controller, for good, and other brokers can reach it. */
  readonly startupCheck?: Pick<StartupCheck, 'held' | 'failure'>
}

/** A node's copy of the metadata, by which it notices that the original has lost records. */
export interface MetadataCopy {
  /** What the operator can do about a log that lacks committed records. */
  readonly lossAdvice: () => string
  /** Begins to keep the copy, and to take part in elections if there are any. */
  start(metadata: MetadataLoader): void
}

export interface ElectedBackend extends MetadataCopy {
  /** The listener at which other brokers reach this node as the controller; null if it never has that role. */
  readonly listenerName: string | null
  /** Empty unless voters run the etcd. */
  readonly voters: readonly VoterEntry[]
  /** These two are present if they do. */
  readonly voterAccess: VoterAccess | undefined
  readonly shareVoters: (() => Promise<string>) | undefined
  /** Asks now whether each voter votes, or only the one with this id. Empty if there is no such voter. */
  readonly checkVoters: (nodeId?: number) => Promise<VoterCheck[]>
  readonly statusPoll: EtcdStatusPoll
  /** Why this node cannot use the store; null if it can. */
  readonly problem: () => string | null
  /** How far the nodes that refuse the stored metadata have seen it. Rejects with EtcdError. */
  readonly offeredPositions: () => Promise<CopyMark[]>
  /** To be called once the listener serves. */
  onReachable(): void
  /** Leaves the controller's role to the other nodes. The channel fails from here on. */
  withdraw(): Promise<void>
  /** Deletes all keys of another cluster in the same store. */
  removeCluster(name: string): Promise<void>
}
