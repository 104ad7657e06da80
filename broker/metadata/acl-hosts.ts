// The host of an ACL: `*`, an IP address, or a CIDR block (KIP-1276). Names are not resolved, as in Kafka.

import { contains, parseAddress, parseCidr } from '../../host/ip-address.ts'
import { canonicalAddress } from '../../host/network.ts'
import { WILDCARD } from '../../protocol/acl.ts'

/**
 * Any spelling of an address matches; Kafka's tools write IPv6 in full. `clientHost` need not come from a socket: a
 * user may ask about it, or an earlier release may have stored it with a job.
 */
export function matchesHost(pattern: string, clientHost: string): boolean {
  if (pattern === WILDCARD || pattern === clientHost) return true
  const client = canonicalAddress(clientHost)
  if (!pattern.includes('/')) {
    const named = canonicalAddress(pattern)
    return named === client || named === withoutZone(client)
  }
  const block = parseCidr(pattern)
  const address = parseAddress(withoutZone(client))
  return block !== null && address !== null && contains(block, address)
}

function withoutZone(address: string): string {
  return address.split('%', 1)[0]!
}
