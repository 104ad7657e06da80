// ASN.1 values of stores and encrypted keys. The package node-forge, loaded on first use, parses them.

import { createRequire } from 'node:module'
import type Forge from 'node-forge'
import { StoreError } from './format.ts'

export type Node = Forge.asn1.Asn1

export const forge = (): typeof Forge => createRequire(import.meta.url)('node-forge')

export const parse = (bytes: Buffer): Node => forge().asn1.fromDer(bytes.toString('latin1'))

export const encode = (node: Node): Buffer => Buffer.from(forge().asn1.toDer(node).getBytes(), 'latin1')

export const childrenOf = (node: Node): Node[] => (Array.isArray(node.value) ? node.value : [])

/** Follows the indexes from child to child. Throws StoreError. */
export function at(node: Node, ...path: number[]): Node {
  const found = path.reduce<Node | undefined>((parent, index) => parent && childrenOf(parent)[index], node)
  if (found === undefined) throw new StoreError('it is damaged, or has another format')
  return found
}

/** BER may split an OCTET STRING into several. */
export const bytesOf = ({ value }: Node): Buffer =>
  Array.isArray(value) ? Buffer.concat(value.map(bytesOf)) : Buffer.from(value, 'latin1')

export const integerOf = (node: Node): number => Number.parseInt(bytesOf(node).toString('hex'), 16)

export function oidOf(node: Node): string {
  const { asn1, util } = forge()
  return asn1.derToOid(util.createBuffer(bytesOf(node).toString('latin1')))
}
