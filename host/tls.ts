// What a TLS connection is made from. Keys and certificates are PEM text here, whatever store they were read from.
// Options are immutable: a host may cache what it derives from an options object. A renewal is a new object.

export type TlsVersion = 'TLSv1.2' | 'TLSv1.3'

export interface TlsIdentity {
  /** Not encrypted. */
  readonly key: string
  /** The key's certificate first, then its issuers. */
  readonly chain: readonly string[]
}

export interface TlsOptions {
  /** At most one per key type (RSA, EC, …). A client may have none. */
  readonly identities: readonly TlsIdentity[]
  /** The certificates that a peer's chain may end in; null: the certificate authorities that Node.js trusts. */
  readonly trusted: readonly string[] | null
  readonly minVersion: TlsVersion
  readonly maxVersion: TlsVersion
  /** OpenSSL's names; null: the defaults of Node.js. */
  readonly ciphers: readonly string[] | null
}

export interface TlsClientOptions extends TlsOptions {
  /** Whether the server's certificate must name the host that was connected to. Its chain is always verified. */
  readonly verifiesHostName: boolean
}

/** For an HTTPS client without a certificate of its own. `authorities` is PEM text. */
export const trustingOnly = (authorities: string): TlsClientOptions => ({
  trusted: [authorities],
  identities: [],
  minVersion: 'TLSv1.2',
  maxVersion: 'TLSv1.3',
  ciphers: null,
  verifiesHostName: true,
})

export interface TlsServerOptions extends TlsOptions {
  /** With `requested` a client may send no certificate, but one that it sends must be valid. */
  readonly clientAuth: 'none' | 'requested' | 'required'
}

/** The code of the NetworkError for a failed handshake. Its message says why. */
export const HANDSHAKE_FAILED = 'ETLSHANDSHAKE'

/** A connection is closed if its handshake takes longer. Kafka's clients give up after 10 to 30 seconds. */
export const HANDSHAKE_TIMEOUT_MS = 10_000

/** Whether four bytes that were read as the size of a frame are the start of a TLS handshake or alert. */
export const isTlsRecord = (size: number): boolean => size >>> 16 === 0x1603 || size >>> 16 === 0x1503
