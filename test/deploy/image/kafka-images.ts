// The services of kafka-images.yaml: each serves its clients, refuses others, and keeps its data on its volume.

import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { jksOf, jksWith } from '../../broker/security/tls/stores.ts'
import { expect, refuse } from '../../clients/harness.ts'
import { Authority } from '../../harness/certificates.ts'
import { until } from '../../harness/until.ts'
import { readCompose, shell } from '../compose.ts'
import { type Context, expectRecords, kcat, produce } from './suite.ts'

const STORE_PASSWORD = 'store-secret'

interface Case {
  /** librdkafka's settings of clients that are served, and of clients that are not. */
  readonly served?: readonly (readonly string[])[]
  readonly refused?: readonly (readonly string[])[]
  /** The data directory, if the service has a volume for it. */
  readonly data?: string
  readonly clusterId?: string
}

export function writeFiles(directory: string): void {
  const authority = new Authority()
  const [broker, client] = [authority.issue('CN=broker'), authority.issue('CN=client')]
  const files = {
    'secrets/kafka.keystore.jks': jksOf(broker, STORE_PASSWORD),
    'secrets/kafka.truststore.jks': jksWith([], [authority.certificate], STORE_PASSWORD),
    'secrets/password': `${STORE_PASSWORD}\n`,
    'secrets/kafka.keystore.pem': broker.chain,
    'secrets/kafka.keystore.key': broker.key,
    'secrets/kafka.truststore.pem': authority.certificate,
    'secrets/broker.jaas':
      'KafkaServer { org.apache.kafka.common.security.plain.PlainLoginModule required user_ada="first-secret"; };',
    'config/server.properties': [
      'listeners=SASL_PLAINTEXT://:9102',
      'advertised.listeners=SASL_PLAINTEXT://overridden:9102',
      'sasl.enabled.mechanisms=PLAIN',
    ].join('\n'),
    'client.pem': client.chain,
    'client.key': client.key,
  }
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), content)
  }
}

function casesOf(files: string): Record<string, Case> {
  const trust = `ssl.ca.location=${files}/secrets/kafka.truststore.pem`
  const anonymous = ['security.protocol=SSL', trust]
  const certified = [
    ...anonymous,
    `ssl.certificate.location=${files}/client.pem`,
    `ssl.key.location=${files}/client.key`,
  ]
  const login = (mechanism: string, user: string, password: string, protocol = 'SASL_PLAINTEXT') => [
    ...[`security.protocol=${protocol}`, ...(protocol === 'SASL_SSL' ? [trust] : [])],
    ...[`sasl.mechanism=${mechanism}`, `sasl.username=${user}`, `sasl.password=${password}`],
  ]
  return {
    apache: { data: '/tmp/kraft-combined-logs', clusterId: 'q1Sh-9_ISia_zwGINzRvyQ' },
    'apache-file': { served: [login('PLAIN', 'ada', 'first-secret')], refused: [[]] },
    'confluent-zookeeper': { data: '/var/lib/kafka/data' },
    'confluent-tls': { served: [certified], refused: [anonymous] },
    bitnami: { data: '/bitnami/kafka/data', clusterId: 'abcdefghijklmnopqrstuv' },
    'bitnami-logins': {
      data: '/bitnami/kafka/data',
      served: ['PLAIN', 'SCRAM-SHA-256'].map((mechanism) => login(mechanism, 'bob@example.com', 'a"b\\c=[d]')),
      // The second is the default user of Bitnami's image.
      refused: [[], login('PLAIN', 'user', 'bitnami')],
    },
    'bitnami-jks': {
      served: [login('SCRAM-SHA-512', 'ada', 'first-secret', 'SASL_SSL')],
      refused: [login('PLAIN', 'ada', 'another', 'SASL_SSL')],
    },
    'bitnami-pem': { served: [certified], refused: [anonymous] },
  }
}

export async function kafkaImages({ report, directory, createProject }: Context): Promise<void> {
  const files = join(directory, 'files')
  writeFiles(files)
  const [file, variable] = [join(import.meta.dirname, 'kafka-images.yaml'), `FILES=${files}`]
  const services = await readCompose(file, variable)
  const project = await createProject({ file, variables: [variable] })
  for (const [name, { served = [[]], refused = [], data, clusterId }] of Object.entries(casesOf(files))) {
    await report.check(`the settings of another image work: ${name}`, async () => {
      await project.up(name)
      const container = project.container(name)
      const address = `localhost:${services[name]!.ports![0]!.published}`
      await produce(address, name, served[0])
      await Promise.all([
        ...served.map((settings) => expectRecords(address, [name], settings)),
        ...refused.map((settings) => kcat(address, settings, ['-L', '-m', '1'], { exitCode: 1 })),
      ])
      if (data !== undefined) await shell(container, `[ -d ${data}/letters-0 ]`)
      await until('the start is complete', () => container.output.includes(' ready in '))
      if (clusterId !== undefined) expect(container.output, new RegExp(`cluster ${clusterId},`))
      refuse(await shell(container, 'cat /proc/[0-9]*/cmdline 2>/dev/null || true'), /-secret|PRIVATE KEY/)
      assert.equal(await container.stop(), 0, container.output)
      refuse(container.output, /-secret/)
    })
  }
  await report.check('--check accepts the variables for TLS that a start accepts', async () => {
    expect(await project.compose('run', '--rm', '--no-TTY', 'confluent-tls', '--check'), /accepts these settings/)
  })
}
