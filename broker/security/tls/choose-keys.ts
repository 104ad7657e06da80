// Which keys of a store are used. Java chooses one for each handshake. OpenSSL holds one for each key type and chooses
// by the type alone, so the best ones for a role are chosen in advance.

import { X509Certificate } from 'node:crypto'
import { endsInAnchor } from '../../../host/certificate-chain.ts'
import type { TlsIdentity } from '../../../host/tls.ts'
import { type Role, usageProblem } from './certificate-usage.ts'
import type { KeyEntry } from './stores/format.ts'

type Preference = (entry: KeyEntry) => boolean

export function chooseKeys(
  entries: readonly KeyEntry[],
  role: Role,
  trusted: readonly string[] | null,
  nowMs: number,
): TlsIdentity[] {
  const preferences: Preference[] = [
    ({ chain }) => usageProblem(chain[0]!, role) === null,
    ({ chain }) => chain[0]!.validFromDate.getTime() <= nowMs && nowMs <= chain[0]!.validToDate.getTime(),
  ]
  if (role === 'client' && trusted !== null && entries.length > 1) {
    // Node.js does not tell which authorities a server asks for. They are most likely those that this client trusts.
    const anchors = trusted.map((pem) => new X509Certificate(pem))
    preferences.push(({ chain }) => endsInAnchor(chain, anchors))
  }
  const best = preferences.reduce((left, prefers) => (left.some(prefers) ? left.filter(prefers) : left), entries)
  const byType = Map.groupBy(best, ({ key }) => key.asymmetricKeyType)
  return Array.from(byType.values(), ([first]) => ({
    key: String(first!.key.export({ format: 'pem', type: 'pkcs8' })),
    chain: first!.chain.map(String),
  }))
}
