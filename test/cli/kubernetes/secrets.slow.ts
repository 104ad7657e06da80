// The decisions alone. test/deploy/kubernetes/generated-secrets.ts runs them against a real API server.

import { X509Certificate } from 'node:crypto'
import t from 'tap'
import { CommandFailure } from '../../../cli/failure.ts'
import { fillSecrets } from '../../../cli/kubernetes/secrets.ts'
import { SeededRandom } from '../../../host/simulated/random.ts'
import { seed } from '../../host/implementations.ts'

const host = { clock: { now: Date.now }, random: new SeededRandom(seed) }
const ALL = { credentials: true, internalHosts: ['*.brokers.test'], clientHosts: ['*.kafka.test', '127.0.0.1'] }

/** Empty Secrets in a store that refuses a patch of an outdated version. */
function cluster(...suffixes: string[]) {
  const secrets = Object.fromEntries(suffixes.map((suffix) => [`m-${suffix}`, { metadata: { resourceVersion: 0 } }]))
  const patched: string[] = []
  const around = {
    host,
    note: () => {},
    read: async (_kind, name) => secrets[name] ?? null,
    async patch(_kind, name, { metadata: { resourceVersion }, ...contents }) {
      if (resourceVersion !== secrets[name].metadata.resourceVersion) throw new CommandFailure('conflict')
      secrets[name] = { ...secrets[name], ...contents, metadata: { resourceVersion: resourceVersion + 1 } }
      patched.push(name)
    },
  }
  const certificate = (name: string, key: string) => new X509Certificate(Buffer.from(secrets[name].data[key], 'base64'))
  return { secrets, patched, certificate, fill: (wanted: object) => fillSecrets(around, 'm', wanted) }
}

t.test('empty Secrets are filled once, and only the certificate for clients can change', async (t) => {
  const { secrets, patched, certificate, fill } = cluster('credentials', 'internal-tls', 'ca', 'tls')
  await fill(ALL)
  await fill(ALL)
  t.strictSame(
    patched.map((name) => [name, secrets[name].immutable, Object.keys(secrets[name].data)]),
    [
      ['m-credentials', true, ['admin-password', 'master-key']],
      ['m-internal-tls', true, ['ca.crt', 'tls.crt', 'tls.key']],
      ['m-ca', true, ['ca.crt', 'ca.key']],
      ['m-tls', false, ['ca.crt', 'tls.crt', 'tls.key']],
    ],
  )
  const internalKey = certificate('m-internal-tls', 'ca.crt').publicKey
  t.notOk(certificate('m-tls', 'tls.crt').verify(internalKey), 'the two certificates have different CAs')

  await fill({ ...ALL, clientHosts: ['new.test'] })
  t.strictSame(patched.slice(4), ['m-tls'])
  t.equal(certificate('m-tls', 'tls.crt').subjectAltName, 'DNS:new.test, DNS:*.kafka.test, IP Address:127.0.0.1')
  t.ok(certificate('m-tls', 'tls.crt').verify(certificate('m-ca', 'ca.crt').publicKey))
})

t.test('a certificate from another CA is replaced by one from the kept CA', async (t) => {
  const [own, other] = [cluster('ca', 'tls'), cluster('ca', 'tls')]
  for (const { fill } of [own, other]) await fill({ clientHosts: ['kafka.test'] })
  own.secrets['m-tls'] = other.secrets['m-tls']
  await own.fill({ clientHosts: ['kafka.test'] })
  t.strictSame(own.patched, ['m-ca', 'm-tls', 'm-tls'])
  t.ok(own.certificate('m-tls', 'tls.crt').verify(own.certificate('m-ca', 'ca.crt').publicKey))
})

t.test('of two Jobs that find a Secret empty, only one fills it', async (t) => {
  const { patched, fill } = cluster('credentials')
  const outcomes = await Promise.allSettled([fill({ credentials: true }), fill({ credentials: true })])
  t.strictSame([outcomes.map(({ status }) => status), patched], [['fulfilled', 'rejected'], ['m-credentials']])
})

t.test('a missing Secret and an incomplete CA are reported, and not replaced', async (t) => {
  const { secrets, patched, fill } = cluster('ca', 'tls')
  await t.rejects(fill({ credentials: true }), /secrets\/m-credentials does not exist/)
  secrets['m-ca'].data = { 'ca.crt': 'YQ==' }
  await t.rejects(fill({ clientHosts: ['kafka.test'] }), /m-ca lacks ca.crt or ca.key/)
  t.strictSame(patched, [])
})
