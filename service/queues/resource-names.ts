// Leads from the names of topics and groups, which are made of ids, back to the queues that they belong to.

import type { Catalog, ServicePort } from '../../broker/api/service-port.ts'
import { inletName, resultsName } from '../../broker/metadata/derived-topics.ts'
import { NAME_QUEUES, NameQueuesRequest, NameQueuesResponse } from '../../protocol/messages/cluster/name-queues.ts'
import { owningGroup } from '../../protocol/subscribers.ts'
import { PROJECTS } from '../identity/user-store.ts'
import { QUEUES, type Queue, topicOf } from './definition.ts'

export interface QueuePart {
  readonly queue: Queue
  /** The name of the queue's group; null for the topics of the whole queue. */
  readonly group: string | null
  readonly purpose: 'delayed' | 'dead letters' | 'results' | null
}

/** As the catalog is now, including deleted queues and groups whose resources may still exist. */
export class QueueParts {
  readonly #topics = new Map<string, QueuePart>()
  readonly #groups = new Map<string, QueuePart>()

  constructor(catalog: Catalog) {
    for (const { value: queue } of catalog.list(QUEUES)) {
      this.#topics.set(topicOf(queue), { queue, group: null, purpose: null })
      this.#topics.set(inletName(topicOf(queue)), { queue, group: null, purpose: 'delayed' })
      for (const { id, name: group, deadLetters } of [...queue.groups, ...queue.deletedGroups]) {
        this.#groups.set(id, { queue, group, purpose: null })
        this.#topics.set(resultsName(id), { queue, group, purpose: 'results' })
        if (deadLetters === null) continue
        const part: QueuePart = { queue, group, purpose: 'dead letters' }
        this.#groups.set(deadLetters, part)
        this.#topics.set(deadLetters, part)
      }
    }
  }

  of(type: 'topic' | 'group', name: string): QueuePart | undefined {
    return type === 'topic' ? this.#topics.get(name) : this.#groups.get(owningGroup(name))
  }
}

/** Such as `emails / senders (dead letters)`. */
export const labelOf = ({ queue, group, purpose }: QueuePart): string =>
  `${queue.name}${group === null ? '' : ` / ${group}`}${purpose === null ? '' : ` (${purpose})`}`

/** For the command line. The broker's handler has applied the caller's ACLs. */
export function serveQueueNames({ catalog, privateCalls }: ServicePort): void {
  const call = { name: NAME_QUEUES, request: NameQueuesRequest, response: NameQueuesResponse }
  privateCalls.serve(call, ({ topics, groups }) => {
    const parts = new QueueParts(catalog)
    const named = (type: 'topic' | 'group', name: string) => {
      const part = parts.of(type, name)
      if (part === undefined) return []
      const { projectId, name: queue } = part.queue
      return { ...part, name, queue, project: catalog.get(PROJECTS, projectId)?.value.name ?? projectId }
    }
    const ofTopics = [...new Set(topics)].flatMap((name) => named('topic', name))
    return { resources: [...ofTopics, ...[...new Set(groups)].flatMap((name) => named('group', name))] }
  })
}
