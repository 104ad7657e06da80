// The server properties that bound connections and requests.

import type { Host } from '../../host/host.ts'
import type { BrokerConfig } from '../config/broker-config.ts'
import { HostCounts } from './host-counts.ts'
import type { ServerLimits } from './server.ts'

/** queued.max.request.bytes 0 or less: Kafka has no limit then. Eight of the largest batches of 64 producers fit in. */
const DEFAULT_REQUEST_MEMORY = 256 * 1024 * 1024

export function requestMemory(config: BrokerConfig): number {
  const size = config.get('queued.max.request.bytes')
  return size <= 0 ? DEFAULT_REQUEST_MEMORY : size
}

const PER_IP_OVERRIDES = 'max.connections.per.ip.overrides'

export function serverLimits(config: BrokerConfig, host: Pick<Host, 'clock' | 'network' | 'logger'>): ServerLimits {
  // Asked for at each accept, changed hardly ever.
  let overrides = new HostCounts(config.get(PER_IP_OVERRIDES), host)
  return {
    get maxFrameSize() {
      return config.get('socket.request.max.bytes')
    },
    get maxConnections() {
      return config.get('max.connections')
    },
    maxConnectionsOf: (listener) => config.boundOf(listener, 'max.connections'),
    get maxConnectionsPerIp() {
      return config.get('max.connections.per.ip')
    },
    get maxConnectionsPerIpOverrides() {
      const listed = config.get(PER_IP_OVERRIDES)
      if (listed !== overrides.listed) overrides = new HostCounts(listed, host)
      return overrides.counts
    },
    get maxIdleMs() {
      return config.get('connections.max.idle.ms')
    },
  }
}
