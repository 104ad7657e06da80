// Shows and replaces the policies by which a queue is shared. Only the queue's own project may do either.

import { type Static, Type } from 'typebox'
import { includesRole } from '../../../caller.ts'
import { invalid } from '../../../errors.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { type Route, route } from '../../../http/route.ts'
import type { UserStore } from '../../../identity/user-store.ts'
import { type QueueContext, redefine } from '../../../queues/context.ts'
import { EVERYBODY, POLICY_ACTIONS } from '../../../queues/policies.ts'
import { paths, QUEUE, QueueParams } from './schemas.ts'

const MAX_POLICIES = 20
const MAX_SUBJECTS = 50
const PROJECT = 'project:'
const USER = 'user:'

const PolicyList = Type.Object({
  policies: Type.Array(
    Type.Object({
      effect: Type.Optional(oneOf(['Allow', 'Deny'])),
      users: Type.Array(
        Type.String({ maxLength: 255, description: "*, a user's name or id, or project: and a project's name or id" }),
        { minItems: 1, maxItems: MAX_SUBJECTS },
      ),
      actions: Type.Array(oneOf(POLICY_ACTIONS), { minItems: 1, maxItems: POLICY_ACTIONS.length }),
    }),
    { maxItems: MAX_POLICIES },
  ),
})
export type PolicyList = Static<typeof PolicyList>

export const policyRoutes = (context: QueueContext): Route[] => [
  route({
    method: 'GET',
    paths: paths(`${QUEUE}/policies`),
    summary: "Shows a queue's policies",
    access: 'read-only',
    params: QueueParams,
    responses: { 200: PolicyList },
    audit: null,
    handle: async ({ caller, params }) => {
      await context.services.catalog.sync()
      const queue = await context.access.queue(caller, 'GetSettings', params.queue_id)
      // Whoever may replace the policies sees them, also one that has denied everything to everybody.
      if (!includesRole(caller.role, 'full')) await context.access.queue(caller, 'GetQueue', queue.id)
      const policies = queue.policies
        .map(({ effect, subjects, actions }) => {
          return { effect, users: subjects.flatMap((subject) => nameOf(context.userStore, subject) ?? []), actions }
        })
        .filter(({ users }) => users.length > 0)
      return jsonResponse(200, { policies })
    },
  }),
  route({
    method: 'PUT',
    paths: paths(`${QUEUE}/policies`),
    summary: "Replaces a queue's policies",
    access: 'full',
    params: QueueParams,
    body: PolicyList,
    responses: { 204: null },
    audit: {
      name: 'updateQueuePolicies',
      resources: ({ params: { queue_id: id }, body }) => [
        { type: 'queue', id },
        ...body.policies.flatMap(({ effect = 'Allow', users, actions }) =>
          users.map((user) => ({ type: 'policy', queue: id, effect, user, actions: actions.join() })),
        ),
      ],
    },
    handle: async ({ caller, params, body }) => {
      await redefine(context, caller, 'ChangeSettings', params.queue_id, (next) => {
        const policies = body.policies.map(({ effect, users, actions }) => {
          return { effect: effect ?? 'Allow', subjects: users.map((one) => subjectOf(context.userStore, one)), actions }
        })
        return { ...next, policies }
      })
      return NO_CONTENT
    },
  }),
]

/** An id comes before a name, so that nobody can take over a policy by choosing somebody's id as a name. */
function subjectOf(userStore: UserStore, text: string): string {
  if (text === EVERYBODY) return text
  const isProject = text.startsWith(PROJECT)
  const name = isProject ? text.slice(PROJECT.length) : text
  const found = isProject
    ? (userStore.project(name) ?? userStore.projectNamed(name))
    : (userStore.user(name) ?? userStore.userNamed(name))
  if (found === undefined) {
    throw invalid(`The ${isProject ? 'project' : 'user'} ${name} does not exist.`)
  }
  return `${isProject ? PROJECT : USER}${found.key}`
}

/** undefined if the user or the project has been deleted. */
function nameOf(userStore: UserStore, subject: string): string | undefined {
  if (subject === EVERYBODY) return subject
  if (subject.startsWith(USER)) return userStore.user(subject.slice(USER.length))?.value.name
  const project = userStore.project(subject.slice(PROJECT.length))
  return project && `${PROJECT}${project.value.name}`
}
