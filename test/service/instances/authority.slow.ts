// The steps of the instances' certificate authority, on a catalog in memory. Keys are made in the thread pool, which
// does not follow the virtual time of a simulated node.

import { X509Certificate } from 'node:crypto'
import forge from 'node-forge'
import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { Authority } from '../../../service/instances/authority.ts'
import { hasMisencodedName, newAuthority } from '../../../service/instances/certificates.ts'
import { seed } from '../../host/implementations.ts'

let nowMs = Date.now()
const host = { clock: { now: () => nowMs }, random: new SeededRandom(seed) }
const first = await newAuthority(host, 'first')
const ALLOWED = { confirm() {} }

function authorityWith({ certificate, key }) {
  let entry = { value: { certificate, key: `clear:${key}` }, revision: 0 }
  const write = async ([{ json, expectedRevision }]) => {
    const isCurrent = expectedRevision === entry.revision
    if (isCurrent) entry = { value: JSON.parse(json), revision: entry.revision + 1 }
    return isCurrent
  }
  const catalog = { get: () => entry, sync: async () => {}, write }
  return new Authority({ catalog, host, clusterId: 'cluster', config: new BrokerConfig() })
}

function hasIssued(authority: string, server: string): boolean {
  const [root, own] = [new X509Certificate(authority), new X509Certificate(server)]
  return own.checkIssued(root) && own.verify(root.publicKey)
}

t.test('the next authority is trusted before it issues, and the previous one for a minute after', async (t) => {
  const authority = authorityWith(first)
  const trust = await authority.trust()
  t.equal(await authority.finishRotation(ALLOWED), false)
  await authority.rotate(ALLOWED, 1000)
  const next = trust().slice(first.certificate.length)
  t.ok(hasIssued(first.certificate, (await authority.forServer(['host'])).certificate))
  t.equal(authority.dueAtMs, nowMs + 1000)
  nowMs += 1000
  t.ok(hasIssued(next, (await authority.forServer(['host'])).certificate))
  t.equal(trust(), next + first.certificate)
  nowMs += 60_000
  t.strictSame([await authority.certificate(), authority.dueAtMs], [next, null])
})

t.test('an underscore in a PrintableString is repaired, and both certificates accept new servers', async (t) => {
  const { pki, md, asn1 } = forge
  const misencoded = pki.certificateFromPem(first.certificate)
  misencoded.setSubject([{ name: 'commonName', value: 'Milena instances a_b' }])
  misencoded.setIssuer(misencoded.subject.attributes)
  misencoded.sign(pki.privateKeyFromPem(first.key), md.sha256.create())
  const old = pki.certificateToPem(misencoded)
  const authority = authorityWith({ certificate: old, key: first.key })
  const repaired = await authority.certificate()
  const server = (await authority.forServer(['host'])).certificate
  t.strictSame([old, repaired].map(hasMisencodedName), [true, false])
  t.equal(pki.certificateFromPem(server).issuer.getField('CN').valueTagClass, asn1.Type.UTF8)
  t.strictSame([hasIssued(old, server), hasIssued(repaired, server)], [true, true])
})

t.test('a caller who has lost the right meanwhile neither begins nor finishes a rotation', async (t) => {
  const authority = authorityWith(first)
  const trust = await authority.trust()
  const revoked = {
    confirm() {
      throw new Error('revoked')
    },
  }
  await t.rejects(authority.rotate(revoked, 0), /revoked/)
  t.equal(trust(), first.certificate)
  await authority.rotate(ALLOWED, 1000)
  await t.rejects(authority.finishRotation(revoked), /revoked/)
  t.equal(authority.dueAtMs, nowMs + 1000)
})
