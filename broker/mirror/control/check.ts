// Says what a mirror would copy and what it would not. It changes nothing on either side.

import type { KafkaClient } from '../../../client/kafka-client.ts'
import type { MirrorCheck, MirrorSettings } from '../../../protocol/mirrors.ts'
import type { MirrorContext } from '../context.ts'
import { readMetadata } from '../source.ts'
import { createTopics, planTopics } from './topics.ts'

/** `name` is that of the mirror that is being created, or null. */
export async function checkSource(
  context: MirrorContext,
  client: KafkaClient,
  name: string | null,
  settings: MirrorSettings,
): Promise<MirrorCheck> {
  const { clusterId: sourceClusterId, topics: atSource } = await readMetadata(client, null)
  const mirror = { name: name ?? '', sourceClusterId, settings }
  const { topics, findings } = await planTopics(context, client, mirror, atSource)
  const refusals = await createTopics(context, mirror, topics, { validateOnly: true })
  const partitionCount = topics.reduce((sum, { source }) => sum + source.partitions.length, 0)
  const names = topics.map(({ source }) => source.name)
  return { sourceClusterId, topics: names, partitionCount, size: null, findings: [...findings, ...refusals] }
}
