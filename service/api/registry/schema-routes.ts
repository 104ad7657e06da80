// Schemas by id and by GUID, and what clients ask about the registry itself.

import { Type } from 'typebox'
import { SCHEMA_TYPES } from '../../../schemas/schema.ts'
import { contentMembers, type StoredSchema } from '../../../schemas/topic-records.ts'
import { type Route, route } from '../../http/route.ts'
import type { RegistryOf } from '../../registry/on-demand.ts'
import { deletedOf, Flag, idOf, PAGE, pageOf, prefixOf, Text } from './parameters.ts'
import { acceptsNewMembers, checkListSize, ok, okText, versionView } from './responses.ts'
import { READ, schemaText } from './rows.ts'

const IdPath = Type.Object({ id: Type.String() })
const GuidPath = Type.Object({ guid: Type.String() })
const UsesQuery = Type.Object({ deleted: Flag, ...PAGE })
const DEFAULT_CONTEXT = '.'

export const schemaView = (stored: StoredSchema, hasGuid: boolean) => ({
  guid: hasGuid ? stored.guid : undefined,
  ...contentMembers(stored),
})

const constant = (path: string, summary: string, value: unknown): Route =>
  route({ ...READ, paths: [path], summary, handle: () => ok(value) })

export const schemaRoutes = (registryOf: RegistryOf, clusterId: string): Route[] => [
  constant('/', 'Shows that the registry is served', {}),
  constant('/schemas/types', 'Lists the formats', SCHEMA_TYPES.toSorted()),
  constant('/contexts', 'Lists the contexts', [DEFAULT_CONTEXT]),
  constant('/v1/metadata/id', 'Names the cluster', { scope: { path: [], clusters: { 'kafka-cluster': clusterId } } }),
  // Serializers ask which subject a topic has. Without an association they use TOPIC-key and TOPIC-value.
  constant('/associations/resources/*', 'Lists the subjects that are associated with a topic', []),
  route({
    ...READ,
    paths: ['/schemas'],
    summary: 'Lists the versions of all subjects',
    query: Type.Object({ subjectPrefix: Text, deleted: Flag, latestOnly: Flag, ...PAGE }),
    handle: async ({ caller, query, request }) => {
      const { subjectPrefix, deleted = false, latestOnly = false } = query
      const versions = pageOf(await registryOf(caller).schemas(prefixOf(subjectPrefix), deleted, latestOnly), query)
      checkListSize(versions)
      return ok(versions.map((one) => versionView(request, one)))
    },
  }),
  route({
    ...READ,
    paths: ['/schemas/ids/{id}'],
    summary: 'Returns the schema with an id',
    params: IdPath,
    query: Type.Object({ format: Text, fetchMaxId: Flag }),
    handle: async ({ caller, params, query, request }) => {
      const registry = registryOf(caller)
      const found = await registry.schemaById(idOf(params.id))
      const schema = await schemaText(registry, found, query.format)
      const maxId = query.fetchMaxId ? await registry.highestId() : undefined
      return ok({ ...schemaView(found, acceptsNewMembers(request)), schema, maxId })
    },
  }),
  route({
    ...READ,
    paths: ['/schemas/ids/{id}/schema'],
    summary: 'Returns the text of the schema with an id',
    params: IdPath,
    query: Type.Object({ format: Text }),
    handle: async ({ caller, params, query }) => {
      const registry = registryOf(caller)
      return okText(await schemaText(registry, await registry.schemaById(idOf(params.id)), query.format))
    },
  }),
  route({
    ...READ,
    paths: ['/schemas/ids/{id}/versions'],
    summary: 'Lists the versions that have an id',
    params: IdPath,
    query: UsesQuery,
    handle: async ({ caller, params, query }) => {
      const uses = await registryOf(caller).usesOf(idOf(params.id), deletedOf(query))
      return ok(pageOf(uses, query).map(({ subject, version }) => ({ subject, version })))
    },
  }),
  route({
    ...READ,
    paths: ['/schemas/ids/{id}/subjects'],
    summary: 'Lists the subjects that have an id',
    params: IdPath,
    query: UsesQuery,
    handle: async ({ caller, params, query }) => {
      const uses = await registryOf(caller).usesOf(idOf(params.id), deletedOf(query))
      return ok(pageOf([...new Set(uses.map(({ subject }) => subject))].sort(), query))
    },
  }),
  route({
    ...READ,
    paths: ['/schemas/guids/{guid}'],
    summary: 'Returns the schema with a GUID',
    params: GuidPath,
    query: Type.Object({ format: Text }),
    handle: async ({ caller, params, query }) => {
      const registry = registryOf(caller)
      const found = await registry.schemaByGuid(params.guid.toLowerCase())
      return ok({ ...schemaView(found, true), schema: await schemaText(registry, found, query.format) })
    },
  }),
  route({
    ...READ,
    paths: ['/schemas/guids/{guid}/ids'],
    summary: 'Returns the id of the schema with a GUID',
    params: GuidPath,
    handle: async ({ caller, params }) => {
      const { id } = await registryOf(caller).schemaByGuid(params.guid.toLowerCase())
      return ok([{ context: DEFAULT_CONTEXT, id }])
    },
  }),
]
