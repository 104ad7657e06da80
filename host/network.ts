// Byte streams between addresses. Flow control is explicit in both directions: `write` reports a peer that reads too
// slowly, and `pause` stops reading from a peer that sends too fast.
//
//   read ──► shared buffer ──onBytes──► copied by the receiver
//       └──► memory from `receiveInto` ──onBytes──► already in place           the rest of a large frame

import type { Chunk } from './file-part.ts'
import type { TlsClientOptions, TlsOptions, TlsServerOptions } from './tls.ts'

export interface Address {
  readonly host: string
  readonly port: number
}

export interface Network {
  /**
   * Port 0 binds a free port, which the listener's address reports. Rejects with NetworkError. With `tls`, which is
   * called for each handshake, a connection is handed over before its handshake, and `start` begins that.
   */
  listen(
    address: Address,
    onConnection: (connection: Connection) => void,
    tls?: () => TlsServerOptions,
  ): Promise<Listener>
  /** With `tls`, resolves after the handshake. Rejects with NetworkError. */
  connect(address: Address, tls?: TlsClientOptions): Promise<Connection>
  /** Why no connection could be made with these options, for example a key that is too short; null if one could. */
  checkTls(options: TlsOptions): Promise<string | null>
  /** Why a handshake fails between these options, which have passed `checkTls`; null if it succeeds. Uses no socket. */
  rehearseTls(client: TlsOptions, server: TlsServerOptions): Promise<string | null>
  /** Resolves a host name or an address to canonical addresses. Rejects with NetworkError if there are none. */
  addressesOf(host: string): Promise<readonly string[]>
  /** The canonical addresses of this machine's interfaces. Empty if the system does not tell them. */
  ownAddresses(): readonly string[]
  /** The canonical host name of this machine, as far as the machine can resolve it. */
  ownName(): Promise<string>
}

export interface Listener {
  readonly address: Address
  /** Stops accepting; open connections stay. */
  close(): Promise<void>
}

export interface ConnectionEvents {
  /**
   * `bytes` are valid only during the call, because their buffer is reused for the next read of any connection. If
   * `receiveInto` supplied the buffer, they are the start of that buffer instead.
   */
  onBytes(bytes: Uint8Array): void
  /**
   * Called after each `onBytes`. Returns the buffer for the next read; null, or no such method, selects the shared
   * buffer. The buffer may be written to until the next call or until `onClose`.
   */
  receiveInto?(): Uint8Array | null
  /** The unsent output has fallen below the low-water mark, after a `write` that returned false. */
  onDrain(): void
  /**
   * The peer sends no more, but may still read. The owner has to call `end`. Without this method, the connection ends
   * once its unsent output is sent.
   */
  onEnd?(): void
  /** The last event, exactly once, whichever side closed. `error` is set unless the close was orderly. */
  onClose(error: NetworkError | null): void
}

export interface Connection {
  readonly remote: Address
  readonly local: Address
  /** With TLS, after the handshake: the peer's verified certificate in DER, or null if it sent none. */
  readonly peerCertificate?: Uint8Array | null
  /** Set by the owner of an accepted TLS connection before `start`. Called after the handshake, before any bytes. */
  onHandshake?: (() => void) | null
  /** Starts reading. No event is emitted within this call. A second call passes the connection to a new owner. */
  start(events: ConnectionEvents): void
  /**
   * Sends the chunks as one write. False: the peer does not keep up, so hold further output until `onDrain`. The
   * connection takes ownership of the chunks and their array, and releases them (slab.ts) once they are sent or
   * dropped. File parts are read as they are sent; one that cannot be read closes the connection.
   */
  write(chunks: readonly Chunk[]): boolean
  /** Bytes accepted by `write` and not yet passed to the operating system, including unread file parts. */
  unsentSize(): number
  pause(): void
  resume(): void
  /** Sends what is unsent, then closes. */
  end(): void
  /** Closes now. Idempotent. */
  destroy(): void
  /**
   * As `destroy`, but the operating system also drops the bytes that it has not delivered. It would otherwise
   * retransmit them for minutes, and a request that was given up could arrive after its repeat.
   */
  reset(): void
}

export const formatAddress = ({ host, port }: Address): string => `${host.includes(':') ? `[${host}]` : host}:${port}`

/**
 * The one form in which sockets, ACLs, quotas and logs have an address. IPv6 is shortened and keeps its zone. An
 * IPv4-mapped address, as which a listener on all addresses sees an IPv4 client, becomes IPv4, as it does in Java.
 * Text that is no IPv6 address stays as it is.
 */
export function canonicalAddress(address: string): string {
  if (!address.includes(':')) return address
  const [, bare = '', zone = ''] = /^([\da-f:.]+)(%.+)?$/i.exec(address.replace(/^\[(.*)\]$/, '$1')) ?? []
  const short = shortIpv6(bare)
  if (short === null) return address
  const mapped = /^::ffff:(\w+):(\w+)$/.exec(short)?.slice(1)
  if (mapped === undefined) return short + zone
  return Buffer.from(mapped.map((group) => group.padStart(4, '0')).join(''), 'hex').join('.')
}

/** In lower case, with hexadecimal groups and the longest run of zeros left out. null if it is no IPv6 address. */
export const shortIpv6 = (address: string): string | null =>
  URL.parse(`http://[${address}]`)?.hostname.slice(1, -1) ?? null

export class NetworkError extends Error {
  readonly code: string
  constructor(code: string, message: string) {
    super(message)
    this.name = 'NetworkError'
    this.code = code
  }
}
