// Tells the age of metadata without the brokers' own notion of history: after each change, the campaign writes the
// virtual time into a config that has no effect on the run.

import { imageOf, readBrokerFiles } from '../../../../broker/controller/backends/metadata-copy.ts'
import { RESOURCE } from '../../../../broker/metadata/image.ts'
import { retry } from '../../cluster/campaign.ts'
import { configure } from '../../tiered/topics.ts'
import type { Run } from './run.ts'

const TOPIC = 'plain'
const STAMP = 'min.compaction.lag.ms'

export async function stamp({ cluster }: Run): Promise<number> {
  const timeMs = Math.floor(cluster.simulation.nowMs)
  const write = () => configure(cluster, RESOURCE.topic, TOPIC, { [STAMP]: String(timeMs) })
  // The first request after a restart of the controller may meet a broken connection.
  await retry(cluster, () => write().catch(String))
  return timeMs
}

export async function servedStamp({ cluster }: Run, id: number): Promise<number> {
  const client = await cluster.connect(id)
  const resources = [{ resourceType: RESOURCE.topic, resourceName: TOPIC, configurationKeys: [STAMP] }]
  const { results } = await client.request('DescribeConfigs', 4, { resources })
  client.close()
  return Number(results[0]!.configs[0]?.value ?? 0)
}

/** The copies of the metadata on the nodes' disks. */
export function storedCopies({ cluster, directories }: Run) {
  return cluster.nodeIds.flatMap((id) => {
    const node = cluster.node(id)
    const { copy } = readBrokerFiles(cluster.stateOf(id) === 'down' ? node.restart() : node.host, directories, null)
    if (copy === null) return []
    const configs = imageOf(copy).configs.of(RESOURCE.topic, TOPIC)
    return { id, endOffset: copy.mark.endOffset, stamp: Number(configs.get(STAMP) ?? 0) }
  })
}
