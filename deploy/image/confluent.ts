// The variables by which Confluent's and Apache's images name key stores, and the files with their passwords.

import { resolve } from 'node:path'
import type { ContainerFiles } from './container-files.ts'
import { readFor, type Settings } from './settings.ts'

const SECRETS = '/etc/kafka/secrets'
const STORES = {
  KAFKA_SSL_KEYSTORE_FILENAME: 'ssl.keystore.location',
  KAFKA_SSL_TRUSTSTORE_FILENAME: 'ssl.truststore.location',
}
const PASSWORD_FILES = {
  KAFKA_SSL_KEYSTORE_CREDENTIALS: 'ssl.keystore.password',
  KAFKA_SSL_KEY_CREDENTIALS: 'ssl.key.password',
  KAFKA_SSL_TRUSTSTORE_CREDENTIALS: 'ssl.truststore.password',
}

export function translateConfluent(settings: Settings, files: ContainerFiles): void {
  for (const [variable, property] of Object.entries({ ...STORES, ...PASSWORD_FILES })) {
    const name = settings.take(variable)
    if (name === undefined || settings.has(property)) continue
    const path = resolve(SECRETS, name)
    settings.fill(property, variable in STORES ? files.resolve(path) : readFor(variable, () => files.readText(path)))
  }
}
