// Restarts and deletes several instances at once, and changes the initial password and automatic topic creation.

import { type Static, Type } from 'typebox'
import { storeSecret } from '../../../../broker/api/service-port.ts'
import { setScramPassword } from '../../../../client/admin/scram.ts'
import { checkMayCreateCredentials, type ProjectCaller } from '../../../caller.ts'
import { ServiceError } from '../../../errors.ts'
import { badRequest } from '../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import { awaitChange, beginChange, deleteInstance } from '../../../instances/changes.ts'
import { type InstanceContext, openInstance } from '../../../instances/context.ts'
import { userSecretContext } from '../../../instances/definition.ts'
import { needsSasl } from '../../../instances/errors.ts'
import { INSTANCE_ERROR } from './errors.ts'
import { allPaths, auditedInstance, checkPassword, INSTANCE, InstanceId, InstanceParams, Password } from './schemas.ts'

const MAX_IDS = 50

const AllFailed = Type.Optional(oneOf(['kafka', ''], INSTANCE_ERROR.parameter))
const Batch = Type.Object({
  action: oneOf(['restart', 'delete'], INSTANCE_ERROR.action),
  instances: Type.Optional(Type.Array(InstanceId, { maxItems: MAX_IDS, ...failsWith(INSTANCE_ERROR.tooManyIds) })),
  allFailure: AllFailed,
  all_failure: AllFailed,
})
type Batch = Static<typeof Batch>

const Result = Type.Object({ instance: Type.String(), result: Type.String(), reason: Type.Optional(Type.String()) })

const isForAllFailed = (body: Batch): boolean =>
  body.action === 'delete' && Boolean(body.all_failure || body.allFailure)

function auditName(body: Batch): string {
  if (body.action === 'restart') return 'batchRestartDMSInstance'
  return isForAllFailed(body) ? 'deleteDMSCreateFailureInstances' : 'batchDeleteDMSInstance'
}

export const actionRoutes = (context: InstanceContext): Route[] => [
  route({
    method: 'POST',
    paths: allPaths('/instances/action'),
    summary: 'Restarts or deletes instances, or deletes all whose creation has failed',
    access: 'full',
    body: Batch,
    responses: { 200: Type.Object({ results: Type.Array(Result) }), 204: null },
    audit: {
      name: ({ body }) => auditName(body),
      resources: ({ body }) => body.instances?.map((id) => ({ type: 'kafka', id })) ?? [{ type: 'kafka' }],
    },
    handle: async ({ caller, body }) => {
      if (isForAllFailed(body)) {
        await context.services.catalog.sync()
        const failed = context.store.ofProject(caller.project.id).filter(({ state }) => state === 'failed')
        await Promise.all(failed.map(({ id }) => act(context, caller, 'delete', id)))
        return NO_CONTENT
      }
      const ids = [...new Set(body.instances)]
      if (ids.length === 0) throw badRequest(INSTANCE_ERROR.noInstances, 'The request names no instance.')
      return jsonResponse(200, { results: await Promise.all(ids.map((id) => act(context, caller, body.action, id))) })
    },
  }),
  route({
    method: 'POST',
    paths: allPaths(`${INSTANCE}/password`),
    summary: "Sets the password of an instance's initial user",
    access: 'full',
    params: InstanceParams,
    body: Type.Object({ new_password: Password }),
    responses: { 204: null },
    audit: { name: 'resetDMSInstancePassword', resources: auditedInstance },
    handle: async ({ caller, params, body }) => {
      checkMayCreateCredentials(caller)
      checkPassword(body.new_password)
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const { id, accessUser } = instance
      if (accessUser === null) throw needsSasl()
      const secret = await storeSecret(context.services, body.new_password, userSecretContext(id, accessUser))
      caller.confirm()
      await setScramPassword(client, accessUser, body.new_password, { mechanisms: ['SCRAM-SHA-512'] })
      await context.store.update(id, (current) => ({
        ...current,
        users: current.users.map((user) => (user.name === accessUser ? { ...user, secret } : user)),
      }))
      return NO_CONTENT
    },
  }),
  route({
    method: 'POST',
    paths: allPaths(`${INSTANCE}/autotopic`),
    summary: 'Turns automatic topic creation on or off, which restarts the brokers',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({ enable_auto_topic: Type.Boolean() }, failsWith(INSTANCE_ERROR.parameter)),
    responses: { 200: Type.Object({}) },
    audit: { name: 'enable_auto_topic', resources: auditedInstance },
    handle: async ({ caller, params, body: { enable_auto_topic: createsTopics } }) => {
      const instance = await context.store.require(caller.project.id, params.instance_id)
      if (instance.createsTopics === createsTopics) return jsonResponse(200, {})
      const taskId = await beginChange(context, caller, instance.id, {
        state: 'restarting',
        taskName: 'enableAutoTopic',
        params: { enable_auto_topic: createsTopics },
        change: (current) => ({ ...current, createsTopics }),
      })
      await awaitChange(context, instance.id, taskId)
      return jsonResponse(200, {})
    },
  }),
]

async function act(
  context: InstanceContext,
  caller: ProjectCaller,
  action: Batch['action'],
  id: string,
): Promise<Static<typeof Result>> {
  try {
    await context.store.require(caller.project.id, id)
    if (action === 'delete') await deleteInstance(context, caller, id)
    else await beginChange(context, caller, id, { state: 'restarting', taskName: 'restartInstance', params: {} })
    return { instance: id, result: 'success' }
  } catch (error) {
    if (!(error instanceof ServiceError)) throw error
    return { instance: id, result: 'failed', reason: error.message }
  }
}
