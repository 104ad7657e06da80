// Puts the replica manager together with what it drives: log placement, replica fetchers and ISR changes.

import type { Host } from '../../host/host.ts'
import type { LogDirectory } from '../../storage/directory/log-directory.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { CONSTANTS } from '../config/constants.ts'
import type { ControllerChannel } from '../metadata/controller-channel.ts'
import type { MetadataImage } from '../metadata/image.ts'
import type { PrivateCalls } from '../network/peers/private-calls.ts'
import type { PeerRouter } from '../network/peers/router.ts'
import { LeaderRecovery } from './elections/leader-recovery.ts'
import { serveDurableReports } from './follower/durable-reports.ts'
import { connectEarlierProducers } from './follower/earlier-producers.ts'
import { describeLeader, servePurgedOffsets } from './follower/leader-description.ts'
import { ReplicaFetchers } from './follower/replica-fetchers.ts'
import { connectUploadCheck } from './follower/uploaded-records.ts'
import { type HandOverOptions, handOverBefore, serveHandOvers } from './leader/hand-over-requests.ts'
import { IsrChanges } from './leader/isr-changes.ts'
import { LogPlacement } from './log-dirs/log-placement.ts'
import type { Partition } from './partition.ts'
import { LogCopies } from './repair/log-copy.ts'
import { PurgeHolds } from './repair/purge-holds.ts'
import { ReplicaRepairs } from './repair/replica-repairs.ts'
import { ReplicaManager } from './replica-manager.ts'

export interface ReplicasOptions {
  readonly host: Host
  readonly config: BrokerConfig
  readonly metadata: { readonly image: MetadataImage }
  readonly channel: Pick<ControllerChannel, 'send' | 'isKafka'>
  readonly router: PeerRouter
  readonly calls: PrivateCalls
  /** This broker's id and current epoch. */
  readonly sender: () => { readonly brokerId: number; readonly brokerEpoch: bigint }
  readonly directories: readonly LogDirectory[]
  /** The entries of log.dirs that could not be opened. */
  readonly offlineReasons: ReadonlyMap<string, string>
}

export function createReplicaManager(options: ReplicasOptions): ReplicaManager {
  const { host, config, metadata, channel, router, calls, sender, directories, offlineReasons } = options
  const { nodeId } = config
  const find = (topicId: string, index: number): Partition | undefined => replicas.partitionById(topicId, index)
  const placement = new LogPlacement({
    nodeId,
    host,
    directories,
    offlineReasons,
    assignReplicas: (assigned) => channel.send('AssignReplicasToDirs', { ...sender(), directories: assigned }),
    isCordoned: (path) => config.isCordoned(path),
    moveBytesPerSecond: () => config.rate('replica.alter.log.dirs.io.max.bytes.per.second'),
    isRestored: () => !config.confirmation.mayDelete('stray logs'),
    metadataVersion: () => metadata.image.metadataVersion,
    isControllerKafka: () => channel.isKafka === true,
  })
  const fetchers = new ReplicaFetchers({ host, config, metadata, router, calls, sender })
  serveDurableReports(calls, find)
  const handOvers: HandOverOptions = { host, metadata, find }
  serveHandOvers(calls, handOvers)
  const isrChanges = new IsrChanges({
    host,
    sender,
    send: (request) => channel.send('AlterPartition', request),
    prepare: (proposer) => (channel.isKafka ? handOverBefore(handOvers, proposer) : null),
  })
  const holds = new PurgeHolds({ host, calls, find })
  const copies = new LogCopies({ host, placement, find })
  const repairs = new ReplicaRepairs({
    copies,
    holds,
    ...options,
    nodeId,
    placement,
    maxBytesPerSecond: () => CONSTANTS.repairBytesPerSecond,
  })
  const recovery = new LeaderRecovery({
    ...options,
    placement,
    nodeId,
    isControllerKafka: () => channel.isKafka === true,
    find,
  })
  const replicas: ReplicaManager = new ReplicaManager({
    recovery,
    copies,
    isUploaded: connectUploadCheck(calls, find),
    describeLeader: (...asked) => describeLeader({ ...options, replicas }, ...asked),
    earlierProducersAt: connectEarlierProducers(calls, metadata, find),
    nodeId,
    host,
    config,
    metadata,
    placement,
    fetchers,
    isrChanges,
    repairs,
  })
  servePurgedOffsets(calls, find)
  config.onLogConfigChange((topics) => replicas.refreshConfigs(topics))
  return replicas
}
