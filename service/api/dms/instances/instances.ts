// Lists, shows, updates and deletes instances.

import { type Static, Type } from 'typebox'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { pageOf } from '../../../http/paging.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import { awaitChange, beginChange, deleteInstance, updateAs } from '../../../instances/changes.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { type Instance, RETENTION_POLICIES } from '../../../instances/definition.ts'
import { statusOf } from '../../../instances/status.ts'
import { baseUrl } from '../../keystone/common.ts'
import { INSTANCE_ERROR, notSupported } from './errors.ts'
import { checkName, labelsOf, UpdatableLabels } from './members.ts'
import {
  allPaths,
  auditedInstance,
  Description,
  INSTANCE,
  InstanceName,
  InstanceParams,
  Label,
  v2Paths,
} from './schemas.ts'
import { ShownInstance } from './shown-instance.ts'
import { showInstance } from './view.ts'

const V2_PAGE_SIZE = 10

const Flag = Type.Optional(Type.Boolean())

/** With the names of both versions. */
const Filter = Type.Object({
  engine: Label,
  name: Label,
  id: Label,
  instance_id: Label,
  status: Label,
  enterprise_project_id: Label,
  includeFailure: Flag,
  include_failure: Flag,
  exactMatchName: Flag,
  exact_match_name: Flag,
  offset: Type.Optional(Type.Integer({ minimum: 0 })),
  limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 50 })),
})

const Update = Type.Object(
  {
    name: Type.Optional(InstanceName),
    description: Type.Optional(Description),
    retention_policy: Type.Optional(oneOf(RETENTION_POLICIES, INSTANCE_ERROR.retentionPolicy)),
    enable_publicip: Flag,
    ...UpdatableLabels.properties,
  },
  failsWith(INSTANCE_ERROR.parameter),
)

export const definitionRoutes = (context: InstanceContext): Route[] => [
  listRoute(context, ['/v1.0/{project_id}/instances'], Number.POSITIVE_INFINITY),
  listRoute(context, v2Paths('/instances'), V2_PAGE_SIZE),
  route({
    method: 'GET',
    paths: allPaths(INSTANCE),
    summary: 'Shows an instance',
    access: 'read-only',
    params: InstanceParams,
    responses: { 200: ShownInstance },
    audit: null,
    handle: async ({ caller, params, request }) => {
      const instance = await context.store.require(caller.project.id, params.instance_id)
      return jsonResponse(200, await showInstance(context, instance, baseUrl(context, request)))
    },
  }),
  route({
    method: 'PUT',
    paths: allPaths(INSTANCE),
    summary: "Changes an instance's name, description, retention policy or labels",
    access: 'full',
    params: InstanceParams,
    body: Update,
    responses: { 204: null },
    audit: { name: 'modifyDMSInstanceInfo', resources: auditedInstance },
    handle: async ({ caller, params, body }) => {
      const { id, retentionPolicy: former } = await context.store.require(caller.project.id, params.instance_id)
      if (body.enable_publicip) throw notSupported('A public IP address', 'an instance listens where the nodes do')
      const retentionPolicy = body.retention_policy ?? former
      const change = (current: Instance) => updated(context, current, body)
      if (retentionPolicy === former) {
        await updateAs(context, caller, id, change)
        return NO_CONTENT
      }
      const taskId = await beginChange(context, caller, id, {
        state: 'updating',
        taskName: 'modifyInstance',
        params: { retention_policy: retentionPolicy },
        change: (current) => ({ ...change(current), retentionPolicy }),
      })
      await awaitChange(context, id, taskId)
      return NO_CONTENT
    },
  }),
  route({
    method: 'DELETE',
    paths: allPaths(INSTANCE),
    summary: 'Deletes an instance with all its data',
    access: 'full',
    params: InstanceParams,
    responses: { 204: null },
    audit: { name: 'deleteDMSInstanceTask', resources: auditedInstance },
    handle: async ({ caller, params }) => {
      const { id } = await context.store.require(caller.project.id, params.instance_id)
      await deleteInstance(context, caller, id)
      return NO_CONTENT
    },
  }),
]

const listRoute = (context: InstanceContext, paths: readonly string[], pageSize: number): Route =>
  route({
    method: 'GET',
    paths,
    summary: "Lists the project's instances",
    access: 'read-only',
    query: Filter,
    responses: { 200: Type.Object({ instance_num: Type.Integer(), instances: Type.Array(ShownInstance) }) },
    audit: null,
    handle: async ({ caller, query, request }) => {
      await context.services.catalog.sync()
      const found = context.store.ofProject(caller.project.id).filter((one) => matches(context, one, query))
      const page = pageOf(found, { limit: pageSize, ...query })
      const instances = await Promise.all(page.map((one) => showInstance(context, one, baseUrl(context, request))))
      return jsonResponse(200, { instance_num: found.length, instances })
    },
  })

function matches({ store }: InstanceContext, instance: Instance, filter: Static<typeof Filter>): boolean {
  const { status } = statusOf(instance, store.brokersOf(instance))
  const { name = '', enterprise_project_id: enterpriseProject = 'all_granted_eps' } = filter
  const isExact = name !== '' && (filter.exact_match_name ?? filter.exactMatchName)
  return (
    (filter.engine ?? 'kafka') === 'kafka' &&
    (filter.instance_id ?? filter.id ?? instance.id) === instance.id &&
    (filter.status ?? status) === status &&
    (status !== 'CREATEFAILED' || (filter.include_failure ?? filter.includeFailure ?? true)) &&
    (isExact ? instance.name === name : instance.name.includes(name)) &&
    ['all_granted_eps', instance.labels['enterprise_project_id'] ?? '0'].includes(enterpriseProject)
  )
}

function updated({ store }: InstanceContext, current: Instance, body: Static<typeof Update>): Instance {
  const { name = current.name, description = current.description } = body
  const instance = { ...current, name, description, labels: { ...current.labels, ...labelsOf(UpdatableLabels, body) } }
  checkName(store, instance)
  return instance
}
