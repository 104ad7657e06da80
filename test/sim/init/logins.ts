// A client's machine on which each connection uses TLS and is logged in before its owner gets it. The clients of the
// campaigns therefore need to know nothing of security.

import { PeerConnection } from '../../../client/connection/connection.ts'
import { PeerError } from '../../../client/connection/peer-error.ts'
import { scramClient, type UserPassword } from '../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import { logIn, SaslClientError } from '../../../client/connection/sasl-login.ts'
import type { Host } from '../../../host/host.ts'
import { type Address, NetworkError } from '../../../host/network.ts'
import { clientOptions } from '../../harness/certificates.ts'
import '../../harness/sasl-client.ts'
import { authority, initProperties } from './settings.ts'

/** A paused node accepts a connection, and never responds. */
const LOGIN_LIMIT_MS = 15_000
const TLS = clientOptions(authority)

export const HASH = SCRAM_HASHES.find(({ name }) => name === initProperties(1, 'node1')['sasl.enabled.mechanisms'])!

/** Its connections use TLS, without a certificate or a login. */
export function withTls(host: Host): Host {
  return { ...host, network: { ...host.network, connect: (address) => host.network.connect(address, TLS) } }
}

/** A login that fails is a NetworkError for the connection's owner. `onRefused` learns of those that a node refuses. */
export function withLogin(host: Host, user: UserPassword, onRefused: (error: Error) => void): Host {
  const sasl = scramClient(host, HASH, user)
  const connect = async (address: Address) => {
    const socket = await host.network.connect(address, TLS)
    const peer = new PeerConnection(socket, user.user, () => {})
    const timer = host.timers.after(LOGIN_LIMIT_MS, () => peer.close(new PeerError('timeout', 'no response')))
    try {
      await logIn(peer, sasl)
    } catch (error) {
      if (error instanceof SaslClientError) onRefused(new Error(`${address.host} refuses ${user.user}: ${error}`))
      else if (!(error instanceof PeerError)) throw error
      peer.close(new PeerError('closed', error.message))
    } finally {
      timer.cancel()
    }
    if (!peer.isOpen) throw new NetworkError('ECONNRESET', `${user.user} cannot log in at ${address.host}`)
    return socket
  }
  return { ...host, network: { ...host.network, connect } }
}
