// Projects, as in Keystone v3. A user who is no administrator sees only the projects in which the user has a role.

import * as Type from 'typebox'
import { ABSENT, ANY_REVISION, type Entry, put, remove } from '../../../broker/coordinator/catalog/entries.ts'
import { invalid } from '../../errors.ts'
import { jsonResponse, NO_CONTENT } from '../../http/json-response.ts'
import { type Route, route } from '../../http/route.ts'
import type { Identity } from '../../identity/identity.ts'
import { DOMAIN, newId, PROJECT_NAMES, PROJECTS, type Project, roleOf } from '../../identity/user-store.ts'
import {
  ById,
  changeAs,
  checkLimit,
  checkSelfOrAdmin,
  conflict,
  describable,
  existingProject,
  existingUser,
  type IdentityContext,
  Name,
  NameFilter,
  notFound,
  ONE_PAGE,
  projectName,
  withName,
} from './common.ts'

const MAX_PROJECTS = 1000

const ProjectView = Type.Object({ id: Type.String(), name: Type.String(), ...describable })
export type ProjectView = Type.Static<typeof ProjectView>
const OneProject = Type.Object({ project: ProjectView })
const ProjectList = Type.Object({ projects: Type.Array(ProjectView) })

const viewOf = ({ key: id, value: { name, description, isEnabled } }: Entry<Project>) => ({
  id,
  name,
  description,
  enabled: isEnabled,
  domain_id: DOMAIN.id,
  parent_id: DOMAIN.id,
  is_domain: false,
})

async function projectsOf(identity: Identity, userId: string) {
  await identity.sync()
  const user = existingUser(identity, userId).value
  const projects = identity.services.catalog.list(PROJECTS)
  return projects.filter(({ key }) => roleOf(user, key) !== null).map(viewOf)
}

export const projectRoutes = ({ identity }: IdentityContext): Route[] => [
  route({
    method: 'GET',
    paths: ['/v3/projects', '/v3/auth/projects'],
    summary: "Lists the caller's projects",
    access: 'authenticated',
    query: NameFilter,
    responses: { 200: ProjectList },
    audit: null,
    handle: async ({ caller, query }) =>
      jsonResponse(200, { projects: withName(await projectsOf(identity, caller.user.id), query.name), ...ONE_PAGE }),
  }),
  route({
    method: 'GET',
    paths: ['/v3/users/{id}/projects'],
    summary: "Lists a user's projects",
    access: 'authenticated',
    params: ById,
    query: NameFilter,
    responses: { 200: ProjectList },
    audit: null,
    handle: async ({ caller, params, query }) => {
      checkSelfOrAdmin(caller, params.id)
      return jsonResponse(200, { projects: withName(await projectsOf(identity, params.id), query.name), ...ONE_PAGE })
    },
  }),
  route({
    method: 'GET',
    paths: ['/v3/projects/{id}'],
    summary: 'Describes a project',
    access: 'authenticated',
    params: ById,
    responses: { 200: OneProject },
    audit: null,
    handle: async ({ caller, params }) => {
      const project = (await projectsOf(identity, caller.user.id)).find(({ id }) => id === params.id)
      if (project === undefined) throw notFound('project')
      return jsonResponse(200, { project })
    },
  }),
  route({
    method: 'POST',
    paths: ['/v3/projects'],
    summary: 'Creates a project',
    access: 'admin',
    body: Type.Object({ project: Type.Object({ name: Name, ...describable }) }),
    responses: { 201: OneProject },
    audit: { name: 'createProject', resources: ({ body }) => [{ type: 'project', name: body.project.name }] },
    handle: async ({ caller, body }) => {
      const { catalog, host } = identity.services
      const { name, description = '', enabled: isEnabled = true } = body.project
      const id = newId(host.random)
      await changeAs(identity, caller, () => {
        if (identity.userStore.projectNamed(name) !== undefined) throw conflict(`The project ${name} exists.`)
        checkLimit(catalog.list(PROJECTS).length, MAX_PROJECTS, 'projects')
        return [put(PROJECTS, id, { name, description, isEnabled }, ABSENT), put(PROJECT_NAMES, name, id, ABSENT)]
      })
      return jsonResponse(201, { project: viewOf(existingProject(identity, id)) })
    },
  }),
  route({
    method: 'PATCH',
    paths: ['/v3/projects/{id}'],
    summary: 'Changes the description of a project, or disables or enables it',
    access: 'admin',
    params: ById,
    body: Type.Object({ project: Type.Object({ name: Type.Optional(Name), ...describable }) }),
    responses: { 200: OneProject },
    audit: {
      name: 'updateProject',
      resources: ({ params: { id }, body }) => [
        { type: 'project', name: projectName(identity, id), id, enabled: body.project.enabled ?? null },
      ],
    },
    handle: async ({ caller, params: { id }, body }) => {
      await changeAs(identity, caller, () => {
        const { value, revision } = existingProject(identity, id)
        const { name = value.name, description = value.description, enabled = value.isEnabled } = body.project
        if (name !== value.name) throw invalid('The name of a project cannot be changed.')
        return [put(PROJECTS, id, { ...value, description, isEnabled: enabled }, revision)]
      })
      return jsonResponse(200, { project: viewOf(existingProject(identity, id)) })
    },
  }),
  route({
    method: 'DELETE',
    paths: ['/v3/projects/{id}'],
    summary: 'Deletes a project that is empty',
    access: 'admin',
    params: ById,
    responses: { 204: null },
    audit: {
      name: 'deleteProject',
      resources: ({ params: { id } }) => [{ type: 'project', name: projectName(identity, id), id }],
    },
    handle: async ({ caller, params: { id } }) => {
      await changeAs(identity, caller, () => {
        const { value, revision } = existingProject(identity, id)
        const [reason] = identity.userStore.projectDeletionGuards.flatMap((guard) => guard(id) ?? [])
        if (reason !== undefined) throw conflict(`The project cannot be deleted: ${reason}.`)
        return [remove(PROJECTS, id, revision), remove(PROJECT_NAMES, value.name, ANY_REVISION)]
      })
      return NO_CONTENT
    },
  }),
]
