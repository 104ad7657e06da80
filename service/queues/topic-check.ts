// Refuses a change of a queue whose topic configs or new partitions the controller would refuse. The operator's own
// configs of the topic can conflict with the queue's, as a local retention does that is longer than the retention.

import { BROKER } from '../../broker/api/service-port.ts'
import { RESOURCE } from '../../broker/metadata/image.ts'
import { invalid } from '../errors.ts'
import type { QueueNode } from './context.ts'
import type { Queue } from './definition.ts'
import { configChanges, growthRequest, isRefusal } from './reconcile/admin.ts'
import { wantedTopics } from './reconcile/resources.ts'

/** A controller that does not respond refuses nothing: the change is then stored, and applied later. */
export async function checkTopics(node: QueueNode, queue: Queue, next: Queue): Promise<void> {
  await Promise.all([checkConfigs(node, queue, next), checkGrowth(node, queue, next)])
}

/** A growth that an earlier change has asked for does not hold up this one. */
async function checkGrowth({ localClient }: QueueNode, queue: Queue, next: Queue): Promise<void> {
  const { name, minPartitionCount: count = 0 } = wantedTopics(next)[0]!
  if (count <= (wantedTopics(queue)[0]!.minPartitionCount ?? 0)) return
  const response = await localClient.send(BROKER, 'CreatePartitions', growthRequest(name, count, true))
  const refused = response?.results.find(isRefusal)
  if (refused !== undefined) throw invalid(`The queue cannot grow to ${count} partitions: ${refused.errorMessage}`)
}

async function checkConfigs({ services, localClient }: QueueNode, queue: Queue, next: Queue): Promise<void> {
  const former = new Map(wantedTopics(queue).map(({ name, configs }) => [name, JSON.stringify(configs)]))
  const resources = wantedTopics(next)
    .filter(({ name, configs }) => former.has(name) && former.get(name) !== JSON.stringify(configs))
    .map(({ name, configs }) => configChanges(services, RESOURCE.topic, name, configs))
  if (resources.length === 0) return
  const response = await localClient.send(BROKER, 'IncrementalAlterConfigs', { resources, validateOnly: true })
  const refused = response?.responses.find(isRefusal)
  if (refused === undefined) return
  throw invalid(`The change conflicts with the configs of the topic ${refused.resourceName}: ${refused.errorMessage}`)
}
