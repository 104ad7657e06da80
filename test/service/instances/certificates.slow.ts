// The certificates that the service issues. OpenSSL accepts malformed ones that Go refuses, so the names are also
// checked against RFC 5280 here.

import { X509Certificate } from 'node:crypto'
import forge from 'node-forge'
import t from 'tap'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { newAuthority, newServerCertificate } from '../../../service/instances/certificates.ts'
import { seed } from '../../host/implementations.ts'

const host = { clock: { now: Date.now }, random: new SeededRandom(seed) }

t.test("an authority's name is a valid PrintableString of at most 64 characters", async (t) => {
  const cases = [
    ['MkU3OEVB_TcwNT-ENDM2Qk', 'MkU3OEVB-TcwNT-ENDM2Qk'],
    ['a b.c:d=e+f/g', 'a b.c:d=e+f/g'],
    ['größe@東京', 'gr--e---'],
    ['x'.repeat(255), 'x'.repeat(64)],
  ]
  for (const [given, expected] of cases) {
    const authority = await newAuthority(host, given)
    const { value, valueTagClass } = forge.pki.certificateFromPem(authority.certificate).subject.getField('CN')
    t.strictSame([value, valueTagClass], [expected, forge.asn1.Type.PRINTABLESTRING])

    const root = new X509Certificate(authority.certificate)
    const server = new X509Certificate((await newServerCertificate(host, authority, ['localhost'])).certificate)
    t.ok(server.checkIssued(root) && server.verify(root.publicKey), 'it issues certificates')
  }
})

t.test("a server's certificate names every form of advertised host", async (t) => {
  const authority = await newAuthority(host, 'authority')
  const cases = [
    ['broker-1.example', 'DNS:broker-1.example'],
    ['compose_broker_1', 'DNS:compose_broker_1'],
    ['304815162342', 'DNS:304815162342'],
    ['127.0.0.1', 'IP Address:127.0.0.1'],
    ['::1', 'IP Address:0:0:0:0:0:0:0:1'],
    ['fd00::', 'IP Address:FD00:0:0:0:0:0:0:0'],
    ['fe80::a%eth0', 'IP Address:FE80:0:0:0:0:0:0:A'],
    ['::ffff:127.0.0.1', 'IP Address:0:0:0:0:0:FFFF:7F00:1'],
  ]
  for (const [name, expected] of cases) {
    const { certificate } = await newServerCertificate(host, authority, [name, name])
    t.equal(new X509Certificate(certificate).subjectAltName, expected)
  }
})

t.test('a certificate names its issuer by the key identifier that the issuer states', async (t) => {
  // Go derives the identifier with SHA-256, so Helm's authorities have another one than node-forge would compute.
  const { key, certificate } = await newAuthority(host, 'authority')
  const foreign = forge.pki.certificateFromPem(certificate)
  const value = forge.asn1.create(forge.asn1.Class.UNIVERSAL, forge.asn1.Type.OCTETSTRING, false, 'another identifier')
  foreign.setExtensions([
    { name: 'basicConstraints', cA: true },
    { name: 'subjectKeyIdentifier', value },
  ])
  foreign.sign(forge.pki.privateKeyFromPem(key), forge.md.sha256.create())
  const authority = { key, certificate: forge.pki.certificateToPem(foreign) }
  const server = await newServerCertificate(host, authority, ['localhost'])
  t.ok(new X509Certificate(server.certificate).checkIssued(new X509Certificate(authority.certificate)))
})
