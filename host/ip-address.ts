// IP addresses as bytes, and CIDR blocks.

import { canonicalAddress } from './network.ts'

const IPV4 = /^\d+\.\d+\.\d+\.\d+$/
export const IPV6_GROUPS = 8

/** A host that is no IP address, as on the simulated network, becomes 0.0.0.0. */
export function encodeAddress(host: string): Uint8Array {
  if (IPV4.test(host)) return Uint8Array.from(host.split('.'), Number)
  if (!host.includes(':')) return new Uint8Array(4)
  const halves = canonicalAddress(host.replace(/%.*/, '')).split('::')
  const [head = [], tail = []] = halves.map((half) => (half === '' ? [] : half.split(':')))
  const groups = [...head, ...Array.from({ length: IPV6_GROUPS - head.length - tail.length }, () => '0'), ...tail]
  return Buffer.from(groups.map((group) => group.padStart(4, '0')).join(''), 'hex')
}

export interface CidrBlock {
  readonly address: Uint8Array
  readonly prefixBits: number
}

export function parseCidr(text: string): CidrBlock | null {
  const [, host = '', bits = ''] = /^([^/]+)\/(\d{1,3})$/.exec(text) ?? []
  const address = parseAddress(host)
  return address === null || Number(bits) > 8 * address.length ? null : { address, prefixBits: Number(bits) }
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
export const isLoopback = (host: string): boolean => /^(127\.[\d.]+|localhost|::1)$/.test(host)
