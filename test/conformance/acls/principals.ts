// The principals of the ACL matrix, their ACLs, and the broker settings that let them log in.
//
// Resources named `acl-open…` are those that the partial principals have rights on. Only `full` and the super user
// have rights on `acl-closed…`.

import type { RequestInputOf } from '../../../protocol/apis.ts'
import { passwordOf } from '../peer.ts'

export type Creation = RequestInputOf<'CreateAcls'>['creations'][number]

export const ADMIN = 'admin'
export const TYPE = { topic: 2, group: 3, cluster: 4, transactionalId: 5, user: 7 } as const
export const ALL = 2
export const OPERATIONS = {
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  clusterAction: 9,
  describeConfigs: 10,
  alterConfigs: 11,
  idempotentWrite: 12,
} as const
export const [LITERAL, PREFIXED, DENY, ALLOW] = [3, 4, 2, 3]

export function acl(user: string, operation: number, resourceType: number, name: string, more = {}): Creation {
  const pattern = { resourceType, resourceName: name, resourcePatternType: LITERAL }
  return { ...pattern, principal: `User:${user}`, host: '*', operation, permissionType: ALLOW, ...more }
}

const onPrefix = (user: string, operation: number, prefix: string): Creation[] =>
  [TYPE.topic, TYPE.group, TYPE.transactionalId].map((type) =>
    acl(user, operation, type, prefix, { resourcePatternType: PREFIXED }),
  )

const onCluster = (user: string, operation: number): Creation => acl(user, operation, TYPE.cluster, 'kafka-cluster')

/** These send every version of every API. */
export const MAIN_USERS = ['none', 'partial', 'full']

/** Each of these has the one operation of its name, on the open resources and the cluster. */
const SINGLE_USERS = Object.keys(OPERATIONS)

export const MATRIX_USERS = [...MAIN_USERS, ...SINGLE_USERS]

export const MATRIX_ACLS: readonly Creation[] = [
  ...onPrefix('partial', ALL, 'acl-open'),
  ...onPrefix('full', ALL, 'acl-'),
  onCluster('full', ALL),
  acl('full', ALL, TYPE.user, '*'),
  ...Object.entries(OPERATIONS).flatMap(([user, code]) => [...onPrefix(user, code, 'acl-open'), onCluster(user, code)]),
]

/** The settings by which these users, the super user and `alice` log in. */
export function accountSettings(users: readonly string[]): string[] {
  const accounts = [ADMIN, 'alice', ...users].map((user) => `user_${user}="${passwordOf(user)}"`).join(' ')
  const own = `username="${ADMIN}" password="${passwordOf(ADMIN)}"`
  const jaas = `org.apache.kafka.common.security.plain.PlainLoginModule required ${own} ${accounts};`
  return ['plaintext', 'controller'].map((listener) => `listener.name.${listener}.plain.sasl.jaas.config=${jaas}`)
}

export const authorizerSettings: readonly string[] = [
  'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  `super.users=User:${ADMIN}`,
  'listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT,PLAINTEXT:SASL_PLAINTEXT',
  'sasl.enabled.mechanisms=PLAIN',
  'sasl.mechanism.inter.broker.protocol=PLAIN',
  'sasl.mechanism.controller.protocol=PLAIN',
  'delegation.token.secret.key=conformance',
  // Only times within a day are taken to be the broker's own.
  'delegation.token.max.lifetime.ms=7200000',
  // The members of the described groups send no heartbeats.
  ...['consumer', 'share', 'streams'].flatMap((kind) => [
    `group.${kind}.max.session.timeout.ms=3600000`,
    `group.${kind}.session.timeout.ms=3600000`,
  ]),
  'group.consumer.assignment.interval.ms=0',
  'group.share.assignment.interval.ms=0',
]

export const securedSettings: readonly string[] = [...authorizerSettings, ...accountSettings(MATRIX_USERS)]
