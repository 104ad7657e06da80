// IP addresses as bytes, and CIDR blocks.

import { canonicalAddress, shortIpv6 } from './network.ts'

const IPV4 = /^\d+\.\d+\.\d+\.\d+$/
export const IPV6_GROUPS = 8
/** The length of ::ffff:0:0/96, the prefix of IPv4-mapped addresses. */
const MAPPED_PREFIX_BITS = 96

/** A host that is no IP address, as on the simulated network, becomes 0.0.0.0. */
export function encodeAddress(host: string): Uint8Array {
  if (IPV4.test(host)) return Uint8Array.from(host.split('.'), Number)
  const halves = shortIpv6(host.replace(/%.*/, ''))?.split('::')
  if (halves === undefined) return new Uint8Array(4)
  const [head = [], tail = []] = halves.map((half) => (half === '' ? [] : half.split(':')))
  const groups = [...head, ...Array.from({ length: IPV6_GROUPS - head.length - tail.length }, () => '0'), ...tail]
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex')
}

/** As Java writes an IPv6 address: all eight groups, without leading zeros. */
export function fullIpv6(host: string): string {
  const bytes = Buffer.from(encodeAddress(host))
  return Array.from({ length: IPV6_GROUPS }, (_, group) => bytes.readUInt16BE(2 * group).toString(16)).join(':')
}

export interface CidrBlock {
  readonly address: Uint8Array
  readonly prefixBits: number
}

/** A block of IPv4-mapped addresses becomes the IPv4 block, because clients have that form. */
export function parseCidr(text: string): CidrBlock | null {
  const [, host = '', bits = ''] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? []
  const address = parseAddress(host)
  const prefixBits = Number(bits)
  if (address === null || prefixBits > 8 * address.length) return null
  if (prefixBits < MAPPED_PREFIX_BITS || !IPV4.test(canonicalAddress(host))) return { address, prefixBits }
  return { address: address.subarray(MAPPED_PREFIX_BITS / 8), prefixBits: prefixBits - MAPPED_PREFIX_BITS }
}

export function parseAddress(text: string): Uint8Array | null {
  const isValid = text.includes(':')
    ? /^[\da-f:.]+$/i.test(text) && URL.canParse(`http://[${text}]`)
    : /^\d{1,3}(\.\d{1,3}){3}$/.test(text) && text.split('.').every((part) => Number(part) <= 255)
  return isValid ? encodeAddress(text) : null
}

export function contains({ address: network, prefixBits }: CidrBlock, address: Uint8Array): boolean {
  if (network.length !== address.length) return false
  return network.every((byte, index) => {
    const ignoredBits = Math.min(8, Math.max(0, 8 * (index + 1) - prefixBits))
    return byte >> ignoredBits === address[index]! >> ignoredBits
  })
}

/** Takes a name or an address, without brackets. */
export const isLoopback = (host: string): boolean => /^(127\.[\d.]+|localhost|::1)$/.test(canonicalAddress(host))
