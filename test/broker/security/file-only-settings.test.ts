// The settings that no client may change, because they would give it a node's secrets or a login at the controller.

import t from 'tap'
import { STANDARD_AUTHORIZER } from '../../../broker/config/authorizer-settings.ts'
import { RESOURCE } from '../../../broker/metadata/image.ts'
import '../../../broker/security/tls/node-tls.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import type { Client } from '../../harness/broker.ts'
import { Authority, pemProperties } from '../../harness/certificates.ts'
import { Nodes } from '../../harness/nodes.ts'
import { PLAIN_MODULE } from '../../harness/sasl-client.ts'
import { setConfig } from './secured.ts'

const WITH_AUTHORIZER = { 'authorizer.class.name': STANDARD_AUTHORIZER, 'super.users': 'User:ANONYMOUS' }
const jaasOf = (user: string) => `${PLAIN_MODULE} user_${user}="secret";`
const [authority, foreign] = [new Authority(), new Authority('CN=Foreign authority')]
const CONTROLLER_WITH_LOGINS = {
  ...pemProperties(authority.issue('CN=node1')),
  'listener.security.protocol.map': 'PLAINTEXT:PLAINTEXT,CONTROLLER:SASL_SSL',
  'sasl.enabled.mechanisms': 'PLAIN',
  'sasl.jaas.config': jaasOf('node'),
}

async function accepted(client: Client, resourceName: string, settings: Record<string, string>): Promise<string[]> {
  const names: string[] = []
  for (const [name, value] of Object.entries(settings)) {
    if ((await setConfig(client, RESOURCE.broker, resourceName, name, value)) === ErrorCode.NONE) names.push(name)
  }
  return names
}

t.test('not even a super user can name the files and URLs of OAUTHBEARER', async (t) => {
  const nodes = await Nodes.start(2, WITH_AUTHORIZER)
  const prefix = 'listener.name.plaintext.oauthbearer.sasl.oauthbearer'
  const settings = {
    [`${prefix}.token.endpoint.url`]: 'http://client/token',
    [`${prefix}.jwks.endpoint.url`]: 'http://client/keys',
    [`${prefix}.assertion.file`]: '/keys',
    [`${prefix}.assertion.template.file`]: '/keys',
    'listener.name.plaintext.sasl.oauthbearer.assertion.private.key.file': '/keys',
    [`${prefix}.scope`]: 'kafka',
  }
  const [atBroker, atController] = [await nodes.connect(1), await nodes.connect(1, 'test', 9093)]
  t.strictSame(await accepted(atBroker, '1', settings), [`${prefix}.scope`])
  t.strictSame(await accepted(atBroker, '', settings), [`${prefix}.scope`])
  t.strictSame(await accepted(atController, '2', settings), [`${prefix}.scope`])
})

t.test('only under an authorizer can a client change whom the controller admits', async (t) => {
  const settings = {
    'listener.name.controller.plain.sasl.jaas.config': jaasOf('stranger'),
    'sasl.jaas.config': jaasOf('stranger'),
    'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-512',
    'listener.name.controller.ssl.truststore.certificates': authority.certificate + foreign.certificate,
    'listener.name.controller.ssl.client.auth': 'none',
    'ssl.client.auth': 'none',
  }
  const open = await (await Nodes.start(1, CONTROLLER_WITH_LOGINS)).connect(1)
  t.strictSame(await accepted(open, '1', settings), [])
  const harmless = {
    'listener.name.controller.max.connections': '100',
    'listener.name.plaintext.ssl.client.auth': 'none',
    'sasl.enabled.mechanisms': 'PLAIN',
  }
  t.strictSame(await accepted(open, '1', harmless), Object.keys(harmless))
  const secured = await (await Nodes.start(1, { ...CONTROLLER_WITH_LOGINS, ...WITH_AUTHORIZER })).connect(1)
  t.strictSame(await accepted(secured, '1', settings), Object.keys(settings))
})
