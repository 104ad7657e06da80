// One secured node, as an operator of Kafka would set it up: a server.properties, a JAAS file, and a directory that
// Kafka's storage tool has formatted with the first SCRAM user. Kafka and Milena run on the same three.

import { join } from 'node:path'
import { PeerClient } from '../../../client/connection/peer-client.ts'
import { scramClient } from '../../../client/connection/sasl/client.ts'
import { SCRAM_HASHES } from '../../../client/connection/sasl/scram-keys.ts'
import { realHost } from '../../../host/real/host.ts'
import type { Authority } from '../../harness/certificates.ts'
import { Child } from '../../harness/child.ts'
import type { IdentityProvider } from '../../harness/identity-provider.ts'
import { MilenaProcess } from '../../harness/milena-process.ts'
import { until } from '../../harness/until.ts'
import { milenaCommand } from '../built.ts'
import { run } from '../harness.ts'
import { jars, toolJvm, writeProperties } from '../java/kafka.ts'
import { MECHANISMS, type Ports, SESSION_MS, write, writePem } from './cases.ts'

const SECURITY = 'org.apache.kafka.common.security'
const VALIDATOR = `${SECURITY}.oauthbearer.OAuthBearerValidatorCallbackHandler`
const ADMIN_BY_SCRAM = `${SECURITY}.scram.ScramLoginModule required username="admin" password="admin-secret";`
const JAAS_FILE = `KafkaServer {
  ${SECURITY}.plain.PlainLoginModule required
    username="admin" password="admin-secret"
    user_admin="admin-secret" user_alice="alice-secret" user_bob="bob-secret";
};
`

export class SecuredNode {
  readonly #directory: string
  readonly #ports: Ports
  readonly #jwksUrl: string
  readonly #config: string
  readonly #jaasOption: string
  /** The --command-config of tools that act as the super user. */
  readonly adminConfig: string

  constructor(directory: string, ports: Ports, authority: Authority, provider: IdentityProvider) {
    this.#directory = directory
    this.#ports = ports
    this.#jwksUrl = `${provider.url}/jwks`
    this.#jaasOption = `-Djava.security.auth.login.config=${write(directory, 'jaas.conf', JAAS_FILE)}`
    const listeners = Object.entries(ports).map(([name, port]) => `${name}://127.0.0.1:${port}`)
    const ofSasl = ['sasl_plaintext', 'sasl_ssl', 'brief', 'controller'].flatMap((name) => [
      `listener.name.${name}.scram-sha-256.sasl.jaas.config=${ADMIN_BY_SCRAM}`,
      `listener.name.${name}.scram-sha-512.sasl.jaas.config=${ADMIN_BY_SCRAM}`,
      `listener.name.${name}.oauthbearer.sasl.jaas.config=${SECURITY}.oauthbearer.OAuthBearerLoginModule required;`,
      `listener.name.${name}.oauthbearer.sasl.server.callback.handler.class=${VALIDATOR}`,
    ])
    const protocols = 'SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL,BRIEF:SASL_SSL,CONTROLLER:SASL_PLAINTEXT'
    this.#config = writeProperties(directory, 0, ports.CONTROLLER, [
      `listeners=${listeners}`,
      `advertised.listeners=${listeners}`,
      `listener.security.protocol.map=${protocols}`,
      'inter.broker.listener.name=SASL_PLAINTEXT',
      'sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512',
      'sasl.mechanism.controller.protocol=PLAIN',
      `sasl.enabled.mechanisms=${MECHANISMS}`,
      ...ofSasl,
      `listener.name.brief.scram-sha-512.connections.max.reauth.ms=${SESSION_MS}`,
      ...Object.entries(provider.properties).map(([name, value]) => `${name}=${value}`),
      'delegation.token.secret.key=token-secret',
      'ssl.keystore.type=PEM',
      `ssl.keystore.location=${writePem(directory, 'broker', authority.issue('CN=broker'))}`,
      'ssl.truststore.type=PEM',
      `ssl.truststore.location=${write(directory, 'authority.pem', authority.certificate)}`,
      'ssl.client.auth=required',
      'ssl.principal.mapping.rules=RULE:^CN=(.*)$/$1/',
      'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users=User:admin',
    ])
    const admin = [
      'security.protocol=SASL_PLAINTEXT',
      'sasl.mechanism=SCRAM-SHA-512',
      `sasl.jaas.config=${ADMIN_BY_SCRAM}`,
    ]
    this.adminConfig = write(directory, 'admin.properties', admin.join('\n'))
  }

  async format(): Promise<void> {
    const user = ['--add-scram', 'SCRAM-SHA-512=[name=admin,password=admin-secret]']
    const format = [
      'format',
      '--standalone',
      '--cluster-id',
      'MilenaPeerKafkaBrokerA',
      '--config',
      this.#config,
      ...user,
    ]
    await run('java', [...toolJvm, '-cp', `${await jars('broker')}/*`, 'kafka.tools.StorageTool', ...format])
  }

  async startKafka(): Promise<Child> {
    const options = [this.#jaasOption, `-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=${this.#jwksUrl}`]
    const classPath = `${await jars('broker')}/*`
    const child = new Child('java', [...toolJvm, '-Xmx768M', ...options, '-cp', classPath, 'kafka.Kafka', this.#config])
    const client = this.admin()
    const isUp = () =>
      client.send('Metadata', { topics: [] }).then(
        ({ brokers }) => brokers.length > 0,
        () => false,
      )
    await until('Kafka serves', () => !child.running || isUp(), { pollMs: 500 }).finally(() => client.close())
    return running(child)
  }

  /** `overrides` have the form `key=value`. */
  async startMilena(...overrides: string[]): Promise<Child> {
    const command = milenaCommand(join(import.meta.dirname, '..', '..', '..'))
    const env = { KAFKA_OPTS: this.#jaasOption }
    const child = new MilenaProcess(['serve', this.#config, ...overrides], { command, env, cwd: this.#directory })
    await child.ready()
    return running(child)
  }

  /** The super user's client. */
  admin(port = this.#ports.SASL_PLAINTEXT): PeerClient {
    const host = realHost()
    const sasl = scramClient(host, SCRAM_HASHES[1]!, { user: 'admin', password: 'admin-secret' })
    return new PeerClient(host, { host: '127.0.0.1', port }, 'admin', { sasl })
  }
}

function running(child: Child): Child {
  if (!child.running) throw new Error(`the broker has ended:\n${child.lines.slice(-30).join('\n')}`)
  return child
}
