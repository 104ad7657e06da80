// What an operator tells a broker about a mirror, and what the broker reports. All of it is plain JSON. The optional
// members of settings are those that release 0.4 did not store.

/** Stands for a name that the caller may not describe. */
export const HIDDEN_NAME = '(hidden)'

export interface MirrorSettings {
  /** The source's bootstrap addresses, as HOST:PORT. */
  readonly source: readonly string[]
  /** Topic names, in which `*` stands for any text. An empty list selects all users' topics. */
  readonly topics: readonly string[]
  readonly exclude: readonly string[]
  /** The ids of groups to copy besides those that the source lists. */
  readonly groups?: readonly string[]
  readonly copiesAcls: boolean
  /** Prefixed and wildcard ACLs are copied as they are. This needs `copiesAcls`, and a mirror of all topics. */
  readonly copiesAclPatterns?: boolean
  readonly copiesQuotas?: boolean
  /** Bytes per second for the whole mirror, or null for no limit. */
  readonly throttle: number | null
  /** With null, a topic gets this cluster's default, or its source's factor if that is higher and fits. */
  readonly replicationFactor: number | null
  /** Configs for the topics that the mirror creates. They take precedence over the source's. */
  readonly configs: Readonly<Record<string, string>>
}

/** `moreGroups` are added to the `groups`, whereas any other member replaces its setting. */
export type MirrorChanges = Partial<MirrorSettings> & { readonly moreGroups?: readonly string[] }

export interface MirrorNames {
  readonly topics: readonly string[]
  readonly groups: readonly string[]
}

/** Known trouble, at which a planned promotion stops until it is removed or accepted. */
export interface MirrorObstacle {
  readonly type: 'topic' | 'group'
  readonly name: string
  /** The trouble and its remedy. It names no topic and no group. */
  readonly message: string
  /** It may end without an operator, when the sessions of stopped clients expire. */
  readonly mayPass: boolean
}

/** An `error` is something that does not move, a `warning` may need an operator, and a `note` needs none. */
export interface MirrorFinding {
  readonly level: 'error' | 'warning' | 'note'
  /** Such as `topic orders`. */
  readonly subject: string
  readonly message: string
}

export interface MirrorCheck {
  readonly sourceClusterId: string
  /** The topics that the mirror would copy. */
  readonly topics: readonly string[]
  /** The source's groups that have offsets in those topics. */
  readonly groups?: readonly string[]
  readonly partitionCount: number
  /** The bytes of one replica of each partition, or null if the source does not tell. */
  readonly size: number | null
  readonly findings: readonly MirrorFinding[]
}

/** `failed`: a partition cannot go on without an operator, or a change at the source. */
export type MirrorState = 'mirroring' | 'paused' | 'failed' | 'promoting' | 'promoted'

export interface AbortedAtPromotion {
  readonly partition: number
  /** The producer's id at the source, in decimal. */
  readonly producerId: string
  readonly firstOffset: number
}

/** An offset is null while its broker does not respond. */
export interface MirroredPartitionStatus {
  readonly partition: number
  /** The records below this offset are committed in this cluster. */
  readonly endOffset: number | null
  readonly sourceStartOffset: number | null
  readonly sourceEndOffset: number | null
  /** The end of the copied records, once the topic is promoted. */
  readonly cutOffset: number | null
  /** The offsets that remain to be copied. */
  readonly lag: number | null
  /** The offsets that the source has beyond the cut. */
  readonly lateCount: number
  /** The offsets that the source deleted before they were copied. */
  readonly lostCount: number
  readonly mayLackTombstones: boolean
  readonly isFailed: boolean
  /** Why nothing is copied at present. */
  readonly problem: string | null
  /** Where the copy may differ from the source. */
  readonly warnings: readonly string[]
}

export interface MirroredTopicStatus {
  readonly name: string
  readonly state: MirrorState
  /** What a promotion waits for. */
  readonly waitingFor: string | null
  /** Its promotion has stopped at some of the mirror's obstacles. */
  readonly hasObstacles?: boolean
  readonly aborted: readonly AbortedAtPromotion[]
  readonly partitions: readonly MirroredPartitionStatus[]
}

export interface MirrorStatus {
  readonly name: string
  readonly state: MirrorState | 'deleting'
  /** A mirror can be paused while its state is `failed` or `promoting`. */
  readonly isPaused: boolean
  readonly settings: MirrorSettings
  /** How the brokers log in to the source, without any secret. */
  readonly login: string
  readonly sourceClusterId: string
  readonly createdAtMs: number
  /** These three are null unless the lag of every partition is known. `progress` goes from 0 to 1. */
  readonly lag: number | null
  readonly progress: number | null
  /** It is also null while the lag does not shrink. */
  readonly timeLeftMs: number | null
  /** What concerns no single partition, such as a topic whose name is taken. */
  readonly findings: readonly MirrorFinding[]
  readonly topics: readonly MirroredTopicStatus[]
  /** The topics that are left out of `topics`, because the caller may not describe them. */
  readonly hiddenTopicCount?: number
  /** The source's groups whose offsets have arrived. */
  readonly groups?: readonly string[]
  readonly obstacles?: readonly MirrorObstacle[]
}

/** Each operation reads the members that it needs. broker/mirror/operations.ts describes them. */
export interface MirrorRequest {
  readonly name?: string
  readonly settings?: MirrorChanges
  /** A StoredLogin. */
  readonly login?: unknown
  /** The topics to promote, or null for all. */
  readonly topics?: readonly string[] | null
  readonly force?: boolean
  /** The names of the obstacles that a planned promotion may pass, in which `*` stands for any text. */
  readonly accept?: MirrorNames
}

export interface MirrorResults {
  readonly check: MirrorCheck
  readonly create: MirrorCheck
  readonly update: null
  readonly pause: null
  readonly resume: null
  /** The names of the topics. The promotion goes on after the response. */
  readonly promote: readonly string[]
  readonly cancelPromotion: null
  readonly delete: null
  readonly describe: MirrorStatus
  readonly list: readonly MirrorStatus[]
}

/** `refused`: the request is valid, but the source or this cluster is in no state for it. */
export type MirrorErrorReason = 'invalid' | 'unknown' | 'exists' | 'refused' | 'denied' | 'unavailable'

export class MirrorError extends Error {
  override readonly name = 'MirrorError'
  readonly reason: MirrorErrorReason

  constructor(reason: MirrorErrorReason, message: string) {
    super(message)
    this.reason = reason
  }
}
