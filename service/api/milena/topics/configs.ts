// Reads and changes the configs of a topic.

import { Type } from 'typebox'
import { CONFIG_SOURCE, describeTopicDefaults } from '../../../../broker/api/service-port.ts'
import { alterConfigs, describeConfigs, topicResource } from '../../../../client/admin/configs.ts'
import { compareText } from '../../../../client/partitions.ts'
import type { Caller } from '../../../caller.ts'
import { invalid } from '../../../errors.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import { type AdminContext, authorize } from '../context.ts'
import { nullable } from '../values.ts'
import { authorizeLook } from '../visibility.ts'
import { managedFailure, Ownership } from './ownership.ts'
import { Config, TOPIC, TopicParams } from './schemas.ts'

export const MAX_CONFIGS = 100
export const ConfigName = Type.String({ minLength: 1, maxLength: 249 })
/** A string of the protocol has at most 32,767 bytes. */
export const ConfigValue = Type.String({ maxLength: 8000 })

const CATCH_UP_MS = 5000
/** The configs that a user can set on an existing topic, and that DescribeConfigs lists only once they are set. */
const OFFERED = /^(milena\.(delay\.(enable|max\.)|encryption\.|flush\.|(key|value)\.content\.)|confluent\.)/
const INHERITED_SOURCES: Readonly<Record<number, string>> = {
  [CONFIG_SOURCE.dynamicBroker]: 'broker',
  [CONFIG_SOURCE.dynamicDefaultBroker]: 'cluster',
  [CONFIG_SOURCE.staticBroker]: 'static',
}

/** Throws ApiFailure if a name is repeated. */
export function byName<Value>(configs: readonly { name: string; value: Value }[]): Record<string, Value> {
  const repeated = configs.find(({ name }, index) => configs.findIndex((other) => other.name === name) < index)
  if (repeated !== undefined) throw invalid(`The config ${repeated.name} is given twice.`)
  return Object.fromEntries(configs.map(({ name, value }) => [name, value]))
}

export function configRoutes(context: AdminContext): Route[] {
  const { services, localClient } = context
  return [
    route({
      method: 'GET',
      paths: [`${TOPIC}/configs`],
      summary: "Lists a topic's configs with their defaults and sources",
      access: 'domain:read-only',
      params: TopicParams,
      responses: { 200: Type.Object({ configs: Type.Array(Config) }) },
      audit: null,
      async handle({ caller, params: { topic } }) {
        await authorizeLook(context, caller, 'describeConfigs', 'topic', topic)
        return jsonResponse(200, { configs: await configsOf(context, caller, topic) })
      },
    }),
    route({
      method: 'PATCH',
      paths: [`${TOPIC}/configs`],
      summary: "Changes some of a topic's configs, all or none; the value null restores the default",
      access: 'domain:full',
      params: TopicParams,
      body: Type.Object({
        configs: Type.Array(Type.Object({ name: ConfigName, value: nullable(ConfigValue) }), {
          minItems: 1,
          maxItems: MAX_CONFIGS,
        }),
      }),
      responses: { 204: null },
      audit: null,
      isAuditedByHandler: true,
      async handle({ caller, params: { topic }, body }) {
        authorize(context, caller, 'alterConfigs', 'topic', topic)
        const ownership = await Ownership.of(services, topic)
        const managed = body.configs.find(({ name }) => ownership.isManagedConfig(topic, name))
        if (managed !== undefined) {
          const request = { operation: 'alterConfigs', resourceType: 'topic', resourceName: topic } as const
          throw managedFailure(context, caller, request, `Milena manages ${managed.name} of the topic ${topic}`)
        }
        await alterConfigs(localClient.as(caller), topicResource(topic), byName(body.configs))
        // So that the next read at this node has the change, which is committed whether or not this succeeds.
        await services.metadata.catchUp(CATCH_UP_MS)
        return NO_CONTENT
      },
    }),
  ]
}

async function configsOf({ services, localClient }: AdminContext, caller: Caller, topic: string) {
  const listed = await describeConfigs(localClient.as(caller), topicResource(topic), { includeDocumentation: true })
  // DescribeConfigs does not tell every inherited value, such as that of retention.ms.
  const defaults = describeTopicDefaults(services.config)
  const unlisted = defaults
    .filter(({ name }) => OFFERED.test(name) && !listed.some((entry) => entry.name === name))
    .map((entry) => ({ ...entry, source: INHERITED_SOURCES[entry.configSource] ?? 'default' }))
  const ownership = new Ownership(services)
  const configs = [...listed, ...unlisted].map(({ name, value, source, documentation }) => ({
    name,
    value,
    default_value: defaults.find((entry) => entry.name === name)?.value ?? null,
    source,
    read_only: ownership.isManagedConfig(topic, name),
    documentation,
  }))
  return configs.sort((a, b) => compareText(a.name, b.name))
}
