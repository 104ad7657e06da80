// Finds what this cluster's registry would not serve of the source's schemas.

import type { KafkaClient } from '../../../client/kafka-client.ts'
import { findUnsupported } from '../../../client/registry/unsupported.ts'
import type { MirrorFinding } from '../../../protocol/mirrors.ts'
import type { MirrorContext } from '../context.ts'
import { findingAbout } from '../problems.ts'

export async function checkSchemas(
  { config }: MirrorContext,
  client: KafkaClient,
  moving: readonly string[],
): Promise<MirrorFinding[]> {
  const topic = config.get('milena.registry.topic')
  if (!moving.includes(topic)) return []
  const found = await findUnsupported(client, topic, config.get('milena.registry.max.bytes'))
  return found.flatMap(({ fault, names }) => findingAbout('warning', 'schemas', fault, names))
}
