// NameQueues, a call inside MilenaCall that clients may make: the queues to which topics and groups belong. Kafka's
// protocol knows these only by names that are made of ids.

import { array, type Infer, request, response, string, versions } from '../../schema.ts'
import { MILENA_CALL_KEY } from './milena-call.ts'

export const NAME_QUEUES = 'NameQueues'

/** Occurs in the names of the queues' topics and groups. Dead letters have any prefix. */
export const QUEUE_RESOURCE = /(k-[0-9a-f]{32}|g)-[0-9a-f]{8}-/

export const NameQueuesRequest = request(NAME_QUEUES, MILENA_CALL_KEY, versions(0, 0, { flexible: 0 }), {
  topics: array(string()),
  groups: array(string()),
})

export const NameQueuesResponse = response(NAME_QUEUES, MILENA_CALL_KEY, versions(0, 0, { flexible: 0 }), {
  /** Those that belong to a queue, and that the caller may describe. */
  resources: array({
    name: string(),
    project: string(),
    queue: string(),
    /** The name of the queue's group; null for the topics of the whole queue. */
    group: string({ nullable: true }),
    /** `delayed` or `dead letters`; null for the queue's main topic, and for a group itself. */
    purpose: string({ nullable: true }),
  }),
})
export type QueueResource = Infer<typeof NameQueuesResponse>['resources'][number]
