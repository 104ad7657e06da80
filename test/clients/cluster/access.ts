// How clients reach a test cluster: in plain text, or by SCRAM-SHA-256 over TLS.

import { readFileSync } from 'node:fs'
import { type Admin, Kafka, type KafkaConfig, logLevel } from 'kafkajs'

export interface Credentials {
  /** The PEM certificate of the authority that signed the brokers' certificates. */
  readonly caFile: string
  readonly username: string
  readonly password: string
}

export interface Access {
  readonly addresses: readonly string[]
  readonly credentials?: Credentials
}

export const credentialWords = ({ credentials }: Access): string[] =>
  credentials === undefined ? [] : [credentials.caFile, credentials.username, credentials.password]

export function kafkajs({ addresses, credentials }: Access, config: Partial<KafkaConfig> = {}): Kafka {
  const security: Partial<KafkaConfig> | undefined = credentials && {
    ssl: { ca: [readFileSync(credentials.caFile)] },
    sasl: { mechanism: 'scram-sha-256', username: credentials.username, password: credentials.password },
  }
  return new Kafka({ brokers: [...addresses], logLevel: logLevel.NOTHING, ...security, ...config })
}

/** A new client each time, because kafkajs keeps asking a dead broker for metadata. */
export async function withAdmin<Result>(access: Access, work: (admin: Admin) => Promise<Result>): Promise<Result> {
  const admin = kafkajs(access).admin()
  try {
    await admin.connect()
    return await work(admin)
  } finally {
    await admin.disconnect()
  }
}

export function kcatOptions({ addresses, credentials }: Access): string[] {
  const settings = credentials && [
    'security.protocol=SASL_SSL',
    'sasl.mechanism=SCRAM-SHA-256',
    `ssl.ca.location=${credentials.caFile}`,
    `sasl.username=${credentials.username}`,
    `sasl.password=${credentials.password}`,
  ]
  return ['-b', addresses.join(','), ...(settings ?? []).flatMap((setting) => ['-X', setting])]
}
