// Examines what another schema registry has left in the registry's topic.

import { describeConfigs } from '../../client/admin/configs.ts'
import { listTopics } from '../../client/admin/topics.ts'
import { hasCode } from '../../client/errors.ts'
import type { KafkaClient } from '../../client/kafka-client.ts'
import { findUnsupported } from '../../client/registry/unsupported.ts'
import { ErrorCode } from '../../protocol/error-codes.ts'
import type { Finding } from './finding.ts'
import { someOf, warning } from './review/verdicts.ts'

const KEYS = ['milena.registry.topic', 'milena.registry.max.bytes']
const REMEDY = 'See "Replace another registry" in docs/guides/schema-registry.md.'

export async function examineSchemas(client: KafkaClient, brokerId: number): Promise<Finding[]> {
  const configs = await describeConfigs(client, { type: 'broker', name: String(brokerId) }, { keys: KEYS })
  const [name, maxSize] = KEYS.map((key) => configs.find((one) => one.name === key)?.value)
  if (!name) return []
  const topic = (await listTopics(client, { includeInternal: true })).find((one) => one.name === name)
  // Another check reports partitions without a leader, for which a read would wait.
  if (topic === undefined || topic.partitions.some(({ leader }) => leader === null)) return []
  try {
    const found = await findUnsupported(client, name, Number(maxSize))
    return found.map(({ fault, names }) =>
      warning('schemas', 'unsupported-schemas', `${fault}: ${someOf(names)}`, REMEDY),
    )
  } catch (error) {
    // The rights that a review asks for do not include reading records, so it must not fail for that.
    if (!hasCode(error, ErrorCode.TOPIC_AUTHORIZATION_FAILED)) throw error
    return [warning('schemas', 'not-checked', `${name} cannot be read`, 'Run the doctor with Read on that topic.')]
  }
}
