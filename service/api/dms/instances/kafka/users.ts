// The SASL users of an instance. A user exists when the instance has its SCRAM credential, which PLAIN checks too. The
// definition holds its description, and its password for HTTP access. The credential is created last and deleted
// first, so a call that fails halfway leaves no login behind and can be repeated.

import { type Static, Type } from 'typebox'
import { storeSecret } from '../../../../../broker/api/service-port.ts'
import { type AclEntry, createAcls, deleteAcls, listAcls } from '../../../../../client/admin/acls.ts'
import { deleteScramUser, listScramUsers, setScramPassword } from '../../../../../client/admin/scram.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { checkMayCreateCredentials, type ProjectCaller } from '../../../../caller.ts'
import { badRequest } from '../../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../../http/json-response.ts'
import { failsWith, matching, type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { type Instance, type InstanceUser, userSecretContext } from '../../../../instances/definition.ts'
import { needsSasl } from '../../../../instances/errors.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { checkPassword, INSTANCE, InstanceId, InstanceParams, Password, v2Paths } from '../schemas.ts'
import { audited, invalidParameter, notFound, ShortDescription } from './common.ts'
import type { InstanceLocks } from './instance-locks.ts'

const USERS = `${INSTANCE}/users`
/** Besides the initial user. */
const MAX_USERS = 20
/** An entry without a credential may belong to a creation at another node until it is this old. */
const CREATION_TIME_MS = 120_000
const SHA_512 = { mechanisms: ['SCRAM-SHA-512'] } as const

/** The service's own login has an @, which this excludes. */
const NewUserName = Type.String({
  ...matching('^[A-Za-z][\\w.-]{3,63}$', 'must begin with a letter, and be 4 to 64 letters, digits, dots, _ and -'),
  ...failsWith(INSTANCE_ERROR.userName),
})
/** Users that were created over the Kafka protocol can have other names. */
export const AnyUserName = Type.String({ minLength: 1, maxLength: 64, ...failsWith(INSTANCE_ERROR.userName) })

const User = Type.Object({
  user_name: Type.String(),
  user_desc: Type.String(),
  role: Type.String({ description: 'admin for the initial user, else guest' }),
  default_app: Type.Boolean({ description: 'The initial user' }),
  created_time: Type.Optional(Type.Integer()),
})
export type User = Static<typeof User>

/** As `openInstance`, and rejects with a 400 for an instance without SASL. */
export async function openSecured(context: InstanceContext, caller: ProjectCaller, id: string) {
  const { instance, client } = await openInstance(context, caller, id)
  if (instance.accessUser === null) throw needsSasl()
  return { instance, client, accessUser: instance.accessUser }
}

export async function userNames(client: KafkaClient): Promise<string[]> {
  return (await listScramUsers(client)).map(({ name }) => name)
}

export const principalOf = (user: string): string => `User:${user}`

export const userRoutes = (context: InstanceContext, locks: InstanceLocks): Route[] => [
  route({
    method: 'GET',
    paths: v2Paths(USERS),
    summary: 'Lists the users of an instance',
    access: 'read-only',
    params: InstanceParams,
    responses: { 200: Type.Object({ users: Type.Array(User) }) },
    audit: null,
    handle: async ({ caller, params }) => {
      const { instance, client, accessUser } = await openSecured(context, caller, params.instance_id)
      const users = [...new Set([accessUser, ...(await userNames(client))])].map((name) => {
        const entry = instance.users.find((user) => user.name === name)
        return {
          user_name: name,
          user_desc: entry?.description ?? '',
          role: name === accessUser ? 'admin' : 'guest',
          default_app: name === accessUser,
          created_time: entry?.createdAtMs,
        }
      })
      return jsonResponse(200, { users })
    },
  }),
  route({
    method: 'POST',
    paths: v2Paths(USERS),
    summary: 'Creates a user in an instance',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({ user_name: NewUserName, user_passwd: Password, user_desc: ShortDescription }),
    responses: { 204: null },
    audit: { name: 'createUser', resources: ({ params, body }) => audited(params, 'user', [body.user_name]) },
    handle: async ({
      caller,
      confirm,
      params,
      body: { user_name: name, user_passwd: password, user_desc: description = '' },
    }) => {
      checkMayCreateCredentials(caller)
      const { instance, client, accessUser } = await openSecured(context, caller, params.instance_id)
      checkUserPassword(name, password)
      await locks.run(instance.id, confirm, async () => {
        const existing = await userNames(client)
        if (name === accessUser || existing.includes(name)) {
          throw badRequest(INSTANCE_ERROR.userName, `The user ${name} exists already.`)
        }
        const secret = await storeSecret(context.services, password, userSecretContext(instance.id, name))
        const user = { name, description, secret, createdAtMs: client.host.clock.now() }
        await context.store.update(instance.id, (current) => withUser(current, user, existing, user.createdAtMs))
        await createAcls(client, commonAcls(name))
        await setScramPassword(client, name, password, SHA_512)
      })
      return NO_CONTENT
    },
  }),
  route({
    method: 'PUT',
    paths: v2Paths(`${USERS}/{user_name}`),
    summary: "Changes the password or the description of an instance's user",
    access: 'full',
    params: Type.Object({ instance_id: InstanceId, user_name: AnyUserName }),
    body: Type.Object({ new_password: Type.Optional(Password), user_desc: ShortDescription }),
    responses: { 204: null },
    audit: { name: 'updateUser', resources: ({ params }) => audited(params, 'user', [params.user_name]) },
    handle: async ({ caller, confirm, params, body }) => {
      if (body.new_password !== undefined) checkMayCreateCredentials(caller)
      const { instance, client } = await openSecured(context, caller, params.instance_id)
      const change = { name: params.user_name, password: body.new_password, description: body.user_desc }
      await locks.run(instance.id, confirm, () => changeUser(context, client, instance, change))
      return NO_CONTENT
    },
  }),
  route({
    method: 'PUT',
    paths: v2Paths(USERS),
    summary: 'Deletes users of an instance, with their ACLs',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({
      action: Type.Literal('delete', failsWith(INSTANCE_ERROR.action)),
      users: Type.Array(AnyUserName, { minItems: 1, maxItems: 50, ...failsWith(INSTANCE_ERROR.parameter) }),
    }),
    responses: { 204: null },
    audit: { name: 'deleteUser', resources: ({ params, body }) => audited(params, 'user', body.users) },
    handle: async ({ caller, confirm, params, body }) => {
      const { instance, client, accessUser } = await openSecured(context, caller, params.instance_id)
      const names = [...new Set(body.users)]
      if (names.includes(accessUser)) {
        throw badRequest(INSTANCE_ERROR.userName, `${accessUser} is the initial user, which cannot be deleted.`)
      }
      await locks.run(instance.id, confirm, async () => {
        const existing = await userNames(client)
        const isKnown = (name: string) => existing.includes(name) || instance.users.some((user) => user.name === name)
        const unknown = names.find((name) => !isKnown(name))
        if (unknown !== undefined) throw notFound(`user ${unknown}`)
        for (const name of names) {
          if (existing.includes(name)) await deleteScramUser(client, name)
          await revokeAcls(client, name, accessUser)
        }
        const remaining = ({ users }: Instance) => users.filter(({ name }) => !names.includes(name))
        await context.store.update(instance.id, (current) => ({ ...current, users: remaining(current) }))
      })
      return NO_CONTENT
    },
  }),
]

function checkUserPassword(name: string, password: string): void {
  checkPassword(password)
  if (password === name) throw badRequest(INSTANCE_ERROR.password, 'The password must differ from the user name.')
}

/** Drops the entries of users that no longer exist. `existing` has the names with a credential. */
function withUser(instance: Instance, user: InstanceUser, existing: readonly string[], nowMs: number): Instance {
  const isAlive = ({ name, createdAtMs }: InstanceUser) =>
    name === instance.accessUser || existing.includes(name) || nowMs - createdAtMs < CREATION_TIME_MS
  const others = instance.users.filter((other) => other.name !== user.name && isAlive(other))
  if (others.length > MAX_USERS) {
    throw badRequest(INSTANCE_ERROR.quota, `An instance can have ${MAX_USERS} users besides its initial one.`)
  }
  return { ...instance, users: [...others, user] }
}

async function changeUser(
  { services, store }: InstanceContext,
  client: KafkaClient,
  { id, accessUser }: Instance,
  { name, password, description }: { name: string; password: string | undefined; description: string | undefined },
): Promise<void> {
  if (password !== undefined) checkUserPassword(name, password)
  else if (description === undefined) throw badRequest(INSTANCE_ERROR.password, 'new_password is required.')
  const existing = await userNames(client)
  if (name !== accessUser && !existing.includes(name)) throw notFound(`user ${name}`)
  const newSecret = password && (await storeSecret(services, password, userSecretContext(id, name)))
  await store.update(id, (current) => {
    const known = current.users.find((user) => user.name === name)
    const secret = newSecret ?? known?.secret
    if (secret === undefined) {
      throw invalidParameter(`The user ${name} was created by a Kafka client; set new_password to manage it here.`)
    }
    const nowMs = services.host.clock.now()
    const user = { name, secret, createdAtMs: known?.createdAtMs ?? nowMs }
    return withUser(current, { ...user, description: description ?? known?.description ?? '' }, existing, nowMs)
  })
  if (password !== undefined) await setScramPassword(client, name, password, SHA_512)
}

/** Policies are about topics, so a user may use any group and any transactional id. */
function commonAcls(user: string): AclEntry[] {
  const anyName = { principal: principalOf(user), resourceName: '*', host: '*' }
  return [
    { ...anyName, permission: 'allow', patternType: 'literal', resourceType: 'group', operation: 'read' },
    { ...anyName, permission: 'allow', patternType: 'literal', resourceType: 'transactionalId', operation: 'write' },
  ]
}

/** A resource without ACLs is open to all users, so each one first gets an ACL that grants nobody anything new. */
async function revokeAcls(client: KafkaClient, user: string, accessUser: string): Promise<void> {
  const query = { principal: principalOf(user) }
  const placeholder = {
    principal: principalOf(accessUser),
    permission: 'allow',
    operation: 'describe',
    host: '*',
  } as const
  const acls = await listAcls(client, query)
  if (acls.length === 0) return
  await createAcls(
    client,
    acls.map((acl) => ({ ...acl, ...placeholder })),
  )
  await deleteAcls(client, [query])
}
