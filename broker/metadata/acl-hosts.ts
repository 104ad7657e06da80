// The host of an ACL: `*`, an IP address, or a CIDR block (KIP-1276). Names are not resolved, as in Kafka.

import { canonicalAddress } from '../../host/network.ts'
import { WILDCARD } from '../../protocol/acl.ts'
import { encodeAddress } from './envelope.ts'

export interface CidrBlock {
  readonly address: Uint8Array
  readonly prefixBits: number
}

/** `clientHost` is in canonical form, whereas Kafka's tools write IPv6 addresses in full. */
export function matchesHost(pattern: string, clientHost: string): boolean {
  if (pattern === WILDCARD || pattern === clientHost) return true
  if (!pattern.includes('/')) return pattern.includes(':') && canonicalAddress(pattern) === withoutZone(clientHost)
  const block = parseCidr(pattern)
  const address = parseAddress(withoutZone(clientHost))
  return block !== null && address !== null && contains(block, address)
}

export function parseCidr(text: string): CidrBlock | null {
  const [, host = '', bits = ''] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? []
  const address = parseAddress(host)
  return address === null || Number(bits) > 8 * address.length ? null : { address, prefixBits: Number(bits) }
}

function parseAddress(text: string): Uint8Array | null {
  const isValid = text.includes(':')
    ? /^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`)
    : /^\d{1,3}(\.\d{1,3}){3}$/.test(text) && text.split('.').every((part) => Number(part) <= 255)
  return isValid ? encodeAddress(text) : null
}

function withoutZone(address: string): string {
  return address.split('%', 1)[0]!
}

function contains({ address: network, prefixBits }: CidrBlock, address: Uint8Array): boolean {
  if (network.length !== address.length) return false
  return network.every((byte, index) => {
    const ignoredBits = Math.min(8, Math.max(0, 8 * (index + 1) - prefixBits))
    return byte >> ignoredBits === address[index]! >> ignoredBits
  })
}
