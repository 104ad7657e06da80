// The outcome of a TLS handshake as a login. On an SSL listener the client's certificate names it; on SASL_SSL the
// login comes later, and only a failed handshake counts.

import type { Peer } from '../../network/dispatcher.ts'
import type { TlsSecurity } from '../../network/server.ts'
import type { ListenerLogins } from '../logins.ts'
import { MalformedCertificate, subjectOf } from './distinguished-name.ts'
import type { ListenerTls } from './listener-tls.ts'
import type { PrincipalRules } from './principal-rules.ts'

const NO_LOGIN = { mechanism: 'SSL', principal: null, user: null, reason: null, isReauthentication: false }

export function certificateLogin(listener: ListenerTls, rules: PrincipalRules, logins: ListenerLogins): TlsSecurity {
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
