// Heartbeat interval and session timeout of brokers. A property that is set always holds. Otherwise a cluster with
// Milena's controller uses values far shorter than Kafka's: no safety rule depends on them, so a wrong suspicion costs
// an election and no committed record.

import type { BrokerConfig } from './broker-config.ts'

const HEARTBEAT_INTERVAL = 'broker.heartbeat.interval.ms'
const SESSION_TIMEOUT = 'broker.session.timeout.ms'
const SHORT_HEARTBEAT_INTERVAL_MS = 200
const SHORT_SESSION_TIMEOUT_MS = 2000
/** The ratio of Kafka's defaults. */
const HEARTBEATS_PER_SESSION = 4.5

/** `isShort`: the controller is a Milena, and the cluster has other brokers. */
export function heartbeatIntervalMs(config: BrokerConfig, isShort: boolean): number {
  return isShort && !config.staticValues.has(HEARTBEAT_INTERVAL)
    ? SHORT_HEARTBEAT_INTERVAL_MS
    : config.get(HEARTBEAT_INTERVAL)
}

/**
 * The session of a broker on another node. It gets more time, up to Kafka's default, if its longest recent gap between
 * two heartbeats asks for that, or by the factor `slowdown` while it or the controller is starved of CPU.
 */
export function sessionTimeoutMs(config: BrokerConfig, longestGapMs: number, slowdown: number): number {
  const configured = config.get(SESSION_TIMEOUT)
  if (config.staticValues.has(SESSION_TIMEOUT)) return configured
  const forInterval = HEARTBEATS_PER_SESSION * heartbeatIntervalMs(config, true)
  return Math.min(configured, Math.max(slowdown * SHORT_SESSION_TIMEOUT_MS, forInterval, 2 * longestGapMs))
}
