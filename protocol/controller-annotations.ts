// What the controller remembers about a topic, a group, a broker or the cluster beyond Kafka's own records. The
// annotations are JSON in a config of their subject, so they are written in the same batch as the change that they
// describe, and reach the next controller. No client can change them, and DescribeConfigs does not list them.

import { tryJson } from './json.ts'

export const CONTROLLER_ANNOTATIONS = 'milena.controller.notes'
/** No config: a broker sets this name to a topic's id, which gives that topic `hasDataKey` or `areKeysNoted`. */
export const ANNOTATE_DATA_KEY = 'milena.controller.notes.data.key'
const FORMAT = 1

export const MOVE_REASONS = ['rebuild', 'growth', 'balance', 'cores'] as const
export type MoveReason = (typeof MOVE_REASONS)[number]

/**
 * A reassignment that the controller has started by itself. The annotation is removed shortly after the move has ended.
 */
export interface AutomaticMove {
  readonly reason: MoveReason
  readonly from: readonly number[]
  readonly to: readonly number[]
}

/** By partition index. */
export type AutomaticMoves = Readonly<Record<string, AutomaticMove>>

/** A client, as ACLs know it. */
export interface Caller {
  readonly principal: string
  readonly clientHost: string
}

/**
 * From where a topic downloads its records. The annotations store it as `fill`, and for a repeated download as
 * `refill`.
 */
export interface DownloadSpec {
  /** The id of a restore point. */
  readonly point: string
  /** The topic's id in that point, if it has a new one now. */
  readonly sourceId?: string
  /** The topic belongs to a queue that is restored alone, whose ids begin with this now. */
  readonly idPrefix?: string
  readonly acceptsGaps?: true
  /** How many nodes are to share the partitions. */
  readonly nodeCount?: number
  /** Each partition is on the broker that is to download it. */
  readonly isPlaced?: true
  /** Only these partitions are downloaded, because they have lost their only copy. */
  readonly indexes?: readonly number[]
  /** The operator has left the topic's records out, so its logs only get their offsets. */
  readonly isSkipped?: true
  /** In `refill`: the topic holds the cluster's own state, which only the first steps of a restore can write again. */
  readonly isState?: true
}

export interface Annotations {
  /** On a topic: the moves that the controller has started by itself. */
  readonly moves?: AutomaticMoves | undefined
  /** On a topic: the brokers from which a user has taken one of its replicas or preferred leaderships. */
  readonly vacated?: readonly number[] | undefined
  /** On a topic: a user has lowered its replication factor, or has named its replicas at its creation. */
  readonly hasChosenReplicas?: true | undefined
  /** On a topic: it has got the default replication factor of a cluster that had fewer than three nodes. */
  readonly hasDefaultReplicas?: true | undefined
  /** On a topic: it comes from a restore point. */
  readonly isRestored?: true | undefined
  /** On a topic: its records are still being downloaded, so no replica may lead. */
  readonly fill?: DownloadSpec | undefined
  /** On a topic: a partition that loses its only copy is downloaded again from here. None commits on one disk. */
  readonly refill?: DownloadSpec | undefined
  /** On a topic: it was restored alone, and its retention waits for the operator. */
  readonly isUnconfirmed?: true | undefined
  /** On a topic: the replication factor that it had before it was restored with one replica. */
  readonly restoredReplicas?: number | undefined
  /** On a topic: it has been given a data key, and stays encrypted whatever its config says. */
  readonly hasDataKey?: true | undefined
  /** On the catalog's topic: every topic that has a data key has `hasDataKey`. */
  readonly areKeysNoted?: true | undefined
  /** On a topic or the cluster: a user has asked for a min.insync.replicas of 1, or has deleted the config. */
  readonly hasChosenMinIsr?: true | undefined
  /** On a topic or the cluster: its min.insync.replicas is the controller's, because no user has set one. */
  readonly hasDefaultMinIsr?: true | undefined
  /** On a broker: a user has moved its last replica away. */
  readonly isDrained?: true | undefined
  /** On a broker: the ids of the log directories that it had before it registered with none of them. */
  readonly formerDirs?: readonly string[] | undefined
  /** On a broker: those of `formerDirs` whose process has run beside the registered one, and so on another machine. */
  readonly rivalDirs?: readonly string[] | undefined
  /** On a group: who has named its dead letter topic, unless that caller may read every topic. */
  readonly deadLetterTopicBy?: Caller | undefined
  /** On a group: a super user has named its dead letter topic. */
  readonly isDeadLetterTopicTrusted?: true | undefined
  /** On a group: who has since made its dead letters carry the records' content, with the same exception. */
  readonly deadLetterCopiesBy?: Caller | undefined
}

export const NO_ANNOTATIONS: Annotations = {}

/** Annotations of another format count as none. So does other text, which Kafka's controller lets a client store. */
export function parseAnnotations(text: string | null | undefined): Annotations {
  if (text === null || text === undefined) return NO_ANNOTATIONS
  const { format, ...annotations } = tryJson(text) ?? {}
  return format === FORMAT ? annotations : NO_ANNOTATIONS
}

/** null if the annotations are empty. */
export function annotationsText(annotations: Annotations): string | null {
  const isEmpty = (value: unknown) =>
    value === undefined || (typeof value === 'object' && Object.keys(value ?? {}).length === 0)
  const kept = Object.entries(annotations).filter(([, value]) => !isEmpty(value))
  return kept.length === 0 ? null : JSON.stringify({ format: FORMAT, ...Object.fromEntries(kept) })
}
