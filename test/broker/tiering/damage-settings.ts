// What the tests of damaged tiered partitions share.

import { MIN_PATIENCE_MS } from '../../../broker/tiering/damage.ts'
import { EAGER, type TieredCluster, TOPIC } from './harness.ts'

export const HELD = { 'remote.log.copy.disable': 'true', 'retention.ms': '-1', 'segment.ms': '1000' }
export const RELEASED = { ...EAGER, 'remote.log.copy.disable': 'false' }
export const WAIT_MS = MIN_PATIENCE_MS + 60_000
export const PROPERTIES = {
  'milena.scrub.enable': 'false',
  'milena.remote.damage.wait.ms': String(WAIT_MS),
  'remote.log.manager.task.retry.backoff.max.ms': '4000',
  'transaction.max.timeout.ms': '1000',
  'transaction.partition.verification.enable': 'false',
  // Fewer idle requests make the minutes of waiting cheap.
  'log.retention.check.interval.ms': '4000',
  'replica.fetch.wait.max.ms': '4000',
  'broker.heartbeat.interval.ms': '4000',
  'broker.session.timeout.ms': '12000',
  'remote.log.manager.task.interval.ms': '4000',
}
export const fileAt = (offset: number, suffix = 'log') =>
  `/data/${TOPIC}-0/${String(offset).padStart(20, '0')}.${suffix}`

/** What raises `milena_remote_failing` at the leader; empty if nothing does. */
export function problemOf({ nodes, leaderId }: TieredCluster): string {
  return leaderId < 0 ? '' : ([...nodes.services(leaderId).tiering!.partitions()][0]?.problem ?? '')
}
