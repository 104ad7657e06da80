// What a search of the audit log returns.

import { type Static, Type } from 'typebox'
import { OUTCOMES } from '../../../../client/audit/events.ts'
import { QueueLabels } from '../topics/schemas.ts'
import { Decimal, nullable } from '../values.ts'

/** The most resources that a response shows for one event. An operation can name 4 MiB of them. */
export const MAX_SHOWN_RESOURCES = 100

const Text = nullable(Type.String())
export type Fields = Readonly<Record<string, string | number | boolean | null>>
const Fields = Type.Unsafe<Fields>(Type.Object({}, { additionalProperties: true }))
export const Outcome = Type.Enum(OUTCOMES)

const Event = Type.Object({
  offset: Decimal,
  time: Type.String(),
  node: Type.Integer(),
  kind: Type.String(),
  operation: Type.String(),
  outcome: Outcome,
  principal: Text,
  user: Text,
  groups: Type.Array(Type.String(), { description: "The Group: principals of the user's token" }),
  project_id: Text,
  project_name: Text,
  client_host: Text,
  listener: Text,
  client_id: Text,
  forwarded: Type.Boolean(),
  summary: Type.String(),
  resources: Type.Array(Fields, { maxItems: MAX_SHOWN_RESOURCES }),
  resource_count: Type.Integer(),
  errors: Type.Array(Fields),
  status: nullable(Type.Integer()),
  reason: Text,
  acl: nullable(Fields),
  count: Type.Integer(),
  repetitions: Type.Optional(
    Type.Object(
      {
        key: Type.String({ description: 'Events of later pages with this key are further repetitions' }),
        count: Type.Integer({ description: 'Including this event' }),
        since: Type.String({ description: 'The time of the oldest' }),
      },
      { description: 'With fold=true: the events of this page that this one stands for' },
    ),
  ),
})
export type Event = Static<typeof Event>

export const Events = Type.Object({
  events: Type.Array(Event),
  queue_labels: QueueLabels,
  cursor: nullable(Decimal),
  remaining_records: Decimal,
  audit_enabled: Type.Boolean({ description: 'On the node that responds' }),
})
export type Events = Static<typeof Events>
