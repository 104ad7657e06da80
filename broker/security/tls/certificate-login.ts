// The outcome of a TLS handshake as a login. On an SSL listener the client's certificate names it; on SASL_SSL the
// login comes later, and only a failed handshake counts.

import { X509Certificate } from 'node:crypto'
import { namesHost } from '../../../host/server-names.ts'
import type { Peer } from '../../network/dispatcher.ts'
import type { TlsSecurity } from '../../network/server.ts'
import type { ListenerLogins } from '../logins.ts'
import { MalformedCertificate, subjectOf } from './distinguished-name.ts'
import type { ListenerTls } from './listener-tls.ts'
import type { PrincipalRules } from './principal-rules.ts'

const NO_LOGIN = { mechanism: 'SSL', principal: null, user: null, reason: null, isReauthentication: false }

/** `requiredHost`: the host for which each client's certificate must be valid; null if any will do. */
export function certificateLogin(
  listener: ListenerTls,
  rules: PrincipalRules,
  logins: ListenerLogins,
  requiredHost: string | null,
): TlsSecurity {
  const refuse = (peer: Peer, reason: string): false => {
    logins.record({ ...NO_LOGIN, isAccepted: false, peer, reason })
    return false
  }
  const accept = (peer: Peer, principal: string): true => {
    peer.certificatePrincipal = principal
    logins.record({ ...NO_LOGIN, isAccepted: true, peer, principal })
    return true
  }
  return {
    options: listener.serverOptions,
    onHandshake(peer, certificate) {
      if (listener.hasStaleTrust) return refuse(peer, 'the dynamic trust settings of the listener cannot be loaded')
      if (
        requiredHost !== null &&
        (certificate === null || !namesHost(new X509Certificate(certificate), requiredHost))
      ) {
        return refuse(peer, `the client has no certificate for ${requiredHost} (milena.node.certificate.host)`)
      }
      if (peer.securityProtocol !== 'SSL' || certificate === null) return true
      try {
        const subject = subjectOf(certificate)
        const name = rules(subject)
        if (name === null) return refuse(peer, `no rule of ssl.principal.mapping.rules matches ${subject}`)
        return accept(peer, `User:${name}`)
      } catch (error) {
        if (!(error instanceof MalformedCertificate)) throw error
        return refuse(peer, `the subject of the client's certificate cannot be read: ${error.message}`)
      }
    },
    onHandshakeFailure: (peer, reason) => void refuse(peer, `TLS handshake failed: ${reason}`),
  }
}
