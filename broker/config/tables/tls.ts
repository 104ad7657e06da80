// Kafka's server properties for TLS. Each one can also be set for one listener, behind `listener.name.NAME.`.
// A row with `doc` acts in Milena; the others are accepted, shown, and named in a warning when set.

import { boolean, className, list, password, string } from '../config-row.ts'

const dynamic = 'broker'
const STORE_TYPES = 'JKS, PKCS12 or PEM.'

export const tlsConfigs = {
  'ssl.allow.dn.changes': boolean(false, { doc: 'Whether a renewed certificate may have another subject.' }),
  'ssl.allow.san.changes': boolean(false, { doc: 'Whether a renewed certificate may lack host names of the old one.' }),
  'ssl.cipher.suites': list('', { dynamic, doc: "Cipher suites by their standard names; empty: Node.js's defaults." }),
  'ssl.client.auth': string('none', {
    values: ['required', 'requested', 'none'],
    dynamic,
    doc: "Whether clients must or may send a certificate. Needs a trust store; on SASL_SSL, the listener's prefix.",
  }),
  'ssl.enabled.protocols': list('TLSv1.2,TLSv1.3', { dynamic, doc: 'TLS versions; those before 1.2 are never used.' }),
  'ssl.endpoint.identification.algorithm': string('https', {
    dynamic,
    doc: 'https: the certificate of another node must name its host. Empty: it need not.',
  }),
  'ssl.engine.factory.class': className(null, { dynamic, doc: "Any class but Kafka's default is refused." }),
  'ssl.key.password': password(null, { dynamic, doc: "The password of the private key; by default the key store's." }),
  'ssl.keymanager.algorithm': string('SunX509', { dynamic, doc: "Any algorithm but Java's own is refused." }),
  'ssl.keystore.certificate.chain': password(null, { dynamic, doc: 'The certificate and its issuers as PEM text.' }),
  'ssl.keystore.key': password(null, { dynamic, doc: 'The private key as PEM text.' }),
  'ssl.keystore.location': string(null, { dynamic, doc: 'The key store file; it is read again when it changes.' }),
  'ssl.keystore.password': password(null, { dynamic, doc: 'The password of a JKS or PKCS12 key store.' }),
  'ssl.keystore.type': string('JKS', { dynamic, doc: STORE_TYPES }),
  'ssl.principal.mapping.rules': string('DEFAULT', {
    doc: "Rules that turn the subject of a client's certificate into a user name.",
  }),
  'ssl.protocol': string('TLSv1.3', { dynamic }),
  'ssl.provider': string(null, { dynamic, doc: 'Any provider but SunJSSE is refused.' }),
  'ssl.secure.random.implementation': string(null, { dynamic }),
  'ssl.trustmanager.algorithm': string('PKIX', { dynamic, doc: "Any algorithm but Java's own is refused." }),
  'ssl.truststore.certificates': password(null, { dynamic, doc: 'The trusted certificates as PEM text.' }),
  'ssl.truststore.location': string(null, { dynamic, doc: 'The trust store file; it is read again when it changes.' }),
  'ssl.truststore.password': password(null, { dynamic, doc: 'The password of a JKS or PKCS12 trust store.' }),
  'ssl.truststore.type': string('JKS', { dynamic, doc: STORE_TYPES }),
}
