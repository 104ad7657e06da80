// The scenarios that `--sample` runs: nearly every scripted one, the first seed of each random walk, and the generated
// requests of the most used APIs. The choice is fixed, so that a commit always gets the same result.

import type { ApiName } from '../../protocol/apis.ts'
import { OLD } from './old/scenarios.ts'
import { FIRST_SEED, WALK } from './random/scenarios.ts'
import { firstScenarios } from './scenarios/every.ts'

const SAMPLED_APIS: readonly ApiName[] = [
  'Produce',
  'Fetch',
  'ListOffsets',
  'Metadata',
  'CreateTopics',
  'OffsetCommit',
  'ConsumerGroupHeartbeat',
  'EndTxn',
  'ShareFetch',
]

/** Each waits for Kafka for over a minute. */
const TOO_LONG: readonly string[] = ['shareAcknowledging', 'shareAcknowledgingFetches']

/** Each waits for several requests to which Kafka 3.9 never responds. The other old scenarios are short. */
const WAIT_FOR_SILENCE: readonly string[] = [`${OLD}every: Produce`, `${OLD}every: WriteTxnMarkers`]

export function isInSample(scenario: string): boolean {
  if (TOO_LONG.includes(scenario)) return false
  if (scenario.startsWith(WALK)) return scenario.endsWith(` ${FIRST_SEED}`)
  // These create the internal topics, on which later scenarios depend.
  if (scenario in firstScenarios) return true
  if (scenario.startsWith(OLD)) return !WAIT_FOR_SILENCE.includes(scenario)
  const api = /every: (\w+)$/.exec(scenario)?.[1]
  return api === undefined || SAMPLED_APIS.some((name) => name === api)
}
