// What node:net reports about a socket, in the terms of host/network.ts.

import type { LookupFunction } from 'node:net'
import { types } from 'node:util'
import { type Address, canonicalAddress, NetworkError } from '../network.ts'

/** An address to connect to, and what resolves its host if that is a name. */
export interface Destination extends Address {
  readonly lookup?: LookupFunction | undefined
}

export function networkError(error: unknown): NetworkError {
  if (!types.isNativeError(error)) return new NetworkError('UNKNOWN', String(error))
  return new NetworkError('code' in error ? String(error.code) : 'UNKNOWN', error.message)
}

/** Every address of a socket enters the program here, so that ACLs, quotas and logs see one form of it. */
export function addressOf(host: string | undefined, port: number | undefined): Address {
  return { host: canonicalAddress(host ?? ''), port: port ?? 0 }
}
