// A condition is something that can be wrong, and a check finds the subjects for which its conditions hold.

import type { TimeBudget } from '../../host/scheduling/coroutines.ts'
import type { MetadataImage } from '../metadata/image.ts'
import type { ProblemSources, ServiceFindings } from './sources.ts'

/** `critical`: clients fail, or data is at risk now. `warning`: that will follow, or redundancy is reduced. */
export type Severity = 'critical' | 'warning'

/** The texts are shown to every caller, and make up the runbook. Commands and properties are in backticks. */
export interface Condition {
  readonly severity: Severity
  /** A sentence without its full stop, such as "Partitions have no leader". */
  readonly title: string
  /** What it means for clients and data. */
  readonly meaning: string
  readonly remedy: string
  /** The page that says more, from docs/, such as `guides/cluster.md#faults`. */
  readonly manual?: string
  /** What a finding's `count` counts, in the singular. */
  readonly unit?: string
  /** A finding is listed once it has lasted this long. The default is 0. */
  readonly afterMs?: number
  /** Whether several nodes find the same thing. Otherwise each finds its own share, and their counts are added up. */
  readonly isSeenByAll?: boolean
  /** Whether a detail never names another topic or group, so that Describe on the cluster is enough to see it. */
  readonly hasPlainDetail?: boolean
  /** Whether it says that other problems may be missing from the list. */
  readonly isUnchecked?: boolean
  /** What stops working while it holds. A problem that needs one of these is listed as its consequence (causes.ts). */
  readonly breaks?: readonly Resources[]
  /** The resources whose failure would explain it, the likeliest first. */
  readonly needs?: readonly Resources[]
  /** Whether it is one node's experience of something else, so that the list names the nodes that have found it. */
  readonly isObservation?: boolean
  /** The service that a node has failed to use. If other nodes can use it, the list blames that node (contacts.ts). */
  readonly service?: (problem: Problem) => string
  /** Its heading in the runbook, to which released alerts link. The default is the title. */
  readonly section?: string
  /** Its rules in deploy/monitoring/alerts.yaml. Without any, the general rule for its severity covers it. */
  readonly alerts?: readonly string[]
}

/** What the node that collects the list knows of the cluster. */
export interface Topology {
  readonly image: MetadataImage
  /** The last controller that this node has known, or -1. */
  readonly controllerId: number
}

/** Names what a problem breaks or needs (resources.ts). */
export type Resources = (problem: Problem, topology: Topology) => readonly string[]

export const SUBJECT_TYPES = [
  'cluster',
  'node',
  'voter',
  'quorum',
  'bucket',
  'mirror',
  'instance',
  'topic',
  'group',
] as const

/**
 * A caller must be allowed to describe the topic or the group, to alter the cluster for a dedicated instance, and to
 * describe the cluster for any other type. The topics and groups of a queue go by their Kafka names here, and get the
 * queue's names when they are shown.
 */
export interface Subject {
  readonly type: (typeof SUBJECT_TYPES)[number]
  /** An id or a name. It is empty for the cluster, the quorum and the bucket. */
  readonly id: string
}

export const CLUSTER: Subject = { type: 'cluster', id: '' }
export const nodeSubject = (nodeId: number): Subject => ({ type: 'node', id: String(nodeId) })
export const topicSubject = (id: string): Subject => ({ type: 'topic', id })

/** Findings with the same name, subject, topic and part are one problem, whose count is the sum of theirs. */
export interface Finding<Name extends string = string> {
  readonly name: Name
  readonly subject: Subject
  /** The topic in which a group or a mirror has the problem. A caller must be allowed to describe it too. */
  readonly topic?: string
  /** Tells the problems of one subject apart: a directory, a listener or a job. It names no resource of a user. */
  readonly part?: string
  readonly count?: number
  /** The reason or the error. It can name anything, so by default only those who may alter the cluster see it. */
  readonly detail?: string
  /** For how long this has held, if the check knows. Otherwise it counts from when it was first found. */
  readonly forMs?: number
  /** Replaces the condition's severity. */
  readonly severity?: Severity
}

export type Findings<Name extends string = string> = Iterable<Finding<Name>> | Promise<Iterable<Finding<Name>>>

/** Conditions that are found in one pass. */
export interface Check<Name extends string = string> {
  /** What is checked, such as "the disks". */
  readonly what: string
  /** By their names, in snake case. A released name is never changed. */
  readonly conditions: Readonly<Record<Name, Condition>>
  /**
   * Is called once on each broker, and may keep state. The function that it returns finds all that holds now. That
   * runs every 10 s, at most once a second for callers, and never twice at once. If it throws or takes more than 3 s,
   * that is listed as a problem beside its last findings.
   */
  start(sources: ProblemSources, budget: TimeBudget): () => Findings<NoInfer<Name>>
}

/** Lets the compiler verify that a check finds only its own conditions. */
export const check = <Name extends string>(definition: Check<Name>): Check<Name> => definition

export interface Problem extends Required<Omit<Finding, 'forMs'>> {
  /** In the cluster's list, a cause is critical also if one of its consequences is. */
  readonly severity: Severity
  readonly sinceMs: number
  /** The name of the problem from which this one follows, and which itself follows from none. It may be empty. */
  readonly cause: string
  /** The brokers that have found it. The finished list has them only for an observation. */
  readonly observers: readonly number[]
  readonly condition: Condition
}

const MAX_DETAIL_LENGTH = 1000

export function problemOf(condition: Condition, finding: Finding, sinceMs: number): Problem {
  const { name, subject, topic = '', part = '', count = 0, severity = condition.severity } = finding
  const detail = finding.detail?.slice(0, MAX_DETAIL_LENGTH) ?? ''
  return { name, severity, subject, topic, part, count, detail, sinceMs, cause: '', observers: [], condition }
}

/**
 * Critical problems come first, and within a severity the causes. Neither method rejects: what could not be checked is
 * a problem in the list. The checks run after the call, unless the last list is younger than `maxAgeMs`.
 */
export interface ProblemLists {
  readonly ofService: ServiceFindings
  /** What this node finds. */
  ofNode(maxAgeMs?: number): Promise<Problem[]>
  /** What all nodes find. It needs no controller. */
  ofCluster(maxAgeMs?: number): Promise<Problem[]>
}
