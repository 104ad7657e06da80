// Kafka 3.9 with TLS, SCRAM and ACLs. The mirror's user may read topics, and describe their configs and the groups.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createAcls } from '../../../client/admin/acls.ts'
import { setScramPassword } from '../../../client/admin/scram.ts'
import { Authority } from '../../harness/certificates.ts'
import { reservePorts } from '../brokers.ts'
import { startSource } from './clusters.ts'

export const PASSWORD = 'never-shown'
const SCRAM = 'org.apache.kafka.common.security.scram.ScramLoginModule required'
const RIGHTS = [
  ['read', 'topic'],
  ['describeConfigs', 'topic'],
  ['describe', 'group'],
] as const

/** The test's own clients are super users, on a listener without TLS. `options` are for `milena mirrors`. */
export async function startSecuredSource(root: string) {
  const write = (name: string, text: string) => {
    writeFileSync(join(root, name), text)
    return join(root, name)
  }
  const { key, chain, authority } = new Authority().issue('CN=source')
  const port = await reservePorts(1)
  const source = await startSource(root, '3.9.1', {
    listener: { protocol: 'SASL_SSL', port },
    properties: [
      'ssl.keystore.type=PEM',
      `ssl.keystore.location=${write('source.pem', key + chain)}`,
      'sasl.enabled.mechanisms=SCRAM-SHA-512',
      `listener.name.other.scram-sha-512.sasl.jaas.config=${SCRAM};`,
      'connections.max.reauth.ms=15000',
      'authorizer.class.name=kafka.security.authorizer.AclAuthorizer',
      'super.users=User:ANONYMOUS',
    ],
  })
  await setScramPassword(source.client, 'mirror', PASSWORD, { mechanisms: ['SCRAM-SHA-512'] })
  const all = { principal: 'User:mirror', host: '*', permission: 'allow', resourceName: '*', patternType: 'literal' }
  await createAcls(
    source.client,
    RIGHTS.map(([operation, resourceType]) => ({ ...all, operation, resourceType })),
  )
  const login = [
    'security.protocol=SASL_SSL',
    'ssl.truststore.type=PEM',
    `ssl.truststore.location=${write('authority.pem', authority)}`,
    'sasl.mechanism=SCRAM-SHA-512',
    `sasl.jaas.config=${SCRAM} username="mirror" password="${PASSWORD}";`,
  ]
  const config = write('client.properties', login.join('\n'))
  return { source, options: ['--source', `127.0.0.1:${port}`, '--source-config', config] }
}
