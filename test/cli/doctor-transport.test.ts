import { X509Certificate } from 'node:crypto'
import t from 'tap'
import { diagnoseTls } from '../../cli/doctor/transport.ts'
import { Authority, clientOptions } from '../harness/certificates.ts'

const authority = new Authority()
const address = { host: '127.0.0.1', port: 9093 }

t.test('a wildcard is not advised as a name to connect by', async (t) => {
  const certificate = new X509Certificate(authority.issue('CN=node', { hosts: ['*.mq-headless'] }).chain)
  const facts = { certificate, verifyError: 'ERR_TLS_CERT_ALTNAME_INVALID', alert: null }
  t.match(diagnoseTls(address, facts, false, undefined), { remedy: /^Connect by a name that fits \(a \* stands for/ })
})

t.test('a client certificate for servers only is not blamed on its authority', async (t) => {
  const own = clientOptions(authority, authority.issue('CN=node', { onlyFor: 'server' }))
  const facts = { certificate: undefined, verifyError: null, alert: null }
  t.match(diagnoseTls(address, facts, true, own), {
    message: /lacks clientAuth/,
    remedy: /extended key usage clientAuth/,
  })
})
