// The table of the clients that CI tests. Their versions come from the files that pin them for the tests.

import { readFileSync } from 'node:fs'
import { type Sections, table } from './markdown.ts'

/** The version that follows `prefix`, which is a regular expression, in a file of test/clients/. */
function pinned(path: string, prefix: string): string {
  const text = readFileSync(new URL(`../../test/clients/${path}`, import.meta.url), 'utf8')
  const version = new RegExp(`${prefix}(\\d[\\w.]*)`, 'm').exec(text)?.[1]
  if (version === undefined) throw new Error(`test/clients/${path} has no version after ${prefix}`)
  return version
}

const go = (path: string, name: string) => pinned(path, `/${name} v`)
const maven = (set: string, name: string) => pinned(`java/${set}.xml`, `>${name}</artifactId>\\s*<version>`)
const pip = (folder: string, name: string) => pinned(`${folder}/requirements.txt`, `^${name}==`)
const npm = (folder: string, name: string) =>
  pinned(`${folder}/package-lock.json`, `"node_modules/${name}": {\\s*"version": "`)
const DEBIAN = "Debian's package"

export function clientSections(): Sections {
  const byProtocol = {
    Kafka: {
      "Kafka's Java client": `${maven('old', 'kafka-clients')}, ${maven('tools', 'kafka-tools')}`,
      "Kafka's tools": maven('tools', 'kafka-tools'),
      'Kafka Streams': maven('streams', 'kafka-streams'),
      Flink: `${maven('flink', 'flink-clients')} with the connector ${maven('flink', 'flink-connector-kafka')}`,
      'confluent-kafka for Python (librdkafka)': pip('python', 'confluent-kafka'),
      'kcat (librdkafka)': DEBIAN,
      'franz-go': go('go/go.mod', 'franz-go'),
      'IBM/sarama': go('go/go.mod', 'sarama'),
      'Shopify/sarama': `${go('old/sarama/older.mod', 'sarama')}, ${go('old/sarama/go.mod', 'sarama')}`,
      kafkajs: npm('../..', 'kafkajs'),
      '@platformatic/kafka': npm('../..', '@platformatic/kafka'),
      'kafka-node': npm('old', 'kafka-node'),
      'NestJS microservices': npm('old', '@nestjs/microservices'),
      Burrow: DEBIAN,
      'Mongey/terraform-provider-kafka': go('dms/kafka-provider/go.mod', 'terraform-provider-kafka'),
      OpenTofu: pinned('dms/opentofu.ts', "TOFU_VERSION = '"),
    },
    'Schema registry': {
      'confluent-kafka for Python': pip('registry', 'confluent-kafka\\S*'),
      '@kafkajs/confluent-schema-registry': npm('registry', '@kafkajs/confluent-schema-registry'),
      "franz-go's sr": go('go/go.mod', 'sr'),
    },
    SQS: {
      awscli: DEBIAN,
      boto3: pip('sqs', 'boto3'),
      Celery: pip('sqs', 'celery'),
      '@aws-sdk/client-sqs': npm('sqs', '@aws-sdk/client-sqs'),
      'sqs-consumer': npm('sqs', 'sqs-consumer'),
    },
    REST: {
      'python-openstackclient': pip('dms', 'python-openstackclient'),
      otcextensions: pip('dms', 'otcextensions'),
      huaweicloudsdkdms: pip('dms', 'huaweicloudsdkdms'),
      huaweicloudsdkkafka: pip('dms', 'huaweicloudsdkkafka'),
      gophertelekomcloud: `${go('dms/go/go.mod', 'gophertelekomcloud')}, ${go('dms/otc/go.mod', 'gophertelekomcloud')}`,
      openstack4j: maven('openstack4j', 'openstack4j'),
      'openapi-python-client': pinned('dms/openapi-requirements.txt', '^openapi-python-client=='),
    },
    'Transit secrets engine': { 'Vault, as the server': pinned('transit.ts', "VAULT_VERSION = '") },
  }
  const rows = Object.entries(byProtocol).flatMap(([protocol, clients]) =>
    Object.entries(clients).map(([client, versions]) => [protocol, client, versions]),
  )
  return { clients: table(['Protocol', 'Client', 'Versions'], rows) }
}
