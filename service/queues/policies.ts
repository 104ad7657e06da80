// Who may do what with a queue. The members of its project may do everything that their role allows; others need a
// policy that allows it; and a policy that denies wins. REST requests and the queue's ACLs both follow `effectOf`.

import type { Operation } from '../../protocol/acl.ts'
import type { Role } from '../caller.ts'
import { type Group, type Policy, type Queue, resultsOf, topicOf } from './definition.ts'

export type Resource = 'topic' | 'group' | 'deadLetterTopic' | 'deadLetterGroup' | 'resultTopic'
export type KafkaRight = readonly [Operation, Resource]

interface ActionRow {
  readonly role: Role
  /** What a Kafka client needs for the same effect. An ACL that denies one of these denies the action over REST too. */
  readonly rights: readonly KafkaRight[]
  /** `wire`: the action is granted to Kafka clients as well. `owner`: no policy grants or denies it. */
  readonly scope: 'wire' | 'rest' | 'owner'
}

const row = <const R extends Role>(role: R, scope: ActionRow['scope'], ...rights: KafkaRight[]) => ({
  role,
  scope,
  rights,
})

export const ACTIONS = {
  GetQueue: row('read-only', 'wire', ['describe', 'topic']),
  GetGroups: row('read-only', 'wire', ['describe', 'group']),
  CreateGroup: row('full', 'rest', ['alter', 'topic']),
  DeleteGroup: row('full', 'rest', ['delete', 'group']),
  ProduceMessages: row('user', 'wire', ['write', 'topic']),
  ConsumeMessages: row('user', 'wire', ['read', 'topic'], ['read', 'group']),
  AckMessages: row('user', 'wire', ['read', 'topic'], ['read', 'group']),
  ResetOffsets: row('user', 'rest', ['read', 'topic'], ['read', 'group']),
  ConsumeDeadLetters: row('user', 'wire', ['read', 'deadLetterTopic'], ['read', 'deadLetterGroup']),
  AckDeadLetters: row('user', 'wire', ['read', 'deadLetterTopic'], ['read', 'deadLetterGroup']),
  ResendDeadLetters: row('user', 'rest', ['read', 'deadLetterTopic'], ['read', 'deadLetterGroup'], ['write', 'topic']),
  PurgeQueue: row('full', 'owner', ['delete', 'topic']),
  DeleteQueue: row('full', 'owner', ['delete', 'topic']),
  GetSettings: row('read-only', 'owner', ['describeConfigs', 'topic']),
  ChangeSettings: row('full', 'owner', ['alterConfigs', 'topic']),
} satisfies Record<string, ActionRow>

export type Action = keyof typeof ACTIONS

export const isAction = (name: string): name is Action => Object.hasOwn(ACTIONS, name)
export const actionsOfScope = (...scopes: ActionRow['scope'][]): Action[] =>
  Object.keys(ACTIONS)
    .filter(isAction)
    .filter((action) => scopes.includes(ACTIONS[action].scope))

export const EVERYBODY = '*'
const EVERY_ACTION = 'DMS:*'
/** Dead letters are copies of the messages, so the denial of an action on messages also holds for its counterpart. */
const ON_MESSAGES: Partial<Record<Action, Action>> = {
  ConsumeDeadLetters: 'ConsumeMessages',
  AckDeadLetters: 'AckMessages',
}
/** What a policy may name. */
export const POLICY_ACTIONS = [EVERY_ACTION, ...actionsOfScope('wire', 'rest').map((action) => `DMS:${action}`)]

/** A user who acts in one of their projects. */
export interface Actor {
  readonly userId: string
  readonly projectId: string
}

/** Leaves the actor's role aside. null: nothing allows or denies the action. */
export function effectOf(queue: Queue, actor: Actor, action: Action): Policy['effect'] | null {
  let effect: Policy['effect'] | null = actor.projectId === queue.projectId ? 'Allow' : null
  if (ACTIONS[action].scope === 'owner') return effect
  for (const policy of queue.policies) {
    const names = (one: Action | undefined) => one !== undefined && policy.actions.includes(`DMS:${one}`)
    const namesAction =
      policy.actions.includes(EVERY_ACTION) || names(action) || (policy.effect === 'Deny' && names(ON_MESSAGES[action]))
    if (!namesAction || !namesActor(policy, actor)) continue
    if (policy.effect === 'Deny') return 'Deny'
    effect = 'Allow'
  }
  return effect
}

/** To others the queue does not exist. */
export function isVisibleTo(queue: Queue, actor: Actor): boolean {
  if (actor.projectId === queue.projectId) return true
  return queue.policies.some((policy) => policy.effect === 'Allow' && namesActor(policy, actor))
}

function namesActor({ subjects }: Policy, { userId, projectId }: Actor): boolean {
  return subjects.some((one) => one === EVERYBODY || one === `user:${userId}` || one === `project:${projectId}`)
}

/** null if the resource belongs to a group and none is given, or to dead letters or results that it lacks. */
export function kafkaResource(resource: Resource, queue: Queue, group: Group | undefined) {
  const results = resource === 'resultTopic' && group !== undefined ? resultsOf(group) : null
  if (resource === 'resultTopic')
    return results === null ? null : { resourceType: 'topic' as const, resourceName: results }
  const resourceName = resource === 'topic' ? topicOf(queue) : resource === 'group' ? group?.id : group?.deadLetters
  const resourceType = resource === 'topic' || resource === 'deadLetterTopic' ? ('topic' as const) : ('group' as const)
  return resourceName == null ? null : { resourceType, resourceName }
}
