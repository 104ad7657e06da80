// Reviews tiered storage on the brokers that have it.

import { describeTiers } from '../../../client/admin/tiers.ts'
import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { Finding } from '../finding.ts'
import { type ConfiguredBroker, MASTER_KEYS, textOf } from './settings.ts'
import { attempt, ok, problem, someOf, unknown } from './verdicts.ts'

const CURE = 'Run milena doctor --bucket FILE on that node, with its properties file.'

export async function reviewTiering(client: KafkaClient, broker: ConfiguredBroker): Promise<Finding[]> {
  const subject = 'tiered storage'
  if (textOf(broker, 'remote.log.storage.system.enable') !== 'true') return []
  if (textOf(broker, 'milena.remote.url') === '') {
    return [unknown(subject, 'it is not reported, as by Apache Kafka', "Look at the broker's metrics yourself.")]
  }
  const findings = await attempt(subject, async () => {
    const { partitions, bucketProblem } = await describeTiers(client, broker.id, null)
    const failing = partitions.filter((one) => one.problem !== null)
    const names = someOf(failing.map(({ topic, partition }) => `${topic}-${partition}`))
    const faults = [
      ...failing.slice(0, 1).map((first) => `the uploads of ${names} fail: ${first.problem}`),
      ...(bucketProblem === null ? [] : [`snapshots or deletions fail: ${bucketProblem}`]),
    ]
    if (faults.length === 0) return [ok(subject, 'no upload fails')]
    return faults.map((message) => problem(subject, 'tiering-failing', message, CURE))
  })
  if (MASTER_KEYS.some((name) => textOf(broker, name))) return findings
  const message = 'without a master key, a restore from the bucket lacks access keys and the other secrets'
  const cure = 'Set milena.encryption.key.file on every node, and keep a copy of the key outside the cluster.'
  return [...findings, problem('restore', 'no-master-key', message, cure)]
}
