// Groups that were created or described through the API. Kafka has no group without members and offsets, so until it
// has some, such a group is nothing but its annotations.

import { RESOURCE } from '../../../../../broker/metadata/image.ts'
import { alterConfigs, describeConfigs } from '../../../../../client/admin/configs.ts'
import { findGroup, type GroupDescription } from '../../../../../client/admin/groups.ts'
import { checked } from '../../../../../client/errors.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { ANNOTATIONS, type Annotations, annotationsConfig, annotationsOf, overrideOf } from './annotations.ts'
import { notFound } from './common.ts'

const resourceOf = (name: string) => ({ type: 'group', name }) as const

export async function declaredGroupIds(client: KafkaClient): Promise<string[]> {
  const listed = await client.send('ListConfigResources', { resourceTypes: [RESOURCE.group] })
  const resources = checked(listed, 'groups').configResources.map((one) => ({
    ...one,
    configurationKeys: [ANNOTATIONS],
  }))
  if (resources.length === 0) return []
  const { results } = await client.send('DescribeConfigs', { resources, includeSynonyms: false })
  const declared = results.filter((result) => checked(result, `group ${result.resourceName}`).configs.length > 0)
  return declared.map(({ resourceName }) => resourceName)
}

/** null if the group is not declared. */
export async function groupAnnotations(client: KafkaClient, id: string): Promise<Annotations | null> {
  const configs = await describeConfigs(client, resourceOf(id), { keys: [ANNOTATIONS] })
  return overrideOf(configs, ANNOTATIONS) === null ? null : annotationsOf(configs)
}

export function declareGroup(client: KafkaClient, id: string, annotations: Annotations): Promise<void> {
  return alterConfigs(client, resourceOf(id), annotationsConfig(annotations))
}

/** Deletes all the group's configs, also those that HTTP access has set. */
export async function forgetGroup(client: KafkaClient, id: string): Promise<void> {
  const own = (await describeConfigs(client, resourceOf(id))).filter(({ isOverride }) => isOverride)
  if (own.length > 0)
    await alterConfigs(client, resourceOf(id), Object.fromEntries(own.map(({ name }) => [name, null])))
}

export interface FoundGroup extends GroupDescription {
  readonly annotations: Annotations
  readonly isOnlyDeclared: boolean
}

export async function findAnyGroup(client: KafkaClient, id: string): Promise<FoundGroup | null> {
  const [group, annotations] = await Promise.all([findGroup(client, id), groupAnnotations(client, id)])
  if (group !== null) return { ...group, annotations: annotations ?? {}, isOnlyDeclared: false }
  if (annotations === null) return null
  return { id, type: 'classic', state: 'Empty', assignor: null, members: [], annotations, isOnlyDeclared: true }
}

/** Rejects with a 404. */
export async function requireGroup(client: KafkaClient, id: string): Promise<FoundGroup> {
  const group = await findAnyGroup(client, id)
  if (group === null) throw notFound(`group ${id}`)
  return group
}
