// The controller's own moves, and the replicas that wait for one.

import { type Family, family, single } from '../../host/metrics/exposition.ts'
import { MOVE_REASONS } from '../../protocol/controller-annotations.ts'
import { automaticMoves } from '../metadata/controller-annotations.ts'
import type { MetricSources } from './sources.ts'

export function balanceFamilies({
  metadata,
  activeController,
}: Pick<MetricSources, 'metadata' | 'activeController'>): Family[] {
  return [
    family('milena_automatic_moves', 'gauge', 'Partitions that the controller is moving by itself, by reason.', () => {
      const moves = [...automaticMoves(metadata.image.configs).values()].flatMap((ofTopic) => Object.values(ofTopic))
      return MOVE_REASONS.map((reason) => {
        return { labels: { reason }, value: moves.filter((move) => move.reason === reason).length }
      })
    }),
    single('milena_replicas_on_down_brokers', 'gauge', 'Replicas assigned to fenced or unregistered brokers.', () => {
      const { topics, brokers } = metadata.image
      let count = 0
      for (const { partitions } of topics.values()) {
        for (const { replicas } of partitions) for (const id of replicas) if (brokers.get(id)?.fenced ?? true) count++
      }
      return count
    }),
    single(
      'milena_replicas_without_space',
      'gauge',
      'Missing replicas for which no node has the disk space; 0 except on the active controller.',
      () => activeController()?.upkeep.unplacedCount ?? 0,
    ),
  ]
}
