// Proves new TLS options by handshakes before they are used, in every role that the endpoint has:
//
//   1. alone        with a peer that trusts the new chain, whoever has issued it
//   2. among nodes  with a node that has the new options, and with one that still has the current ones
//   3. with peers   with each running server that the endpoint connects to
//
// A failure counts only if the current options pass the same test. Otherwise a certificate that has expired, or a
// trust store that was never meant to accept its own node, would block every renewal. Source: SslFactory.

import type { Host } from '../../../host/host.ts'
import { type Address, NetworkError } from '../../../host/network.ts'
import { HANDSHAKE_FAILED, type TlsClientOptions, type TlsOptions } from '../../../host/tls.ts'
import type { Role } from './certificate-usage.ts'
import type { EndpointOptions } from './load-options.ts'
import { roleProblem } from './renewal-checks.ts'

/** With TLS 1.3 a server refuses a client's certificate only after the client has finished its handshake. */
const REFUSAL_WAIT_MS = 1000

type ProofHost = Pick<Host, 'network' | 'timers'>
type Problem = Promise<string | null>

export interface EndpointUse {
  /** The roles in which peers verify the endpoint's certificate, if it has these options. */
  rolesOf(options: EndpointOptions): readonly Role[]
  /** The peers are nodes, which most likely have the same trust store as this one. */
  readonly isBetweenNodes: boolean
  /** Whether the cluster has other nodes, running or not. */
  hasOtherNodes(): boolean
  /** The servers that the endpoint connects to. */
  peers(): readonly Address[]
}

/** Why `next` would break connections that work with `current`; null if it would not. */
export async function proofProblem(
  host: ProofHost,
  use: EndpointUse,
  current: EndpointOptions,
  next: EndpointOptions,
): Problem {
  for (const role of use.rolesOf(next)) {
    const problem = use.rolesOf(current).includes(role)
      ? await changeProblem(host, use, role, current, next)
      : await newRoleProblem(host, use, role, next)
    if (problem !== null) return problem
  }
  const problems = await Promise.all(use.peers().map((peer) => peerProblem(host, peer, current.client, next.client)))
  return problems.find((problem) => problem !== null) ?? null
}

async function changeProblem(
  host: ProofHost,
  use: EndpointUse,
  role: Role,
  current: EndpointOptions,
  next: EndpointOptions,
): Problem {
  const [before, after] = [current[role], next[role]]
  if (after.identities.length === 0) return null
  // A handshake would not notice a wrong key usage where the certificate itself is the trusted one.
  const misuse = roleProblem(after, role)
  if (misuse !== null && roleProblem(before, role) === null) return misuse
  const alone = await aloneProblem(host, role, after)
  if (before.identities.length === 0) return alone
  if (alone !== null && (await aloneProblem(host, role, before)) === null) return alone
  if (!use.isBetweenNodes) return null
  const problem = await amongNodesProblem(host, role, before, after, use.hasOtherNodes())
  return problem !== null && (await verify(host, role, before, before)) === null ? problem : null
}

/** The nodes begin to ask each other for client certificates. */
async function newRoleProblem(host: ProofHost, use: EndpointUse, role: Role, next: EndpointOptions): Problem {
  if (!use.hasOtherNodes() || next[role].identities.length === 0) return null
  return roleProblem(next[role], role) ?? amongNodesProblem(host, role, next[role], next[role], false)
}

async function aloneProblem(host: ProofHost, role: Role, options: TlsOptions): Problem {
  const trusted = options.identities.map(({ chain }) => chain.at(-1)!)
  const reason = await verify(host, role, options, { ...options, trusted })
  return reason === null ? null : `a handshake as a ${role} fails: ${reason}`
}

async function amongNodesProblem(
  host: ProofHost,
  role: Role,
  before: TlsOptions,
  after: TlsOptions,
  hasOtherNodes: boolean,
): Problem {
  const own = await verify(host, role, after, after)
  if (own !== null) {
    const problem = `the trust store would not accept the certificate as a ${role}'s (${own})`
    return `${problem}, so nodes could not connect to each other`
  }
  if (!hasOtherNodes) return null
  const mixed = (await verify(host, role, after, before)) ?? (await verify(host, role, before, after))
  if (mixed === null) return null
  const order = 'add a new authority to all trust stores first, then change the certificates, then remove the old one'
  return `this node and one with the previous settings could not connect (${mixed}); ${order}`
}

/** A handshake in which `verifier` checks the certificate that `presenter` has in this role. */
function verify({ network }: ProofHost, role: Role, presenter: TlsOptions, verifier: TlsOptions): Problem {
  if (role === 'server') return network.rehearseTls(verifier, { ...presenter, clientAuth: 'none' })
  // The server only needs some certificate, so it borrows the client's, whatever key type the cipher suites are for.
  const { identities } = presenter
  const client = { ...presenter, ciphers: null, trusted: identities.map(({ chain }) => chain[0]!) }
  return network.rehearseTls(client, { ...verifier, ciphers: null, identities, clientAuth: 'required' })
}

async function peerProblem(host: ProofHost, peer: Address, current: TlsClientOptions, next: TlsClientOptions): Problem {
  const outcome = await visit(host, peer, next)
  if (outcome === 'accepted' || outcome === 'unreachable') return null
  if ((await visit(host, peer, current)) !== 'accepted') return null
  return `a connection to ${peer.host}:${peer.port} works only with the previous settings: ${outcome.refusal}`
}

async function visit(
  { network, timers }: ProofHost,
  peer: Address,
  options: TlsClientOptions,
): Promise<'accepted' | 'unreachable' | { readonly refusal: string }> {
  try {
    const connection = await network.connect(peer, options)
    return await new Promise((resolve) => {
      const timer = timers.after(REFUSAL_WAIT_MS, () => {
        resolve('accepted')
        connection.end()
      })
      const onClose = () => {
        timer.cancel()
        resolve({ refusal: "the peer does not accept this node's certificate" })
      }
      connection.start({ onBytes() {}, onDrain() {}, onClose })
    })
  } catch (error) {
    if (!(error instanceof NetworkError)) throw error
    return error.code === HANDSHAKE_FAILED ? { refusal: error.message } : 'unreachable'
  }
}
