// How a node secures the connections that it opens to one listener of other nodes.

import type { TlsClientOptions } from '../../host/tls.ts'
import type { SaslClient } from './sasl-login.ts'

export interface PeerSecurity {
  /** Read for each new connection, so that a renewed certificate is used. Absent: no TLS. */
  readonly tls?: (() => TlsClientOptions) | undefined
  /** Absent: no SASL. */
  readonly sasl?: SaslClient | undefined
}
