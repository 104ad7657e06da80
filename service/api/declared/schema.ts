// The fields of a resource file (docs/guides/declare.md). They are taken from the routes and tables that apply them.

import * as Type from 'typebox'
import { OPERATION, PATTERN_TYPE, PERMISSION, RESOURCE_TYPE } from '../../../protocol/acl.ts'
import { ROLES } from '../../caller.ts'
import { oneOf } from '../../http/one-of.ts'
import { MAX_QUOTA as MAX_GROUPS, NewGroups } from '../dms/queues/groups.ts'
import { Limits } from '../dms/queues/limits.ts'
import { NewQueue } from '../dms/queues/queues.ts'
import { NewSchedule, ScheduleName } from '../dms/queues/schedules.ts'
import { ChosenKey, MAX_KEYS_PER_USER } from '../keystone/access-keys.ts'
import { Name, NewPassword } from '../keystone/common.ts'

export const FORMAT_VERSION = 1

/** Marks a string that the file gives as `{ env: NAME }` or `{ file: PATH }`. */
export const IS_SECRET = 'x-secret'
/** Marks the value of a topic config. */
export const IS_CONFIG = 'x-config'

const secret = (schema: Type.TString) => Type.Unsafe<string>({ ...schema, [IS_SECRET]: true })
const keyOf = <Table extends object>(table: Table) => oneOf(Object.keys(table) as (keyof Table & string)[])
const listOf = <Item extends Type.TSchema>(item: Item) => Type.Optional(Type.Array(item))
const count = (maximum: number) => Type.Optional(Type.Integer({ minimum: 1, maximum }))

const Topic = Type.Object({
  name: Type.String({ minLength: 1 }),
  partitions: count(2 ** 31 - 1),
  replication_factor: count(2 ** 15 - 1),
  configs: Type.Optional(
    Type.Unsafe<Record<string, string>>({ type: 'object', additionalProperties: Type.String({ [IS_CONFIG]: true }) }),
  ),
  create_only: Type.Optional(Type.Boolean()),
})
export type DeclaredTopic = Type.Static<typeof Topic>

// Names replace the ids of other queues, and DMS's own fields are left out where another field has a wider range.
const {
  dead_letter_queue_id,
  allowed_source_ids,
  redrive_policy,
  max_consume_count,
  retention_hours,
  request_id,
  ...queueFields
} = NewQueue.properties

const Group = Type.Object({ ...NewGroups.items.properties, limits: Type.Optional(Limits) })

const Queue = Type.Object({
  ...queueFields,
  groups: Type.Optional(Type.Array(Group, { minItems: 1, maxItems: MAX_GROUPS })),
  redrive_policy: Type.Optional(oneOf(['disable'])),
  dead_letter_queue: Type.Optional(Type.String({ minLength: 1 })),
  allowed_sources: Type.Optional(Type.Unsafe<string[]>({ ...allowed_source_ids, items: Type.String() })),
})
export type DeclaredQueue = Type.Static<typeof Queue>

const { message, ...timingFields } = NewSchedule.properties

const Schedule = Type.Object({
  name: ScheduleName,
  queue: Type.String({ minLength: 1 }),
  ...timingFields,
  ...message.properties,
  // The file's values have no types of their own, so a body is text, as on the command line.
  body: Type.String(),
  attributes: Type.Optional(
    Type.Unsafe<Record<string, string>>({ type: 'object', additionalProperties: Type.String() }),
  ),
})
export type DeclaredSchedule = Type.Static<typeof Schedule>

const Key = Type.Object({ access: ChosenKey.access, secret: secret(ChosenKey.secret) })

const User = Type.Object({
  name: Type.String({ minLength: 1 }),
  kafka_password: Type.Optional(secret(Type.String())),
  kafka_link: Type.Optional(Type.Boolean()),
  password: Type.Optional(secret(NewPassword)),
  role: Type.Optional(oneOf(ROLES)),
  access_keys: Type.Optional(Type.Array(Key, { maxItems: MAX_KEYS_PER_USER })),
})
export type DeclaredUser = Type.Static<typeof User>

/** A user of the REST API has stricter rules for its name than a SCRAM user. */
export const RestUser = Type.Object({ name: Name })

const Acl = Type.Object({
  principal: Type.String({ minLength: 1 }),
  operations: Type.Array(keyOf(OPERATION), { minItems: 1 }),
  resource_type: keyOf(RESOURCE_TYPE),
  resource_name: Type.Optional(Type.String({ minLength: 1 })),
  pattern_type: Type.Optional(keyOf(PATTERN_TYPE)),
  permission: Type.Optional(keyOf(PERMISSION)),
  host: Type.Optional(Type.String()),
})
export type DeclaredAcl = Type.Static<typeof Acl>

export const Resources = Type.Object({
  version: Type.Integer(),
  topics: listOf(Topic),
  queues: listOf(Queue),
  schedules: listOf(Schedule),
  users: listOf(User),
  acls: listOf(Acl),
})
export type Resources = Type.Static<typeof Resources>
