// The server properties of SASL and delegation tokens: Kafka's, and two of Milena's own.
// A row with `doc` acts in Milena; the others are accepted, shown, and named in a warning when set.

import { boolean, className, double, int, list, long, password, short, string } from '../config-row.ts'
import { parseBootstrapUsers } from '../scram-bootstrap.ts'

const ONLY_BUILT_IN = "Only Kafka's own classes are accepted; another stops the start."
/** A property of Kafka's clients, which also acts on a node's own login. DescribeConfigs does not list it. */
export const URL_ENCODE = 'sasl.oauthbearer.header.urlencode'

export const saslConfigs = {
  'connection.failed.authentication.delay.ms': int(100, {
    min: 0,
    doc: 'Delay before a failed login gets its error and its connection is closed.',
  }),
  'connections.max.reauth.ms': long(0, {
    doc: 'Longest SASL session before a client must re-authenticate; 0: as long as its credential lasts.',
  }),
  'delegation.token.expiry.check.interval.ms': long(3_600_000, {
    min: 1,
    doc: 'Interval at which the controller removes expired delegation tokens.',
  }),
  'delegation.token.expiry.time.ms': long(86_400_000, {
    min: 1,
    doc: 'Time after which a delegation token expires unless it is renewed.',
  }),
  'delegation.token.max.lifetime.ms': long(604_800_000, {
    min: 1,
    doc: 'Time after which a delegation token cannot be renewed.',
  }),
  'delegation.token.secret.key': password(null, {
    doc: 'The secret from which delegation tokens are derived, the same on all nodes; none: no tokens.',
  }),
  'sasl.client.callback.handler.class': className(null, { doc: ONLY_BUILT_IN }),
  'sasl.enabled.mechanisms': list('GSSAPI', {
    dynamic: 'broker',
    doc: 'Any of PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 and OAUTHBEARER. Read at the start.',
  }),
  'sasl.jaas.config': password(null, {
    dynamic: 'broker',
    doc: "PLAIN's users, and this node's own credentials for other nodes. Read at the start.",
  }),
  'sasl.kerberos.kinit.cmd': string('/usr/bin/kinit', { dynamic: 'broker' }),
  'sasl.kerberos.min.time.before.relogin': long(60_000, { dynamic: 'broker' }),
  'sasl.kerberos.principal.to.local.rules': list('DEFAULT', { dynamic: 'broker' }),
  'sasl.kerberos.service.name': string(null, { dynamic: 'broker' }),
  'sasl.kerberos.ticket.renew.jitter': double(0.05, { dynamic: 'broker' }),
  'sasl.kerberos.ticket.renew.window.factor': double(0.8, { dynamic: 'broker' }),
  'sasl.login.callback.handler.class': className(null, { doc: ONLY_BUILT_IN }),
  'sasl.login.class': className(null, { doc: ONLY_BUILT_IN }),
  'sasl.login.connect.timeout.ms': int(null, {
    doc: 'Added to the read timeout for each request to an identity provider; 5000 if not set.',
  }),
  'sasl.login.read.timeout.ms': int(null, {
    doc: 'Added to the connect timeout for each request to an identity provider; 5000 if not set.',
  }),
  'sasl.login.refresh.buffer.seconds': short(300, { dynamic: 'broker' }),
  'sasl.login.refresh.min.period.seconds': short(60, { dynamic: 'broker' }),
  'sasl.login.refresh.window.factor': double(0.8, {
    dynamic: 'broker',
    doc: "The part of an access token's lifetime after which this node gets a new one.",
  }),
  'sasl.login.refresh.window.jitter': double(0.05, { dynamic: 'broker' }),
  'sasl.login.retry.backoff.max.ms': long(10_000, {
    doc: 'How long a token request is repeated while the endpoint is overloaded.',
  }),
  'sasl.login.retry.backoff.ms': long(100, { doc: 'Delay before a token request is repeated; it doubles each time.' }),
  'sasl.mechanism.controller.protocol': string('GSSAPI', {
    doc: 'The mechanism by which this broker logs in to controllers.',
  }),
  'sasl.mechanism.inter.broker.protocol': string('GSSAPI', {
    dynamic: 'broker',
    doc: 'The mechanism by which this broker logs in to other brokers. Read at the start.',
  }),
  'sasl.oauthbearer.allow.unverified.audience': boolean(false, {
    doc: 'Whether OAUTHBEARER may run without an expected audience.',
  }),
  'sasl.oauthbearer.allow.unverified.issuer': boolean(false, {
    doc: 'Whether OAUTHBEARER may run without an expected issuer.',
  }),
  'sasl.oauthbearer.assertion.algorithm': string('RS256', {
    values: ['ES256', 'RS256'],
    ignoreCase: true,
    doc: 'The signature of an assertion.',
  }),
  'sasl.oauthbearer.assertion.claim.aud': string(null, { doc: 'The audience of an assertion.' }),
  'sasl.oauthbearer.assertion.claim.exp.seconds': int(300, {
    min: 0,
    max: 86_400,
    doc: 'How long an assertion is valid.',
  }),
  'sasl.oauthbearer.assertion.claim.iss': string(null, {
    doc: 'The issuer of an assertion. If it is set, an assertion replaces the client secret.',
  }),
  'sasl.oauthbearer.assertion.claim.jti.include': boolean(false, { doc: 'Whether each assertion gets a unique id.' }),
  'sasl.oauthbearer.assertion.claim.nbf.seconds': int(60, {
    min: 0,
    max: 3600,
    doc: 'How long before its creation an assertion is valid.',
  }),
  'sasl.oauthbearer.assertion.claim.sub': string(null, { doc: 'The subject of an assertion.' }),
  'sasl.oauthbearer.assertion.file': string(null, {
    doc: 'A file with a signed assertion, which replaces the client secret.',
  }),
  'sasl.oauthbearer.assertion.private.key.file': string(null, {
    doc: 'The PEM file of the key that signs assertions.',
  }),
  'sasl.oauthbearer.assertion.private.key.passphrase': password(null, {
    doc: 'The password of the key that signs assertions.',
  }),
  'sasl.oauthbearer.assertion.template.file': string(null, {
    doc: 'A JSON file with a header and a payload that assertions start from.',
  }),
  'sasl.oauthbearer.client.credentials.client.id': string(null, {
    doc: "This node's client id at the token endpoint.",
  }),
  'sasl.oauthbearer.client.credentials.client.secret': password(null, {
    doc: "This node's client secret at the token endpoint.",
  }),
  'sasl.oauthbearer.clock.skew.seconds': int(30, {
    doc: "How far an access token's start of validity may lie in the future.",
  }),
  'sasl.oauthbearer.expected.audience': list('', { doc: 'An access token must name one of these audiences.' }),
  'sasl.oauthbearer.expected.issuer': string(null, { doc: 'An access token must have this issuer.' }),
  'sasl.oauthbearer.jwks.endpoint.refresh.ms': long(3_600_000, {
    doc: 'Interval at which the signing keys are read again.',
  }),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.max.ms': long(10_000),
  'sasl.oauthbearer.jwks.endpoint.retry.backoff.ms': long(100),
  'sasl.oauthbearer.jwks.endpoint.url': string(null, {
    doc: "The https, http or file URL of the identity provider's signing keys.",
  }),
  'sasl.oauthbearer.jwt.retriever.class': className(
    'org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever',
    { doc: ONLY_BUILT_IN },
  ),
  'sasl.oauthbearer.jwt.validator.class': className(
    'org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator',
    { doc: ONLY_BUILT_IN },
  ),
  'sasl.oauthbearer.scope': string(null, { doc: 'The scope that this node asks the token endpoint for.' }),
  'sasl.oauthbearer.scope.claim.name': string('scope'),
  'sasl.oauthbearer.sub.claim.name': string('sub', { doc: 'The claim of an access token that names the user.' }),
  'sasl.oauthbearer.token.endpoint.url': string(null, {
    doc: 'The https, http or file URL from which this node gets its own access token.',
  }),
  'sasl.server.callback.handler.class': className(null, { doc: ONLY_BUILT_IN }),
  'sasl.server.max.receive.size': int(524_288, {
    doc: 'Largest frame in bytes that a client may send before it has logged in.',
  }),
  'milena.sasl.jaas.file': string(null, {
    doc: "A JAAS file with a KafkaServer section. The command also takes it from Java's option in KAFKA_OPTS.",
  }),
  'milena.sasl.plain.scram.users': boolean(false, {
    doc: 'Whether PLAIN also accepts the SCRAM-SHA-512 users, with the same passwords. It then needs no JAAS entry.',
  }),
  'milena.scram.bootstrap.users': password(null, {
    check: (text) => {
      const users = parseBootstrapUsers(text)
      return typeof users === 'string' ? users : null
    },
    doc: 'SCRAM users that a new cluster starts with, as SCRAM-SHA-256=[name=admin,password=secret],…',
  }),
}
