// What node:net reports about a socket, in the terms of host/network.ts.

import { types } from 'node:util'
import { type Address, NetworkError } from '../network.ts'

export function networkError(error: unknown): NetworkError {
  if (!types.isNativeError(error)) return new NetworkError('UNKNOWN', String(error))
  return new NetworkError('code' in error ? String(error.code) : 'UNKNOWN', error.message)
}

/** A dual-stack listener shows IPv4 peers as ::ffff:127.0.0.1; logs and quotas know them by their IPv4 address. */
export function addressOf(host: string | undefined, port: number | undefined): Address {
  return { host: (host ?? '').replace(/^::ffff:/, ''), port: port ?? 0 }
}
