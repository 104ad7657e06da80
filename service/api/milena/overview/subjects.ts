// Names topics and groups as users know them: those that belong to a queue by the queue's names, not by their ids.

import { inletName, resultsName } from '../../../../broker/metadata/derived-topics.ts'
import { owningGroup } from '../../../../protocol/subscribers.ts'
import type { QueueContext } from '../../../queues/context.ts'
import { type Queue, topicOf } from '../../../queues/definition.ts'
import type { Subject } from './schemas.ts'

export class Subjects {
  readonly #topics = new Map<string, Subject>()
  readonly #groups = new Map<string, Subject>()

  constructor({ userStore }: QueueContext, queues: readonly Queue[]) {
    for (const queue of queues) {
      const project = userStore.project(queue.projectId)?.value.name
      const subject: Subject = { type: 'queue', id: queue.id, name: queue.name, project }
      this.#topics.set(topicOf(queue), subject)
      this.#topics.set(inletName(topicOf(queue)), { ...subject, name: `${queue.name} (delayed)` })
      for (const { id, name, deadLetters } of queue.groups) {
        const ofGroup = { ...subject, name: `${queue.name} / ${name}`, group: name }
        this.#groups.set(id, ofGroup)
        this.#topics.set(resultsName(id), { ...ofGroup, name: `${ofGroup.name} (results)` })
        if (deadLetters === null) continue
        this.#groups.set(deadLetters, ofGroup)
        this.#topics.set(deadLetters, { ...ofGroup, name: `${ofGroup.name} (dead letters)` })
      }
    }
  }

  node(id: string): Subject {
    return { type: 'broker', id, name: `Broker ${id}` }
  }

  topic(name: string): Subject {
    return this.#topics.get(name) ?? { type: 'topic', id: name, name }
  }

  group(id: string): Subject {
    return this.#groups.get(owningGroup(id)) ?? { type: 'group', id, name: id }
  }
}
