// Starts Apache Kafka 3.9.1 in either of its modes.

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Broker, startKafkaFrom } from '../../clients/brokers.ts'
import { OldKafka, oldKafkaJars } from '../../clients/java/old-kafka.ts'

export async function startWithKRaft(settings: readonly string[]): Promise<Broker> {
  return await startKafkaFrom(await oldKafkaJars('3.9.1'), settings)
}

export async function startWithZooKeeper(
  settings: readonly string[],
): Promise<Pick<Broker, 'bootstrap' | 'dataDir' | 'dispose'>> {
  const dir = mkdtempSync(join(tmpdir(), 'milena-kafka-'))
  const properties = [
    ...settings,
    'authorizer.class.name=kafka.security.authorizer.AclAuthorizer',
    'inter.broker.listener.name=PLAINTEXT',
    'zookeeper.session.timeout.ms=60000',
    'offsets.commit.timeout.ms=120000',
  ]
  const kafka = await OldKafka.start('3.9.1', dir, { properties })
  const dispose = async () => {
    await kafka.close()
    rmSync(dir, { recursive: true, force: true })
  }
  return { bootstrap: kafka.bootstrap, dataDir: kafka.dataDir(), dispose }
}
