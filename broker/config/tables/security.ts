// Kafka's server properties: listener security and the authorizer.
// A row with `doc` acts in Milena; the others are accepted, shown, and named in a warning when set.

import { GROUPS_CLAIM, GROUPS_CLAIM_OPTIONAL } from '../../../protocol/acl.ts'
import { authorizerFault } from '../authorizer-settings.ts'
import { boolean, className, list, string } from '../config-row.ts'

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
    internal: true,
    doc: 'Principals that ACLs do not restrict, separated by semicolons.',
  }),
  [GROUPS_CLAIM]: string(null, {
    nonEmpty: true,
    doc: "The claim of a token that lists its user's groups, such as groups; it lets ACLs name Group:NAME.",
  }),
  [GROUPS_CLAIM_OPTIONAL]: boolean(false, {
    doc: 'Whether a token without that claim is in no group, as with Keycloak. Otherwise its groups are unknown.',
  }),
  'early.start.listeners': list(null),
  'listener.security.protocol.map': string(
    'SASL_SSL:SASL_SSL,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT',
    { dynamic: 'broker', doc: 'Security protocol of each listener name.' },
  ),
  'principal.builder.class': className('org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder', {
    dynamic: 'broker',
  }),
  'security.inter.broker.protocol': string('PLAINTEXT', {
    values: ['PLAINTEXT', 'SSL', 'SASL_PLAINTEXT', 'SASL_SSL'],
    doc: 'Names the listener between brokers if inter.broker.listener.name is not set.',
  }),
  'security.providers': string(null),
}
