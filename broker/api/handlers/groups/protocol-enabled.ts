// Whether a newer group protocol is enabled: the cluster's feature must be on, and
// group.coordinator.rebalance.protocols must list it. Otherwise clients get UNSUPPORTED_VERSION and fall back to the
// classic protocol.

import type { Services } from '../../services.ts'

export function isGroupProtocolEnabled(
  { config, metadata }: Services,
  protocol: 'consumer' | 'streams',
  feature: 'group.version' | 'streams.version',
): boolean {
  const protocols = config.get('group.coordinator.rebalance.protocols') ?? []
  return protocols.includes(protocol) && metadata.image.features.get(feature) >= 1
}
