// Keys and values by which a project sorts its instances.

import { type Static, Type } from 'typebox'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import { changedTags, TagValues, tagsSchema, tagValues } from '../../../http/tags.ts'
import { updateAs } from '../../../instances/changes.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import type { Instance } from '../../../instances/definition.ts'
import { INSTANCE_ERROR } from './errors.ts'
import { auditedInstance, InstanceParams } from './schemas.ts'

export const Tags = tagsSchema(INSTANCE_ERROR.parameter)

const paths = (path: string) => [`/v1.0/{project_id}/kafka${path}`, `/v2/{project_id}/kafka${path}`]

export const tagRoutes = ({ services, store }: InstanceContext): Route[] => [
  route({
    method: 'POST',
    paths: paths('/{instance_id}/tags/action'),
    summary: 'Sets or deletes tags of an instance',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({ action: oneOf(['create', 'delete'], INSTANCE_ERROR.action), tags: Tags }),
    responses: { 204: null },
    audit: { name: 'modifyDMSInstanceInfo', resources: auditedInstance },
    handle: async ({ caller, params, body }) => {
      const { id } = await store.require(caller.project.id, params.instance_id)
      await updateAs({ store }, caller, id, (instance) => ({
        ...instance,
        tags: changedTags(instance.tags, body, INSTANCE_ERROR.parameter),
      }))
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: paths('/{instance_id}/tags'),
    summary: 'Lists the tags of an instance',
    access: 'read-only',
    params: InstanceParams,
    responses: { 200: Type.Object({ tags: Tags }) },
    audit: null,
    handle: async ({ caller, params }) => {
      const { tags } = await store.require(caller.project.id, params.instance_id)
      return jsonResponse(200, { tags })
    },
  }),
  route({
    method: 'GET',
    paths: paths('/tags'),
    summary: "Lists the tags of all the project's instances",
    access: 'read-only',
    responses: { 200: TagValues },
    audit: null,
    handle: async ({ caller }) => {
      await services.catalog.sync()
      const all = store.ofProject(caller.project.id).flatMap(({ tags }) => tags)
      return jsonResponse(200, tagValues(all))
    },
  }),
]

export const withTags = (tags: Instance['tags'], asked: Static<typeof Tags>): Instance['tags'] =>
  changedTags(tags, { action: 'create', tags: asked }, INSTANCE_ERROR.parameter)
