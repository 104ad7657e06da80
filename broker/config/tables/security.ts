// Kafka's server properties: listener security, TLS, authorizer.
// A row with `doc` acts in Milena; the others are accepted, shown, and named in a warning when set.

import { authorizerFault, superUsersFault } from '../authorizer-settings.ts'
import { boolean, className, list, password, string } from '../config-row.ts'

export const securityConfigs = {
  'authorizer.class.name': string('', {
    check: authorizerFault,
    doc: 'org.apache.kafka.metadata.authorizer.StandardAuthorizer enforces ACLs; empty allows every request.',
  }),
  // Kafka's authorizer reads these two itself, so DescribeConfigs does not list them unless they are set.
  'allow.everyone.if.no.acl.found': boolean(false, {
    internal: true,
    doc: 'Whether everyone may use a resource to which no ACL applies.',
  }),
  'super.users': string('', {
    check: superUsersFault,
    internal: true,
    doc: 'Principals that ACLs do not restrict, separated by semicolons.',
  }),
  'early.start.listeners': list(null),
  'listener.security.protocol.map': string(
    'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    { dynamic: 'broker', doc: 'Security protocol of each listener name; only PLAINTEXT is supported.' },
  ),
  'principal.builder.class': className('org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder', {
    dynamic: 'broker',
  }),
  'security.inter.broker.protocol': string('PLAINTEXT', {
    values: ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'],
    doc: 'Names the listener between brokers if inter.broker.listener.name is not set.',
  }),
  'security.providers': string(null),
  'ssl.allow.dn.changes': boolean(false),
  'ssl.allow.san.changes': boolean(false),
  'ssl.cipher.suites': list('', { dynamic: 'broker' }),
  'ssl.client.auth': string('none', { values: ['required', 'requested', 'none'], dynamic: 'broker' }),
  'ssl.enabled.protocols': list('TLSv1.2,TLSv1.3', { dynamic: 'broker' }),
  'ssl.endpoint.identification.algorithm': string('https', { dynamic: 'broker' }),
  'ssl.engine.factory.class': className(null, { dynamic: 'broker' }),
  'ssl.key.password': password(null, { dynamic: 'broker' }),
  'ssl.keymanager.algorithm': string('SunX509', { dynamic: 'broker' }),
  'ssl.keystore.certificate.chain': password(null, { dynamic: 'broker' }),
  'ssl.keystore.key': password(null, { dynamic: 'broker' }),
  'ssl.keystore.location': string(null, { dynamic: 'broker' }),
  'ssl.keystore.password': password(null, { dynamic: 'broker' }),
  'ssl.keystore.type': string('JKS', { dynamic: 'broker' }),
  'ssl.principal.mapping.rules': string('DEFAULT'),
  'ssl.protocol': string('TLSv1.3', { dynamic: 'broker' }),
  'ssl.provider': string(null, { dynamic: 'broker' }),
  'ssl.secure.random.implementation': string(null, { dynamic: 'broker' }),
  'ssl.trustmanager.algorithm': string('PKIX', { dynamic: 'broker' }),
  'ssl.truststore.certificates': password(null, { dynamic: 'broker' }),
  'ssl.truststore.location': string(null, { dynamic: 'broker' }),
  'ssl.truststore.password': password(null, { dynamic: 'broker' }),
  'ssl.truststore.type': string('JKS', { dynamic: 'broker' }),
}
