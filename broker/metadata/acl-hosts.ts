// The host of an ACL: `*`, an IP address, or a CIDR block (KIP-1276). Names are not resolved, as in Kafka.

import { contains, parseAddress, parseCidr } from '../../host/ip-address.ts'
import { canonicalAddress } from '../../host/network.ts'
import { WILDCARD } from '../../protocol/acl.ts'

/** `clientHost` is in canonical form, whereas Kafka's tools write IPv6 addresses in full. */
export function matchesHost(pattern: string, clientHost: string): boolean {
  if (pattern === WILDCARD || pattern === clientHost) return true
  if (!pattern.includes('/')) return pattern.includes(':') && canonicalAddress(pattern) === withoutZone(clientHost)
  const block = parseCidr(pattern)
  const address = parseAddress(withoutZone(clientHost))
  return block !== null && address !== null && contains(block, address)
}

function withoutZone(address: string): string {
  return address.split('%', 1)[0]!
}
