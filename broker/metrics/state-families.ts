// How much of its limit each kind of state takes that clients make this broker keep.

import { type Family, family, single } from '../../host/metrics/exposition.ts'
import { nameOfLargest, type StateUse } from '../network/clients/state-limit.ts'
import type { MetricSources } from './sources.ts'

export function stateUses(sources: MetricSources): StateUse[] {
  const { environment, clientList, coordinatorLimit, topicLimit, shares } = sources
  const { count, maxCount, refusalCount } = environment.producerLimit
  const largest = () => nameOfLargest('topic', environment.producerLimit.countsByTopic())
  const { producerCreators: creators } = clientList
  const producers = { kind: 'producers', usage: count / maxCount, refusalCount, creators, largest }
  // From half of the pool on, the groups that hold most get no more.
  const deliveries = {
    kind: 'deliveries',
    usage: shares.memory.used / (shares.memory.limit / 2),
    refusalCount: 0,
    creators: null,
    largest: () => nameOfLargest('group', shares.memoryByGroup()),
  }
  return [producers, ...coordinatorLimit.kinds, topicLimit, deliveries, sources.deduplication.use]
}

export function stateFamilies(sources: MetricSources): Family[] {
  const { producerLimit } = sources.environment
  const byKind = (value: (use: StateUse) => number) => () =>
    stateUses(sources).map((use) => ({ labels: { kind: use.kind }, value: value(use) }))
  return [
    single(
      'kafka_server_replicamanager_produceridcount',
      'gauge',
      'Number of producers that this broker remembers, counted once for each partition.',
      () => producerLimit.count,
    ),
    single(
      'milena_producer_evictions_total',
      'counter',
      'Producers that were forgotten before they expired, to stay within milena.max.producer.ids.',
      () => producerLimit.evictionCount,
    ),
    family(
      'milena_client_state_usage_ratio',
      'gauge',
      'The fraction of its limit that a kind of state of clients takes.',
      byKind(({ usage }) => usage),
    ),
    family(
      'milena_client_state_refusals_total',
      'counter',
      'Requests that were refused because a kind of state of clients was at its limit.',
      byKind(({ refusalCount }) => refusalCount),
    ),
  ]
}
