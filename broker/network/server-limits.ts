// The server properties that bound connections and requests.

import type { Host } from '../../host/host.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { heapLimit } from '../config/state-limits.ts'
import { PerHostLimits } from './per-host-limits.ts'
import type { ServerLimits } from './server.ts'

/** For queued.max.request.bytes <= 0, where Kafka has no limit. Fits eight of the largest batches of 64 producers. */
const DEFAULT_REQUEST_MEMORY = 256 * 1024 * 1024

export function requestMemory(config: BrokerConfig): number {
  const size = config.get('queued.max.request.bytes')
  return size <= 0 ? DEFAULT_REQUEST_MEMORY : size
}

/** What a connection takes in the heap, in bytes. */
const CONNECTION_SIZE = 16 * 1024

const PER_IP_OVERRIDES = 'max.connections.per.ip.overrides'

export function serverLimits(
  config: BrokerConfig,
  host: Pick<Host, 'clock' | 'network' | 'logger' | 'heap'>,
  protectedListener: string | null = null,
): ServerLimits {
  // The overrides are read on every accept and rarely change, so they are parsed once per value.
  let overrides = new PerHostLimits(config.get(PER_IP_OVERRIDES), host)
  const affordableCount = Math.floor(heapLimit(host, 'connections') / CONNECTION_SIZE)
  return {
    get maxFrameSize() {
      return config.get('socket.request.max.bytes')
    },
    get maxConnections() {
      const given = config.get('max.connections')
      return config.isSet('max.connections') ? given : Math.min(given, affordableCount)
    },
    maxConnectionsOf: (listener) => config.boundOf(listener, 'max.connections'),
    protectedListener,
    get maxConnectionsPerIp() {
      return config.get('max.connections.per.ip')
    },
    get maxConnectionsPerIpOverrides() {
      const listed = config.get(PER_IP_OVERRIDES)
      if (listed !== overrides.listed) overrides = new PerHostLimits(listed, host)
      return overrides.counts
    },
    get maxIdleMs() {
      return config.get('connections.max.idle.ms')
    },
  }
}
