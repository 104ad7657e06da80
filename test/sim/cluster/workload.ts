// What the cluster campaign needs of a workload. A new one is a row in the campaign's table.

import { strict as assert } from 'node:assert'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { FaultyCluster } from '../faulty-cluster.ts'
import type { ClientSetting, Pace } from '../lasting-client.ts'
import { creatableTopic, type Placement } from '../placement.ts'
import type { CommittedLogs } from './replica-audit.ts'

export interface Stage {
  readonly cluster: FaultyCluster
  readonly placement: Placement
  readonly pace: Pace
  readonly isWithinModel?: boolean
}

export interface Workload {
  /** The events that an operation takes, if more than a produce does. Faults must be able to hit each step. */
  readonly eventsPerOperation?: number
  /** May stop the clients at a step that faults rarely meet by chance. They go on once the next fault has begun. */
  lineUp?(burst: () => Promise<void>): Promise<(() => void) | undefined>
  /** Throws what a client has found wrong so far. */
  check(): void
  /** The faults have ended. Runs the simulation until the clients have made progress and have nothing pending. */
  drain(): Promise<void>
  /** Compares what the clients were told with what all replicas hold. Returns counts for the report. */
  verify(logs: CommittedLogs): Record<string, number>
  /** Offsets of this topic below the one returned may have been deleted. With Infinity, the topic is not read. */
  keptOffset?(topic: string): number
}

/** Creates its topics on a healthy cluster, and starts its clients. */
export interface StartWorkload {
  (stage: Stage): Promise<Workload>
  /** The broker properties that it needs. */
  readonly properties?: Readonly<Record<string, string>>
  /** The faults under which it keeps only some of its promises, so that a run within the model has none of them. */
  readonly faultsBeyondModel?: readonly string[]
}

export function clientSetting({ cluster, pace }: Stage, name: string): ClientSetting {
  return { name, host: cluster.applicationHost, broker: cluster.bootstrap, pace }
}

const CLEANUP_POLICIES: Readonly<Record<string, string>> = {
  __consumer_offsets: 'compact',
  __transaction_state: 'compact',
}

/** Takes partition counts by topic name. Topics that exist already are left as they are. */
export async function createTopics({ cluster, placement }: Stage, counts: Record<string, number>): Promise<void> {
  const topics = Object.entries(counts).map(([name, count]) => {
    const configs = [{ name: 'cleanup.policy', value: CLEANUP_POLICIES[name] ?? 'delete' }]
    return { ...creatableTopic(name, count, placement), configs }
  })
  const client = await cluster.connect(1)
  const response = await client.request('CreateTopics', 7, { topics, timeoutMs: 30_000, validateOnly: false })
  client.close()
  for (const { name, errorCode } of response.topics) {
    if (errorCode !== ErrorCode.TOPIC_ALREADY_EXISTS) assert.equal(errorCode, ErrorCode.NONE, `${name} is created`)
  }
}
