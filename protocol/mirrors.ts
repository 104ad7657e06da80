// What an operator tells a broker about a mirror, and what the broker reports. All of it is plain JSON.

export interface MirrorSettings {
  /** The source's bootstrap addresses, as HOST:PORT. */
  readonly source: readonly string[]
  /** Topic names, in which `*` stands for any text. An empty list selects all users' topics. */
  readonly topics: readonly string[]
  readonly exclude: readonly string[]
  readonly copiesAcls: boolean
  /** Bytes per second for the whole mirror, or null for no limit. */
  readonly throttle: number | null
  /** With null, a topic gets this cluster's default, or its source's factor if that is higher and fits. */
  readonly replicationFactor: number | null
  /** Configs for the topics that the mirror creates. They take precedence over the source's. */
  readonly configs: Readonly<Record<string, string>>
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
}

/** Each operation reads the members that it needs. broker/mirror/operations.ts describes them. */
export interface MirrorRequest {
  readonly name?: string
  readonly settings?: Partial<MirrorSettings>
  /** A StoredLogin. */
  readonly login?: unknown
  /** The topics to promote, or null for all. */
  readonly topics?: readonly string[] | null
  readonly force?: boolean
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
export type MirrorErrorReason = 'invalid' | 'unknown' | 'exists' | 'refused' | 'unavailable'

export class MirrorError extends Error {
  override readonly name = 'MirrorError'
  readonly reason: MirrorErrorReason

  constructor(reason: MirrorErrorReason, message: string) {
    super(message)
    this.reason = reason
  }
}
