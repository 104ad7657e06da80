// What an operator can ask about a cluster's restore points, as JSON. Times are in epoch milliseconds.

/** The cluster has this config while a restore awaits its confirmation. */
export const UNCONFIRMED_CONFIG = 'milena.remote.unconfirmed'

export interface PointSummary {
  readonly id: string
  readonly timeMs: number
  /** Everything up to this time is in the point. It is before `timeMs` for a partial point, and null if unknown. */
  readonly completeMs: number | null
  /** Why it is not thinned out: an operator has taken it, or it is the last before a topic's deletion or purge. */
  readonly pin: 'manual' | 'deletion' | 'purge' | null
  /** The bytes that a restore leaves in the bucket, and those that it downloads; null for a point of format 1. */
  readonly tieredSize: number | null
  readonly downloadSize: number | null
  /** The status's `damage`, on the newest point of a running cluster. The cluster checks no other. */
  readonly damage?: string
  /** What a restore of it would lack although nobody has excluded that, in words. Absent if there is nothing. */
  readonly omissions?: readonly string[]
}

export const isComplete = ({ timeMs, completeMs, omissions }: PointSummary): boolean =>
  completeMs === timeMs && omissions === undefined

export interface PointTopic {
  readonly name: string
  readonly partitionCount: number
  readonly size: number
  /** Those whose records are saved. */
  readonly partitions: readonly { readonly partition: number; readonly start: number; readonly end: number }[]
}

export interface PointQueue {
  readonly id: string
  readonly name: string
  readonly project: string
  readonly groupIds: readonly string[]
  /** The point's topics with its jobs, delayed jobs and dead letters. The numbers are their sums. */
  readonly topics: readonly string[]
  readonly partitionCount: number
  readonly savedPartitionCount: number
  readonly size: number
}

/** What a disaster would lose right now. Only a caller that may alter the cluster gets names and messages. */
export interface BackupStatus {
  /** null if there is no complete restore point. */
  readonly ageMs: number | null
  /** The age that a healthy cluster with these settings does not exceed. */
  readonly expectedAgeMs: number
  readonly problem: string | null
  readonly unsavedTopicCount: number
  readonly unsavedTopics: readonly string[]
  /** What the bucket has lost of the newest point, or why that cannot be read, until it is repaired. */
  readonly damage?: string | undefined
  /** The damage is an object that the bucket has, but does not return. */
  readonly isUnreadable?: true
  /** The bucket is not the one that the cluster has used, or has been emptied. */
  readonly isMarkerLost?: boolean | undefined
  /**
   * When the cluster last finished checking its backup. Absent before that.
   */
  readonly checkedMs?: number | undefined
  /** The bytes that a restore of the newest point downloads; absent if that is unknown. */
  readonly downloadSize?: number | undefined
  /** The dedicated instances that a restore would lack. */
  readonly instanceCount: number
  readonly hasMasterKey: boolean
  readonly restore: 'unconfirmed' | 'rehearsal' | null
}

/** Keeps the names that `isVisible` admits. The problem's message can name any topic. */
export const redacted = (status: BackupStatus, isVisible: (topic: string) => boolean): BackupStatus => ({
  ...status,
  unsavedTopics: status.unsavedTopics.filter(isVisible),
  problem: status.problem && 'restore points fail',
  damage: status.damage && plainDamage(status),
})

/** The damage without any name. */
export const plainDamage = ({ isUnreadable }: Pick<BackupStatus, 'isUnreadable'>): string =>
  isUnreadable ? 'the backup cannot be read' : 'the bucket has lost objects of the backup'

/** An id or a time. Without a zone, the machine's would decide which point a time means. */
export const isPointName = (text: string): boolean =>
  /^\d+$/.test(text) || (/^\d{4}-\d\d-\d\dT.+(Z|[+-]\d\d:\d\d)$/.test(text) && !Number.isNaN(Date.parse(text)))

/** Where a verification goes on: at an offset of the point's n-th manifest or pack. */
export interface VerifyCursor {
  readonly manifest: number
  readonly offset: number
}

export interface VerifyStep {
  readonly point: string
  /** The bytes of this step, and about those of all steps. */
  readonly size: number
  readonly totalSize: number
  readonly faults: readonly { readonly topic: string; readonly partition: number; readonly fault: string }[]
  /** null at the end. */
  readonly cursor: VerifyCursor | null
}

/** What a restored cluster would delete once it is confirmed. */
export interface PendingDeletions {
  readonly topics: readonly {
    readonly name: string
    readonly retentionMs: number
    /** The offsets that are older than `retention.ms`, of `offsetCount`; null if the topic cannot be read. */
    readonly expiredCount: number | null
    readonly offsetCount: number | null
    /** The bytes above `retention.bytes`. */
    readonly excessSize: number
  }[]
  /** The topics that were restored, and have been deleted since. */
  readonly deletedTopics: readonly string[]
  readonly points: readonly PointSummary[]
  /** Present if the metadata was rolled back, or a bucket was adopted. */
  readonly setBack?: RollbackDeletions
  /** Present if the node has waited for other nodes since its start, and no restore awaits a confirmation. */
  readonly awaitsNodes?: true
  /** Present if only single topics were restored. */
  readonly restoredTopics?: readonly string[]
  /** Those that were restored with the cluster. `deletions` is null until an instance has reported them. */
  readonly instances?: readonly { readonly id: string; readonly deletions: InstanceDeletions | null }[]
}

/** The sums of an instance's own `PendingDeletions`. The names of its topics belong to its project. */
export interface InstanceDeletions {
  readonly topicCount: number
  readonly expiredCount: number | null
  readonly excessSize: number
}

export interface RollbackDeletions {
  readonly hasBucket: boolean
  readonly compactedTopics: readonly string[]
  /** They would lose the records below their source's start. */
  readonly mirroredTopics: readonly string[]
  /** The bucket has records of them, but their settings turn tiering or backups off. */
  readonly unsavedTopics: readonly string[]
  /** The catalog or the bucket has these, and the metadata does not. Only a restore point knows their names. */
  readonly unknownTopics: readonly {
    readonly id: string
    readonly name: string | null
    readonly hasDataKey: boolean
    readonly isInBucket: boolean
  }[]
}

export interface TopicRestore {
  /** Its name in the restore point, and the one that it gets. */
  readonly topic: string
  readonly name: string
  /** An id or a time; null for the newest point that has the topic. */
  readonly point: string | null
  readonly acceptsGaps: boolean
  readonly validateOnly: boolean
}

export interface RestoredTopic {
  readonly name: string
  readonly point: PointSummary
  readonly partitionCount: number
  readonly size: number
}

export interface QueueRestore extends Omit<TopicRestore, 'topic' | 'name'> {
  /** Its name or its id in the restore point. */
  readonly queue: string
  /** The name of its project; null for any. */
  readonly project: string | null
  /** null keeps its name. */
  readonly name: string | null
}

export interface RestoredQueue extends Omit<RestoredTopic, 'partitionCount'> {
  readonly id: string
  readonly project: string
  readonly topics: readonly string[]
}

/** The definition of a restored queue has this until its topics are served. */
export interface QueueDownload {
  readonly point: string
  /** The queue's id in that point. */
  readonly savedId: string
  /** For `restoredName`. */
  readonly idPrefix: string
  readonly acceptsGaps: boolean
}

const UUID_LENGTH = 36

/** The names of a queue's topics and groups end in a UUID. A restore replaces its first half with a random prefix. */
export const restoredName = (name: string, idPrefix: string): string =>
  name.slice(0, -UUID_LENGTH) + idPrefix + name.slice(idPrefix.length - UUID_LENGTH)

/** Offsets that a restore has left out, because the bucket lacks their records. */
export interface RestoreGap {
  readonly topic: string
  readonly partition: number
  readonly firstOffset: number
  readonly lastOffset: number
  /** The transactions that were open there. They are aborted, because their markers may be lost. */
  readonly abortedCount: number
}

export interface RestoreProgress {
  /** Those that are not served yet, and those that take no writes with acks=all until they have more replicas. */
  readonly topics: readonly {
    readonly name: string
    readonly point: string
    readonly size: number
    readonly doneSize: number
    readonly problem: string | null
    /** Is set once the topic is downloaded. It then has no point and no sizes. */
    readonly partitionsAwaitingReplicas?: number
    /** The restore has done all that it can: the topic's min.insync.replicas needs a node that is down. */
    readonly lacksNodes?: true
  }[]
  /** For the slowest broker, at its speed so far; null while something is waited for. */
  readonly leftMs: number | null
  readonly gaps: readonly RestoreGap[]
  /** Is set if some topics had more replicas than the cluster has nodes. */
  readonly shortage?: {
    readonly nodeCount: number
    readonly topicCount: number
    /** How many of those have a min.insync.replicas above `nodeCount`. */
    readonly belowMinIsrCount: number
  }
}

export interface BackupRequest {
  /** An id or a time. By default the newest point. */
  readonly point?: string | null
  /** For `list`: only the points that have this topic or queue. For `progress` and `saved`: only this topic. */
  readonly topic?: string | null
  readonly cursor?: VerifyCursor | null
}

export interface BackupResults {
  /** null if the broker has no bucket. */
  status: BackupStatus | null
  list: readonly PointSummary[]
  describe: PointSummary & {
    readonly topics: readonly PointTopic[]
    /** Absent from a node of release 0.8. */
    readonly queues?: readonly PointQueue[]
    readonly groupCount: number
    /** Otherwise the cluster only tiers, and drops the point within minutes unless it is pinned. */
    readonly isBackup: boolean
  }
  /** The newest point; null without a bucket or a point. */
  saved: BackupResults['describe'] | null
  verify: VerifyStep
  take: PointSummary & { readonly lacking: readonly string[] }
  startOver: BackupResults['take']
  /** null if no restore awaits its confirmation. */
  pending: PendingDeletions | null
  confirm: null
  progress: RestoreProgress
}

export class BackupError extends Error {
  override readonly name = 'BackupError'
}

export class NoSuchPoint extends BackupError {}
