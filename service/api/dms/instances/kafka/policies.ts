// The access policies of a topic, which are the ACLs that allow something on exactly its name. Denials and ACLs on
// prefixes, which only a Kafka client can create, are neither shown nor changed.

import { type Static, Type } from 'typebox'
import { type AclEntry, createAcls, deleteAcls, listAcls } from '../../../../../client/admin/acls.ts'
import { alterConfigs, describeConfigs, topicResource } from '../../../../../client/admin/configs.ts'
import type { KafkaClient } from '../../../../../client/kafka-client.ts'
import { badRequest } from '../../../../http/failure.ts'
import { jsonResponse, NO_CONTENT } from '../../../../http/json-response.ts'
import { oneOf } from '../../../../http/one-of.ts'
import { failsWith, type Route, route } from '../../../../http/route.ts'
import type { InstanceContext } from '../../../../instances/context.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { allPaths, INSTANCE, InstanceParams } from '../schemas.ts'
import { ANNOTATIONS, annotationsConfig, annotationsOf } from './annotations.ts'
import { audited, checkDistinct, requireTopic, requireTopics, TopicName, TopicParams } from './common.ts'
import type { InstanceLocks } from './instance-locks.ts'
import { AnyUserName, openSecured, principalOf, userNames } from './users.ts'

/** Read and Write each imply Describe, and Write on any topic entitles to an idempotent producer's id. */
const OPERATIONS = {
  pub: ['write', 'describeConfigs'],
  sub: ['read', 'describeConfigs'],
  all: ['write', 'read', 'describeConfigs'],
} as const
const SOME = { maxItems: 50, ...failsWith(INSTANCE_ERROR.parameter) }

const Policy = Type.Object({
  user_name: AnyUserName,
  access_policy: oneOf(['all', 'pub', 'sub'], INSTANCE_ERROR.parameter),
})
type Policy = Static<typeof Policy>

const TopicPolicies = Type.Object({ name: TopicName, policies: Type.Array(Policy, SOME) })

const pathsOf = (path: string) => [`/v1/{project_id}${INSTANCE}${path}`, ...allPaths(INSTANCE + path)]
const namesOf = (topics: readonly { readonly name: string }[]): string[] => topics.map(({ name }) => name)

export const policyRoutes = (context: InstanceContext, locks: InstanceLocks): Route[] => [
  route({
    method: 'POST',
    paths: pathsOf('/topics/accesspolicy'),
    summary: 'Replaces the access policies of topics in an instance',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({ topics: Type.Array(TopicPolicies, { ...SOME, minItems: 1 }) }),
    responses: { 204: null },
    audit: {
      name: 'updateUserPoliciesTask',
      resources: ({ params, body }) => audited(params, 'topic', namesOf(body.topics)),
    },
    handle: async ({ caller, confirm, params, body: { topics } }) => {
      const { instance, client, accessUser } = await openSecured(context, caller, params.instance_id)
      checkDistinct(namesOf(topics), 'topic')
      await locks.run(instance.id, confirm, async () => {
        await requireTopics(client, namesOf(topics))
        const users = await userNames(client)
        for (const { policies } of topics) checkPolicies(policies, users, accessUser)
        for (const { name, policies } of topics) await replacePolicies(client, name, policies)
      })
      return NO_CONTENT
    },
  }),
  route({
    method: 'GET',
    paths: pathsOf('/topics/{topic}/accesspolicy'),
    summary: 'Lists the access policies of a topic in an instance',
    access: 'read-only',
    params: TopicParams,
    responses: {
      200: Type.Object({
        name: Type.String(),
        topic_type: Type.Integer(),
        policies: Type.Array(Type.Object({ ...Policy.properties, owner: Type.Boolean() })),
      }),
    },
    audit: null,
    handle: async ({ caller, params }) => {
      const { client, accessUser } = await openSecured(context, caller, params.instance_id)
      const { name } = await requireTopic(client, params.topic)
      const policies = (await policiesOf(client, name)).map((one) => ({ ...one, owner: one.user_name === accessUser }))
      return jsonResponse(200, { name, topic_type: 0, policies })
    },
  }),
]

function checkPolicies(policies: readonly Policy[], users: readonly string[], accessUser: string): void {
  checkDistinct(usersOf(policies), 'user')
  for (const { user_name: name, access_policy: policy } of policies) {
    if (name === accessUser && policy !== 'all') {
      throw badRequest(INSTANCE_ERROR.userName, `${name} is the initial user, whose policy is always all.`)
    }
    if (name !== accessUser && !users.includes(name)) {
      throw badRequest(INSTANCE_ERROR.userName, `The user ${name} does not exist in this instance.`)
    }
  }
}

const usersOf = (policies: readonly Policy[]): string[] => policies.map(({ user_name }) => user_name)

const allowedOn = (topic: string) =>
  ({ resourceType: 'topic', resourceName: topic, patternType: 'literal', permission: 'allow' }) as const

async function readAnnotations(client: KafkaClient, topic: string) {
  return annotationsOf(await describeConfigs(client, topicResource(topic), { keys: [ANNOTATIONS] }))
}

async function replacePolicies(client: KafkaClient, topic: string, policies: readonly Policy[]): Promise<void> {
  const wanted = policies.flatMap(({ user_name, access_policy }) =>
    OPERATIONS[access_policy].map(
      (operation): AclEntry => ({ ...allowedOn(topic), principal: principalOf(user_name), operation, host: '*' }),
    ),
  )
  const isWanted = ({ principal, operation, host }: AclEntry) =>
    wanted.some((acl) => acl.principal === principal && acl.operation === operation && acl.host === host)
  const surplus = (await listAcls(client, allowedOn(topic))).filter((acl) => !isWanted(acl))
  // In this order the topic is never without ACLs, and so never open to all users.
  if (wanted.length > 0) await createAcls(client, wanted)
  if (surplus.length > 0) await deleteAcls(client, surplus)
  const annotations = { ...(await readAnnotations(client, topic)), policyOrder: usersOf(policies) }
  await alterConfigs(client, topicResource(topic), annotationsConfig(annotations))
}

async function policiesOf(client: KafkaClient, topic: string): Promise<Policy[]> {
  const [acls, { policyOrder = [] }] = await Promise.all([
    listAcls(client, allowedOn(topic)),
    readAnnotations(client, topic),
  ])
  const prefix = principalOf('')
  const users = acls.flatMap(({ principal }) => (principal.startsWith(prefix) ? principal.slice(prefix.length) : []))
  return [...new Set([...policyOrder, ...users])].flatMap((user): Policy[] => {
    const may = (operation: AclEntry['operation']) =>
      acls.some((acl) => acl.principal === principalOf(user) && [operation, 'all'].includes(acl.operation))
    if (may('write')) return [{ user_name: user, access_policy: may('read') ? 'all' : 'pub' }]
    return may('read') ? [{ user_name: user, access_policy: 'sub' }] : []
  })
}
