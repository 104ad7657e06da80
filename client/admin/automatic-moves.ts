// The reassignments that Milena's controller has started by itself. They give way to a user's, and block no command.

import { CONTROLLER_ANNOTATIONS, type MoveReason, parseAnnotations } from '../../protocol/controller-annotations.ts'
import type { KafkaClient } from '../kafka-client.ts'
import { partitionKey } from '../partitions.ts'
import type { Move } from '../planner/layout.ts'
import { describeTopicConfigs } from './configs.ts'

export interface AutomaticMove extends Move {
  readonly reason: MoveReason
}

/** By partitionKey. A move is listed for a moment after it has ended. Kafka reports none. */
export async function describeAutomaticMoves(client: KafkaClient, topics: readonly string[]) {
  const found = new Map<string, AutomaticMove>()
  for (const [topic, entries] of await describeTopicConfigs(client, [...new Set(topics)], {
    keys: [CONTROLLER_ANNOTATIONS],
  })) {
    const { moves = {} } = parseAnnotations(entries.find(({ name }) => name === CONTROLLER_ANNOTATIONS)?.value)
    for (const [index, annotated] of Object.entries(moves)) {
      const move = { ...annotated, topic, partition: Number(index) }
      found.set(partitionKey(move), move)
    }
  }
  return found
}
