// What the routes of instances work with.

import type { KafkaClient } from '../../client/kafka-client.ts'
import type { ProjectCaller } from '../caller.ts'
import type { ServiceParts } from '../parts.ts'
import { Authority } from './authority.ts'
import { InstanceClients } from './clients.ts'
import type { Instance } from './definition.ts'
import { InstanceStore } from './store.ts'

export interface InstanceContext extends ServiceParts {
  readonly store: InstanceStore
  readonly authority: Authority
  readonly clients: InstanceClients
}

export function createInstanceContext(parts: ServiceParts): InstanceContext {
  const { services, shutdownHooks } = parts
  const store = new InstanceStore(services)
  const authority = new Authority(services)
  const clients = new InstanceClients(services, store, authority)
  shutdownHooks.push(() => clients.close())
  return { ...parts, store, authority, clients }
}

/**
 * The caller's instance, and a client with the service's rights in it, which the caller must not close. Rejects with
 * InstanceError for an instance of another project, and if none of its brokers runs.
 */
export async function openInstance(
  { store, clients }: InstanceContext,
  caller: ProjectCaller,
  id: string,
): Promise<{ instance: Instance; client: KafkaClient }> {
  const instance = await store.require(caller.project.id, id)
  const client = await clients.service(instance)
  caller.confirm()
  return { instance, client }
}
